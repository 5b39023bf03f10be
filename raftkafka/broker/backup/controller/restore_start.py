"""Begins a restore: checks and plans the request, records the restore in the metadata, and creates its topics closed.

Layer 3, on the controller. Once the metadata has the restore, `restore.Restorer` carries it out on whichever node is the
controller.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

from raftkafka.broker.backup.controller import restore_forecast
from raftkafka.broker.backup.controller.restore_forecast import Target
from raftkafka.broker.backup.controller.restore_plan import RestorePlan, plan_restore
from raftkafka.broker.backup.reader import BackupReader
from raftkafka.broker.backup.sources import BackupSources
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command, SetRestore
from raftkafka.metadata.decide import restored_configs, restores, restoring_topics
from raftkafka.metadata.decide.mirror_replicas import broker_count, fewest_replicas
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup import RestoreBackup, RestoreBackupResponse
from raftkafka.model.backup import Restore, RestoreReport
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.storage.backup import names
from raftkafka.storage.backup.names import PointId

TOPICS_AT_ONCE: Final = 200
"""The most topics that one decision creates."""


async def begin_restore(
    context: ControllerContext, sources: BackupSources, request: RestoreBackup, *, now_ms: int
) -> RestoreBackupResponse:
    """Begin the restore or only plan it. A repeated request gets the same response. Raises ApiError or StoreError."""
    restore = _recorded(context.store.image, request)
    if restore is None:
        restore = await _begin(context, sources, request, now_ms)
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


async def _begin(context: ControllerContext, sources: BackupSources, request: RestoreBackup, now_ms: int) -> Restore:
    await in_slices(restores.check, context.store.image, request)
    async with sources.opened(request.source) as reader:
        plan = await plan_restore(context, reader, request, now_ms=now_ms)
        report = await _with_forecast(context, reader, plan, request, now_ms)
    if request.allows_partial and not request.is_plan:
        # The restore may leave out damaged offsets of groups, so only its end shows whether it is complete.
        report = replace(report, is_complete=False)
    restore = Restore(
        restore_id=request.restore_id,
        point=plan.point.id.name(plan.prefix),
        sealed_source=sources.sealed(request.source),
        topic=request.topic,
        new_name=request.new_name or request.topic,
        report=report,
    )

    def decide(image: Image) -> list[Command]:
        # The metadata may have changed while the store was being read.
        if _recorded(image, request) is not None:
            return []
        restores.check(image, request)
        creations = create_missing_topics(context, image, plan.point.image, restore, overrides=dict(request.configs))
        return [SetRestore(restore=restore), *creations]

    if request.is_plan:
        await in_slices(decide, context.store.image)  # It raises what the real restore would.
        return restore
    await context.commit(decide)
    if _recorded(context.store.image, request) is None:
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the metadata has changed meanwhile; try again")
    return restore


async def _with_forecast(
    context: ControllerContext, reader: BackupReader, plan: RestorePlan, request: RestoreBackup, now_ms: int
) -> RestoreReport:
    """The plan's report, with the notes on retention and disks. Raises ApiError."""
    # The metadata does not keep the request's configs, so they reach only the topics of the first decision.
    if request.configs and plan.report.topics > TOPICS_AT_ONCE:
        text = (
            f"--config applies to at most {TOPICS_AT_ONCE} topics; raise this cluster's log.retention.ms instead, which "
            "covers the topics without a retention of their own, or restore each topic with --topic"
        )
        raise ApiError(ErrorCode.INVALID_REQUEST, text)
    targets = await in_slices(_targets, context, plan.point.image, request)
    notes = await in_slices(restore_forecast.emptied_notes, plan.point, targets, now_ms=now_ms)
    # These ask the store and the brokers, and matter only while the operator can still decide.
    if request.is_plan:
        notes += await restore_forecast.expiry_notes(reader, plan, targets, now_ms=now_ms)
        notes += await restore_forecast.room_notes(context, plan.point, targets)
    return replace(plan.report, notes=(*plan.report.notes, *notes))


def _targets(context: ControllerContext, saved: Image, request: RestoreBackup) -> list[Target]:
    """May pause, and raises ApiError."""
    image = context.store.image
    settings = context.live.file
    is_whole_cluster = not request.topic
    defaults = restored_configs.defaults_afterwards(image, settings, saved, is_whole_cluster=is_whole_cluster)
    inherited = restored_configs.inherited(image, settings, saved, is_whole_cluster=is_whole_cluster)
    replicas_min = _replicas_min(context, image, is_whole_cluster=is_whole_cluster)
    targets = []
    for topic in sliced(restores.restorable(saved, request.topic)):
        name = request.new_name or topic.name
        configs = restored_configs.configs_for(
            image, settings, name, {**inherited, **topic.configs}, overrides=dict(request.configs)
        )
        replicas = max(fewest_replicas(topic), replicas_min)
        targets.append(Target(saved=topic, configs={**defaults, **configs}, replicas=replicas))
    return targets


def _replicas_min(context: ControllerContext, image: Image, *, is_whole_cluster: bool) -> int:
    """A single topic keeps its replication factor. In a whole cluster, each gets at least this cluster's default."""
    if is_whole_cluster:
        return min(context.live.file.default_replication_factor, broker_count(image))
    return 1


def create_missing_topics(
    context: ControllerContext,
    image: Image,
    saved: Image,
    restore: Restore,
    *,
    overrides: Mapping[str, str] | None = None,
) -> Iterator[Command]:
    """The commands for the first of the restore's topics that `image` lacks. `saved` is the restore point's metadata.

    May pause. Raises ApiError if a topic cannot be created, or if another topic has the name of any of them.
    """
    settings = context.live.file
    is_whole_cluster = not restore.topic
    replicas_min = _replicas_min(context, image, is_whole_cluster=is_whole_cluster)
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
                configs=restored_configs.configs_for(
                    image, settings, name, {**inherited, **topic.configs}, overrides=overrides
                ),
                replicas_min=replicas_min,
                new_topic_id=context.new_topic_id,
                random=context.random,
                shares=context.disks.shares(),
            )
