"""Begins a restore: checks and plans the request, records the restore in the metadata, and creates its topics closed.

Layer 3, on the controller. Once the metadata has the restore, `restore.Restorer` carries it out on whichever node is the
controller.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from raftkafka.broker.backup.controller.restore_plan import plan_restore
from raftkafka.broker.backup.sources import BackupSources
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command, SetRestore
from raftkafka.metadata.decide import restored_configs, restores, restoring_topics
from raftkafka.metadata.decide.mirror_replicas import broker_count
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup import RestoreBackup, RestoreBackupResponse
from raftkafka.model.backup import Restore
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.storage.backup import names
from raftkafka.storage.backup.names import PointId

TOPICS_AT_ONCE: Final = 200
"""The most topics that one decision creates."""


async def begin_restore(
    context: ControllerContext, sources: BackupSources, request: RestoreBackup
) -> RestoreBackupResponse:
    """Begin the restore or only plan it. A repeated request gets the same response. Raises ApiError or StoreError."""
    restore = _recorded(context.store.image, request)
    if restore is None:
        restore = await _begin(context, sources, request)
    prefix, _ = point_of(restore)
    return RestoreBackupResponse(prefix=prefix, plan=restore.report)


def point_of(restore: Restore) -> tuple[str, PointId]:
    """The prefix of a restore's backup within its store, and the id of its restore point."""
    parsed = names.parse_point(restore.point)
    assert parsed is not None
    return parsed


def _recorded(image: Image, request: RestoreBackup) -> Restore | None:
    """The restore that this very request has begun, if any."""
    last = image.backup.restore
    if last is not None and last.restore_id == request.restore_id:
        return last
    return None


async def _begin(context: ControllerContext, sources: BackupSources, request: RestoreBackup) -> Restore:
    await in_slices(restores.check, context.store.image, request)
    async with sources.opened(request.source) as reader:
        plan = await plan_restore(context, reader, request)
    restore = Restore(
        restore_id=request.restore_id,
        point=plan.point.id.name(plan.prefix),
        sealed_source=sources.sealed(request.source),
        topic=request.topic,
        new_name=request.new_name or request.topic,
        report=plan.report,
    )

    def decide(image: Image) -> list[Command]:
        # The metadata may have changed while the store was being read.
        if _recorded(image, request) is not None:
            return []
        restores.check(image, request)
        return [SetRestore(restore=restore), *create_missing_topics(context, image, plan.point.image, restore)]

    if request.is_plan:
        await in_slices(decide, context.store.image)  # It raises what the real restore would.
        return restore
    await context.commit(decide)
    if _recorded(context.store.image, request) is None:
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the metadata has changed meanwhile; try again")
    return restore


def create_missing_topics(
    context: ControllerContext, image: Image, saved: Image, restore: Restore
) -> Iterator[Command]:
    """The commands for the first of the restore's topics that `image` lacks. `saved` is the restore point's metadata.

    May pause. Raises ApiError if a topic cannot be created, or if another topic has the name of any of them.
    """
    settings = context.live.file
    is_whole_cluster = not restore.topic
    # A single topic keeps its replication factor. In a whole cluster, each gets at least this cluster's default.
    replicas_min = 1
    if is_whole_cluster:
        replicas_min = min(settings.default_replication_factor, broker_count(image))
    inherited = restored_configs.inherited(image, settings, saved, is_whole_cluster=is_whole_cluster)

    created = 0
    for topic in sliced(restores.restorable(saved, restore.topic)):
        name = restore.new_name or topic.name
        existing = image.topic_by_name(name)
        if existing is not None and not restoring_topics.is_copy_of(existing, topic):
            raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, f"a client has created topic {name!r} meanwhile; delete it")
        if existing is None and created < TOPICS_AT_ONCE:
            created += 1
            yield restoring_topics.create(
                image,
                topic,
                name=name,
                configs=restored_configs.configs_for(image, settings, name, {**inherited, **topic.configs}),
                replicas_min=replicas_min,
                new_topic_id=context.new_topic_id,
                random=context.random,
                shares=context.disks.shares(),
            )
