"""Carries out the restore that the metadata calls running, in four steps:

1. Create its topics, closed to clients. They replace empty topics of the same names.
2. Choose the offsets of new records. Give the coordinators the groups' saved offsets, and then let consumers fetch them.
3. Have the leaders fill the logs from the backup, and move their ends to the chosen offsets.
4. Add the missing users, ACLs and configs, raise the limits of retention that would delete records, and open all topics.

Runs on the controller. Each step may be repeated, so a new controller, and every retry, begins at the first one.
Invariant: no client reads or writes a topic before its records, its groups' offsets and the ACLs are in place.
"""

from __future__ import annotations

import logging
from asyncio.tasks import sleep
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext, Plan
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import AlterTopicConfigs, Command, SetRestore
from raftkafka.metadata.decide import restores, restoring_topics
from raftkafka.metadata.decide.restored_access import later_images
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup import DescribedRestore
from raftkafka.model.backoff import Backoff
from raftkafka.model.backup import Restore, RestoreReport, RestoreState
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicId, TopicIdPartition
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.backup.controller import next_offsets, restore_gaps, restore_retention
from raftkafka.services.backup.controller.clearing import clear_names
from raftkafka.services.backup.controller.completeness import is_complete_for
from raftkafka.services.backup.controller.group_offsets import SavedPositions, read_positions, send_positions
from raftkafka.services.backup.controller.point_choice import NAMES_MAX
from raftkafka.services.backup.controller.restore_fill import Fills
from raftkafka.services.backup.controller.restore_gaps import PROBLEM
from raftkafka.services.backup.controller.restore_retention import Raised
from raftkafka.services.backup.controller.restore_start import create_missing_topics, point_of, targets_of
from raftkafka.services.backup.reader import BackupReader
from raftkafka.services.backup.sources import BackupSources
from raftkafka.storage.backup.points import Point

_log = logging.getLogger("raftkafka.backup")

RETRIES: Final = Backoff(first_s=0.2, max_s=2.0)
CREATION_PAUSE_S: Final = 0.1
"""The pause after each decision that creates topics."""
_DELETED_MEANWHILE: Final = "a topic was deleted meanwhile, and is created again"
_GAPS_NOTE: Final = (
    "records that are missing, because objects are lost or damaged; a committed transaction may be torn, since its "
    "other records are there, and transactions open at a gap are aborted"
)


class _Targets(NamedTuple):
    """Relates the restore's topics to those in the backup, which have other ids."""

    new_ids: Mapping[TopicId, TopicId]
    """The id of each topic here, by its id in the backup."""
    saved_partitions: Mapping[TopicIdPartition, TopicIdPartition]
    """The partition in the backup, for each partition here."""


