"""Begins a restore: checks and plans the request, records the restore in the metadata, and creates its topics closed.

Runs on the controller. Once the metadata has the restore, `restore.Restorer` carries it out on whichever node is the
controller.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence
from dataclasses import replace
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.commands import Command, SetRestore
from raftkafka.metadata.decide import replaced_topics, restored_configs, restores, restoring_topics
from raftkafka.metadata.decide.mirror_replicas import broker_count, fewest_replicas
from raftkafka.metadata.decide.sized_defaults import default_factor
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup import RestoreBackup, RestoreBackupResponse
from raftkafka.model.backup import Restore
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.slices import sliced
from raftkafka.services.backup.controller import (
    empty_topics,
    restore_duration,
    restore_forecast,
    restore_gaps,
    restore_retention,
)
from raftkafka.services.backup.controller.restore_forecast import Target
from raftkafka.services.backup.controller.restore_notes import notes_of
from raftkafka.services.backup.controller.restore_plan import RestorePlan, plan_restore
from raftkafka.services.backup.reader import BackupReader
from raftkafka.services.backup.sources import BackupSources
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
    replaced = _stuck_restore(context.store.image, request)
    _, image_before = await in_slices(_without, context.store.image, replaced)
    existing = await in_slices(restores.must_be_empty, image_before, request)
    empty = await empty_topics.seemingly_empty(context, existing)
    await in_slices(restores.check, image_before, request, empty)
    async with sources.opened(request.source) as reader:
        plan = await plan_restore(context, reader, request, now_ms=now_ms)
        restore = Restore(
            restore_id=request.restore_id,
            point=plan.point.id.name(plan.prefix),
            sealed_source=sources.sealed(request.source),
            topic=request.topic,
            new_name=request.new_name or request.topic,
            report=plan.report,
        )
        notes = await _forecast(context, reader, plan, restore, is_plan=request.is_plan, now_ms=now_ms)
    occupants = await in_slices(restores.occupants, image_before, plan.point.image, restore)
    notes += notes_of({"empty topics that are replaced, with their configs": [each.name for each in occupants]})
    notes += restores.name_notes(image_before, request)
    if replaced is not None and point_of(replaced)[0] != plan.prefix:
        replaced = None  # A request for another backup is no repetition, so the running restore refuses it below.
    if replaced is not None and request.is_plan:
        notes.append("this restore replaces the one that cannot go on, and copies everything again")
    report = replace(plan.report, notes=(*plan.report.notes, *notes))
    if request.allows_partial and not request.is_plan:
        # The restore may leave out what damaged objects have, so only its end shows whether it is complete.
        report = replace(report, is_complete=False)
    restore = replace(restore, report=report)

    def decide(image: Image) -> list[Command]:
        # The metadata may have changed while the store was being read.
        if _recorded(image, request) is not None:
            return []
        # In one decision, so that no client can take the name of a topic in between.
        cancellation, image = _without(image, replaced)
        restores.check(image, request, empty)
        holds = [replaced_topics.hold(each) for each in sliced(restores.occupants(image, plan.point.image, restore))]
        creations = create_missing_topics(context, image, plan.point.image, restore)
        return [*cancellation, SetRestore(restore=restore), *holds, *creations]

    if request.is_plan:
        await in_slices(decide, context.store.image)  # It raises what the real restore would.
        return restore
    await context.commit(decide)
    if _recorded(context.store.image, request) is None:
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the metadata has changed meanwhile; try again")
    return restore


def _stuck_restore(image: Image, request: RestoreBackup) -> Restore | None:
    """The running restore, if it waits for the consent that this request gives."""
    running = image.backup.running
    if running is not None and restores.repeats_with_consent(running, request) and restore_gaps.awaits_consent():
        return running
    return None


def _without(image: Image, replaced: Restore | None) -> tuple[Sequence[Command], Image]:
    """The commands that cancel `replaced` if it is still running, and the image after them. May pause."""
    if replaced is None or image.backup.running != replaced:
        return (), image
    cancellation = restores.cancel(image, replaced.restore_id)
    # These commands do not depend on their index in the log.
    return cancellation, apply_all(image, RaftIndex(0), cancellation).image


async def _forecast(
    context: ControllerContext, reader: BackupReader, plan: RestorePlan, restore: Restore, *, is_plan: bool, now_ms: int
) -> list[str]:
    """The notes on retention, disks and time. Raises ApiError."""
    targets = await in_slices(targets_of, context, plan.point.image, restore)
    fixed = restores.requested_configs(restore)
    notes = await in_slices(restore_retention.emptied_notes, plan.point, targets, fixed=fixed, now_ms=now_ms)
    # These ask the store and the brokers, and matter only while the operator can still decide.
    if is_plan:
        notes += await restore_retention.plan_notes(
            reader, plan.prefix, plan.point, targets, fixed=fixed, now_ms=now_ms
        )
        # The topics of a restore that is replaced still take up the space that they will free.
        if context.store.image.backup.running is None:
            notes += await restore_forecast.room_notes(context, plan.point, targets)
        notes += await restore_duration.notes(context, reader, plan, targets)
    return notes


def targets_of(context: ControllerContext, saved: Image, restore: Restore) -> list[Target]:
    """What the restore's topics will be in this cluster. May pause, and raises ApiError."""
    image = context.store.image
    settings = context.live.file
    is_whole_cluster = not restore.topic
    overrides = restores.overrides_of(restore)
    defaults = restored_configs.defaults_afterwards(image, settings, saved, is_whole_cluster=is_whole_cluster)
    inherited = restored_configs.inherited(image, settings, saved, is_whole_cluster=is_whole_cluster)
    replicas_min = _replicas_min(context, image, is_whole_cluster=is_whole_cluster)
    targets = []
    for topic in sliced(restores.restorable(saved, restore.topic)):
        name = restore.new_name or topic.name
        configs = restored_configs.configs_for(
            image, settings, name, {**inherited, **topic.configs}, overrides=overrides, is_renamed=name != topic.name
        )
        replicas = max(fewest_replicas(topic), replicas_min)
        targets.append(Target(saved=topic, name=name, configs={**defaults, **configs}, replicas=replicas))
    return targets


