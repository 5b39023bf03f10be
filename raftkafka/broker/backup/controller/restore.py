"""Begins a restore and carries it out: creates its topics closed, has them filled, and opens them together.

Layer 3, on the controller. Each step may be repeated, so a new controller begins at the first one. Invariant: no client reads
or writes a topic before its records, its groups' positions and the ACLs are in place.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Final, cast

from raftkafka.broker.backup.controller import choosing
from raftkafka.broker.backup.controller.fill import Fills
from raftkafka.broker.backup.group_offsets import read_positions, send_positions
from raftkafka.broker.backup.reader import Reader
from raftkafka.broker.backup.sources import Sources
from raftkafka.broker.controller.context import ControllerContext, Plan
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command, SetRestore
from raftkafka.metadata.decide import mirror_replicas, restores
from raftkafka.metadata.decide.links import create_mirror, is_of, topics_of
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup import DescribedRestore, RestoreBackup, RestoreBackupResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.backup import RESTORE_MARK, Restore, RestoreState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicId, TopicIdPartition
from raftkafka.model.kafka_types import fitted
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Point

_log = logging.getLogger("raftkafka.backup")

RETRY_MIN_S: Final = 0.1
RETRIES: Final = Backoff(first_s=0.2, max_s=2.0)
TOPICS_AT_ONCE: Final = 200


async def begin_restore(site: ControllerContext, sources: Sources, request: RestoreBackup) -> RestoreBackupResponse:
    """The request may be a repeated one. Raises ApiError or StoreError."""

    def begun(image: Image) -> Restore | None:
        last = image.backup.restore
        return last if last is not None and last.restore_id == request.restore_id else None

    if (restore := begun(site.store.image)) is None:
        await in_slices(restores.check, site.store.image, request)
        async with sources.opened(request.source) as reader:
            prefix, point, plan = await choosing.plan(site, reader, request)
        restore = new = Restore(
            restore_id=request.restore_id,
            point=point.id.name(prefix),
            sealed_source=sources.sealed(request.source),
            topic=request.topic,
            new_name=request.new_name or request.topic,
            report=plan,
        )

        def begin(image: Image) -> list[Command]:
            if begun(image):
                return []
            restores.check(image, request)
            return [SetRestore(restore=new), *_created(site, image, point.image, new)]

        await (in_slices(begin, site.store.image) if request.is_plan else site.commit(begin))
        if not (request.is_plan or begun(site.store.image)):
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the metadata has changed meanwhile; try again")
    return RestoreBackupResponse(prefix=restore.point.split("/")[1], plan=restore.report)


def _created(site: ControllerContext, image: Image, saved: Image, restore: Restore) -> Iterator[Command]:
    """The first of the restore's topics that the cluster lacks. May pause, and raises ApiError."""
    count, settings = 0, site.live.file
    least = 1 if restore.topic else min(settings.default_replication_factor, mirror_replicas.broker_count(image))
    inherited = restores.inherited(image, settings, saved, is_all=not restore.topic)
    for topic in sliced(restores.restorable(saved, restore.topic)):
        name = restore.new_name or topic.name
        if (own := image.topic_by_name(name)) is not None and not is_of(own, topic.topic_id):
            raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, f"a client has created topic {name!r} meanwhile; delete it")
        if own is None and (count := count + 1) <= TOPICS_AT_ONCE:
            yield create_mirror(
                image,
                RESTORE_MARK,
                name,
                source_topic_id=topic.topic_id,
                partitions=len(topic.partitions),
                replication_factors=(mirror_replicas.fewest_replicas(topic), least),
                configs=restores.configs_for(image, settings, name, {**inherited, **topic.configs}),
                new_topic_id=site.new_topic_id,
                random=site.random,
                shares=site.disks.shares(),
            )