class Restorer:
    """The controller's work on one restore. It never gives up: only the operator cancels a restore."""

    def __init__(self, context: ControllerContext, sources: BackupSources, restore: Restore, clock: Clock) -> None:
        self.restore = restore
        self._context = context
        self._sources = sources
        self._clock = clock
        self._problems = node_problems()
        self._fills: Fills | None = None
        """None until the logs are being filled."""
        self._needs_damaged_object = False
        """Whether the problem in the node's table is a missing or damaged object, which no retry repairs."""
        self._is_last_step_failing = False
        """Whether the problem comes from the last step. A retry that passes the earlier steps then does not end it."""

    def describe(self) -> DescribedRestore:
        """The progress and the current problem, for `rk backup status`."""
        described = describe_stored(self.restore)
        if self._fills is not None:
            described = replace(
                described, copied_bytes=self._fills.copied_bytes(), finished_partitions=self._fills.finished_count()
            )
        problem = self._problems.get(PROBLEM)
        if problem is not None:
            described = replace(described, problem=fitted(problem.causes[0]), is_stuck=self._needs_damaged_object)
        return described

    async def run(self) -> None:
        """Work until the restore has ended. An attempt returns without ending it if a leader changes at the last moment."""
        while self._context.store.image.backup.running == self.restore:
            await runner.retry(self._attempt, on=(ApiError, StoreError), backoff=RETRIES)

    async def _attempt(self) -> None:
        try:
            await self._take_steps()
        except (ApiError, StoreError) as error:
            self._needs_damaged_object = isinstance(error, BadObjectError)
            raise

    async def _take_steps(self) -> None:
        reader = self._sources.of_restore(self.restore)
        prefix, point_id = point_of(self.restore)
        point = await reader.point(prefix, point_id)

        await self._create_topics(point.image)
        targets = await in_slices(_targets_in, self._context.store.image)
        topic_ids = set(targets.new_ids.values())

        image, now_ms = self._context.store.image, self._clock.now_ms()
        ends = await next_offsets.choose(reader, image, self.restore, prefix, point, now_ms=now_ms)
        if ends.keys() != topic_ids:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID, _DELETED_MEANWHILE)

        accepts_gaps = not self.restore.report.is_complete
        positions = await read_positions(reader, prefix, point, targets.new_ids, ends, skips_damage=accepts_gaps)
        if positions.gaps:
            await restore_gaps.confirm_store(reader, self.restore.point)
        refused = await send_positions(self._context, positions.parts)
        await self._commit(lambda image: restoring_topics.publish_group_offsets(image, ends))
        if not self._is_last_step_failing:
            runner.succeeded()  # Whatever an earlier attempt has met in these steps is over.

        fills = Fills(
            self._context,
            reader,
            prefix=prefix,
            point=point,
            saved_partitions=targets.saved_partitions,
            next_offsets=ends,
            accepts_gaps=accepts_gaps,
        )
        self._fills = fills
        while not await fills.step(self.restore.restore_id):
            self._report_problem_of(fills)
            if not self._context.store.image.topics.keys() >= topic_ids:
                raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID, _DELETED_MEANWHILE)

        is_complete = await in_slices(is_complete_for, point, self.restore.topic)
        report = _final_report(self.restore.report, positions, is_point_complete=is_complete, refused_groups=refused)
        try:
            await self._finish(reader, prefix, point, fills, report)
        except ApiError, StoreError:
            self._is_last_step_failing = True
            raise

    async def _create_topics(self, saved: Image) -> None:
        def lacks_a_topic() -> bool:
            image = self._context.store.image
            is_taken = bool(restores.occupants(image, saved, self.restore))
            return is_taken or any(create_missing_topics(self._context, image, saved, self.restore))

        while await in_slices(lacks_a_topic):
            self._is_last_step_failing = False  # A new topic must be filled, so the last step may be hours away.
            await clear_names(self._context, self._commit, saved, self.restore)
            await self._commit(lambda image: create_missing_topics(self._context, image, saved, self.restore))
            await runner.pause(CREATION_PAUSE_S)

    def _report_problem_of(self, fills: Fills) -> None:
        """Put the worst failure of a partition into the node's table. Logs that stand still without one are a stall."""
        failure = fills.worst_failure()
        if failure is not None:
            self._needs_damaged_object = failure.is_damaged
            self._is_last_step_failing = False
            runner.failed(failure.cause)
            runner.progressed()  # The problem says why nothing moves, so a stall would only repeat it.
        elif self._problems.get(PROBLEM) is not None and not self._is_last_step_failing:
            runner.succeeded()

    async def _finish(
        self, reader: BackupReader, prefix: str, point: Point, fills: Fills, report: RestoreReport
    ) -> None:
        targets = await in_slices(targets_of, self._context, point.image, self.restore)
        gaps = await in_slices(_gaps_in, self._context.store.image, [each.name for each in targets])
        fixed = restores.requested_configs(self.restore)
        times = await restore_retention.read_first_times(
            reader, prefix, point, targets, fixed=fixed, has_gaps=bool(gaps)
        )
        # The metadata's time covers a clock that has gone back. It is that of the last change, which may be hours ago.
        now_ms = max(self._clock.now_ms(), self._context.store.image.time_ms)
        raised = await in_slices(restore_retention.raised_limits, point, targets, times, fixed=fixed, now_ms=now_ms)
        report = replace(report, notes=(*report.notes, *await in_slices(restore_retention.notes_on, raised)))
        if gaps:
            report = replace(report, is_complete=False, notes=(*report.notes, f"{_GAPS_NOTE}: {gaps}"))

        if not self.restore.topic:
            await self._add_access(reader, prefix, point)
        done = replace(self.restore, state=RestoreState.DONE, sealed_source=b"", report=report)

        def open_topics(image: Image) -> list[Command]:
            opening = restores.open_topics(image, point.image, fills.logs)
            # The metadata refuses to end a restore while any of its topics is closed.
            return [*_raise_limits(image, raised), *opening, SetRestore(restore=done)]

        await self._commit(open_topics)
        if self._context.store.image.backup.restore == done:
            for each in raised[restore_retention.TOPICS_NAMED_MAX :]:
                _log.info("the restore has raised the retention of %s", each.text())
                await sleep(0)
            _log.info("the restore is done: %d topics, %d bytes", report.topics, report.size_bytes)

    async def _add_access(self, reader: BackupReader, prefix: str, point: Point) -> None:
        """The newest restore point is read again, because a source that still runs may have revoked more since the plan."""
        listed = (await reader.list_points(prefix)).get(prefix) or [point.id]
        newest = (await reader.catalog(prefix, listed)).newest_readable.image

        def add(image: Image) -> Iterator[Command]:
            later = later_images(image, prefix, newest)
            return restores.add_missing(image, restores.wanted_access(point.image, later, self.restore.report.notes))

        await self._commit(add)

    async def _commit(self, plan: Plan) -> None:
        """Commit the plan's commands, unless the restore has been cancelled by their turn."""
        await self._context.commit(lambda image: plan(image) if image.backup.running == self.restore else ())