def _replicas_min(context: ControllerContext, image: Image, *, is_whole_cluster: bool) -> int:
    """A single topic keeps its replication factor. In a whole cluster, each gets at least this cluster's default."""
    if is_whole_cluster:
        return min(default_factor(context.live.file, image), broker_count(image))
    return 1


def create_missing_topics(
    context: ControllerContext, image: Image, saved: Image, restore: Restore, *, only: Container[str] | None = None
) -> Iterator[Command]:
    """The commands for the first of the restore's topics whose names are free. `saved` is the restore point's metadata.

    With `only`, other names are left out. May pause. Raises ApiError if a topic cannot be created.
    """
    settings = context.live.file
    is_whole_cluster = not restore.topic
    replicas_min = _replicas_min(context, image, is_whole_cluster=is_whole_cluster)
    inherited = restored_configs.inherited(image, settings, saved, is_whole_cluster=is_whole_cluster)
    overrides = restores.overrides_of(restore)

    created = 0
    for topic in sliced(restores.restorable(saved, restore.topic)):
        name = restore.new_name or topic.name
        if name not in image.topic_ids and created < TOPICS_AT_ONCE and (only is None or name in only):
            created += 1
            yield restoring_topics.create(
                image,
                topic,
                name=name,
                configs=restored_configs.configs_for(
                    image,
                    settings,
                    name,
                    {**inherited, **topic.configs},
                    overrides=overrides,
                    is_renamed=name != topic.name,
                ),
                replicas_min=replicas_min,
                new_topic_id=context.new_topic_id,
                random=context.random,
                shares=context.disks.shares(),
            )