class Restorer:
    def __init__(self, site: ControllerContext, sources: Sources, restore: Restore) -> None:
        self._site, self._sources, self.restore = site, sources, restore
        self._fills: Fills | None = None
        self._problems = node_problems()
        self._is_stuck = False

    def described(self) -> DescribedRestore:
        """May pause."""
        found = describe(self.restore)
        if (fills := self._fills) is not None:
            done = sum([each.is_done for each in fills.logs.values()])
            found = replace(found, copied_bytes=fills.copied_bytes(), finished_partitions=done)
        if (problem := self._problems.get(ProblemKey(TaskKind.RESTORE))) is not None:
            return replace(found, problem=fitted(problem.causes[0]), is_stuck=self._is_stuck)
        return found

    async def run(self) -> None:
        while self._site.store.image.backup.running == self.restore:
            await runner.retry(self._try, on=(ApiError, StoreError), backoff=RETRIES)

    async def _try(self) -> None:
        try:
            await self._attempt(self._sources.of_restore(self.restore))
        except (ApiError, StoreError) as error:
            self._is_stuck = isinstance(error, BadObjectError)
            raise

    async def _commit(self, plan: Plan) -> None:
        await self._site.commit(lambda image: plan(image) if image.backup.running == self.restore else ())

    async def _attempt(self, reader: Reader) -> None:
        site, restore = self._site, self.restore
        prefix, point_id = cast("tuple[str, names.PointId]", names.parse_point(restore.point))
        point = await reader.point(prefix, point_id)
        while await in_slices(lambda: any(_created(site, site.store.image, point.image, restore))):
            await self._commit(lambda image: _created(site, image, point.image, restore))
            await runner.pause(RETRY_MIN_S)
        new_ids, sources = await in_slices(self._marked)
        groups = await read_positions(reader, prefix, point, new_ids)
        refused = await send_positions(site, groups)
        await self._commit(partial(restores.positioned, topic_ids=new_ids.values()))
        runner.succeeded()
        self._fills = fills = Fills(site, reader, prefix, point, sources)
        while not await fills.step(restore.restore_id):
            problem, self._is_stuck = fills.problem()
            if problem is None:
                runner.succeeded()
            else:
                runner.failed(problem)
                runner.progressed()
            if not site.store.image.topics.keys() >= set(new_ids.values()):
                raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID, "a topic was deleted meanwhile, and is created again")
        await self._finish(point, fills, len({each.group_id for each in groups} - refused), sorted(refused))

    def _marked(self) -> tuple[dict[TopicId, TopicId], dict[TopicIdPartition, TopicIdPartition]]:
        """The topics here by their ids in the point, and the partitions in the point by those here."""
        topics = topics_of(self._site.store.image, RESTORE_MARK)
        new_ids = {each.mirror.source_topic_id: each.topic_id for each in topics if each.mirror is not None}
        return new_ids, {
            TopicIdPartition(topic.topic_id, each.index): TopicIdPartition(source_id, each.index)
            for source_id, topic in sliced(zip(new_ids, topics, strict=True))
            for each in topic.partitions
        }

    async def _finish(self, point: Point, fills: Fills, groups: int, refused: list[str]) -> None:
        restore, text = self.restore, "groups that are not restored, because of their kind here or their size"
        notes = (*restore.report.notes, *[f"{text}: {choosing.some(refused)}"] * bool(refused))
        report = replace(restore.report, groups=groups, notes=notes)
        ended = SetRestore(restore=replace(restore, state=RestoreState.DONE, sealed_source=b"", report=report))
        if not restore.topic:
            await self._commit(lambda image: restores.lacking(image, point.image))
        await self._commit(lambda image: [*restores.opened(image, point.image, fills.logs), ended])
        if self._site.store.image.backup.restore == ended.restore:
            _log.info("the restore is done: %d topics, %d bytes", report.topics, report.size_bytes)


def describe(restore: Restore) -> DescribedRestore:
    report, is_done = restore.report, restore.state is RestoreState.DONE
    return DescribedRestore(
        restore_id=restore.restore_id,
        state=restore.state,
        topic=restore.topic,
        new_name=restore.new_name,
        report=report,
        copied_bytes=report.size_bytes * is_done,
        finished_partitions=report.partitions * is_done,
    )