def _targets_in(image: Image) -> _Targets:
    """May pause."""
    new_ids = {}
    saved_partitions = {}
    for topic in sliced(restoring_topics.all_of(image)):
        saved_id = restoring_topics.saved_id_of(topic)
        new_ids[saved_id] = topic.topic_id
        for partition in topic.partitions:
            key = TopicIdPartition(topic.topic_id, partition.index)
            saved_partitions[key] = TopicIdPartition(saved_id, partition.index)
    return _Targets(new_ids=new_ids, saved_partitions=saved_partitions)


def _gaps_in(image: Image, names: Sequence[str]) -> str:
    """May pause."""
    topics = filter(None, map(image.topic_by_name, sliced(names)))
    return restore_gaps.summary(filter(restoring_topics.is_restoring, topics))


def _raise_limits(image: Image, raised: Sequence[Raised]) -> list[Command]:
    """May pause."""
    commands: list[Command] = []
    for each in sliced(raised):
        topic = image.topic_by_name(each.target.name)
        if topic is not None and restoring_topics.is_restoring(topic):
            commands.append(AlterTopicConfigs(topic_id=topic.topic_id, configs=each.limits))
    return commands


def _final_report(
    plan: RestoreReport, positions: SavedPositions, *, is_point_complete: bool, refused_groups: Collection[str]
) -> RestoreReport:
    notes = plan.notes
    if refused_groups:
        names = some(sorted(refused_groups), NAMES_MAX)
        notes += (f"groups that are not restored, because of their kind here or their size: {names}",)
    if positions.gaps:
        causes = some(sorted(set(positions.gaps)), NAMES_MAX, separator="; ")
        notes += (fitted(f"groups may have wrong offsets or none, so check them before they start: {causes}"),)
    groups = {each.group_id for each in positions.parts}.difference(refused_groups)
    return replace(plan, is_complete=is_point_complete and not positions.gaps, groups=len(groups), notes=notes)


def describe_stored(restore: Restore) -> DescribedRestore:
    """A restore as the metadata has it, which knows of no progress before the end."""
    described = DescribedRestore(
        restore_id=restore.restore_id,
        state=restore.state,
        topic=restore.topic,
        new_name=restore.new_name,
        report=restore.report,
    )
    if restore.state is RestoreState.DONE:
        return replace(described, copied_bytes=restore.report.size_bytes, finished_partitions=restore.report.partitions)
    return described
