"""Restores random points through the real request, and compares what clients then read with the point's objects."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from random import Random
from typing import Any

from raftkafka.client import TopicPartition
from raftkafka.model.api.backup import BackupSource, CancelRestore, RestoreBackup
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.simulation.backup import checks
from tests.simulation.backup.clients import COMPACTED, STAGES, WORKER, Clients
from tests.simulation.backup.copies import Copy, Reading, positions_in
from tests.simulation.backup.source import Source
from tests.simulation.links.sites import admin_of, insist
from tests.simulation.world import World


class Restoring:
    """One restore into `world`: of everything, or of `topic` as `new_name`."""

    def __init__(self, source: Source, world: World, random: Random, topic: str = "", new_name: str = "") -> None:
        self._source, self._world, self._random, self._topic, self._new_name = source, world, random, topic, new_name
        self._clients = Clients(world, random)
        self._clients.is_working = False
        self._links = self._clients.links()
        self._id = f"{random.getrandbits(64):x}"
        self._spoiled_reads = source.audit.bucket.spoiled_reads

    def _fail(self, text: str) -> None:
        self._source.audit.fail("O11", f"after the restore of {self.reading.name.rpartition('/')[2]}, {text}")

    async def _ask(self, request: Any, *enough: ErrorCode) -> ErrorCode:
        while True:
            with suppress(RaftKafkaError):
                answer = await self._links.ask(self._links.any_node(), request, timeout_s=3.0)
                if answer.error_code in (ErrorCode.NONE, *enough):
                    return answer.error_code
                self._world.tell(f"the restore is refused: {answer.error_message}")
            await asyncio.sleep(0.1)

    async def begin(self, chosen: Reading, where: BackupSource, *enough: ErrorCode) -> bool:
        """False after one of the errors `enough`. `reading` is then the point that the cluster has selected."""
        self._allows_partial = not chosen.point.id.is_complete
        point = {"at_ms": chosen.point.id.time_ms, "allows_partial": self._allows_partial}
        request = RestoreBackup(restore_id=self._id, source=where, topic=self._topic, new_name=self._new_name, **point)
        await self._ask(request, *enough)
        if (restore := self._world.newest_image.backup.restore) is None or restore.restore_id != self._id:
            return False
        self.reading = self._source.audit.points[restore.point]
        self._world.tell(f"== {self._topic or 'everything'} is restored from {restore.point}")
        # The points of one long round have the time of its cut, which selects the last of them.
        got, wanted = self.reading.point.id, chosen.point.id
        is_meant = got.time_ms == wanted.time_ms and got.number >= wanted.number
        if not is_meant and not self._topic and self._source.watch.trusts_clocks:
            self._fail(f"which was selected instead of {chosen.name}")
        return True

    def is_done(self) -> bool:
        return self._world.newest_image.backup.running is None

    async def cancel(self) -> None:
        await self._ask(CancelRestore(restore_id=self._id), ErrorCode.RESOURCE_NOT_FOUND)

    async def read(self, topic: str, index: int = 0) -> Copy:
        return await self._clients.read_log(self._links, topic, index)

    async def check(self) -> None:
        reading, image = self.reading, self.reading.point.image
        topics = [it for it in image.topics.values() if self._topic in ("", it.name) and not it.name.startswith("__")]
        topics = [each for each in topics if each.mirror is None or not each.mirror.is_restoring]
        for topic in topics:
            for index in range(len(topic.partitions)):
                found, wanted = await self.read(self._new_name or topic.name, index), reading.copy_of(topic.name, index)
                self._check_unused_offsets(topic, index, found)
                if self._has_rightful_gap(f" {self._new_name or topic.name}-{index} offsets "):
                    self._compare_with_gap(f"{topic.name}-{index}", found, wanted)
                else:
                    self._compare(topic, f"{topic.name}-{index}", found, wanted)
        if not reading.point.id.is_complete:
            self._source.actions["partial points restored"] += 1
            return
        if self._has_rightful_gap("groups may have wrong offsets or none"):
            self._source.actions["groups restored with a gap"] += 1
            return
        for (group, name, index), wanted in positions_in(reading.copy_of(OFFSETS_TOPIC)).items():
            if name in [each.name for each in topics]:
                found = await self._clients.position(self._links, group, self._new_name or name, index)
                if wanted >= reading.copy_of(name, index).end:
                    self._check_caught_up(group, name, index, found, wanted)
                elif found != wanted:
                    self._fail(f"{group} is at {found} in {name}-{index}, and not at {wanted}")
        if not self._topic and all(each.output in image.topic_ids for each in (*STAGES, WORKER)):
            await self._check_queue()
            await self._go_on()

    def _check_caught_up(self, group: str, name: str, index: int, found: int, saved: int) -> None:
        """A group that has read all restored records may move over the unused offsets, but not over a new record."""
        end = self._world.newest_image.topic_by_name(self._new_name or name).mirror.end_offsets[index]
        if not saved <= found <= end:
            self._fail(f"{group} is at {found} in {name}-{index}, and not from {saved} to {end}")

    def _check_unused_offsets(self, topic: Any, index: int, found: Copy) -> None:
        """O11. The source may have gone on since the restore."""
        key = TopicIdPartition(topic.topic_id, index)
        log = self._source.truth.logs.get(key)
        if self._new_name in ("", topic.name) and log is not None and found.end < log.end:
            self._source.audit.fail("O11", f"{topic.name}-{index} goes on at {found.end}, but has had {log.end - 1}")

    def _has_rightful_gap(self, words: str) -> bool:
        """The consent to a partial point also lets a restore skip what the store fails to return, if it says so.

        That holds too if the point's time selects a complete point of the same round.
        """
        if not self._allows_partial or self._source.audit.bucket.spoiled_reads == self._spoiled_reads:
            return False
        return any(words in note for note in self._world.newest_image.backup.restore.report.notes)

    def _compare_with_gap(self, name: str, found: Copy, wanted: Copy) -> None:
        """Records outside the gap may be missing too, because it aborts the transactions that are open there."""
        saved = wanted.records()
        if extra := [each.offset for each in found.records() if each not in saved]:
            self._fail(f"{name} has {extra}, which the point lacks")
        if found.end < wanted.end:
            self._fail(f"{name} ends at {found.end}, and not at {wanted.end}")
        self._source.actions["logs restored with a gap"] += 1

    def _compare(self, topic: Any, name: str, found: Copy, wanted: Copy) -> None:
        """The restored topic has the configs of the old one, so its own retention and compaction apply."""
        expires = topic.configs.get("retention.ms", "-1") != "-1" or "retention.bytes" in topic.configs
        if (found.start != wanted.start and not (expires and found.start > wanted.start)) or found.end < wanted.end:
            self._fail(f"{name} has the offsets {found[:2]}, and not {wanted[:2]}")
        elif topic.configs.get("cleanup.policy") == "compact" or topic.name in COMPACTED:
            if found.table() != wanted.table():
                self._fail(f"the keys of {name} have other values than in the point")
        elif found.records() != (records := wanted._replace(start=found.start).records()):
            self._fail(f"{name} has {[it.offset for it in found.records()]}, and not {[it.offset for it in records]}")
        self._source.actions["markers that a restore adds"] += sum(
            [each.header.is_control and each.start >= wanted.end for each in found.batches]
        )

    async def _check_queue(self) -> None:
        cut_at = self._source.moments[self.reading.point.id.time_ms].at
        finished = {offset for offset, at in self._source.clients.finished.items() if at < cut_at}
        if not finished:
            return
        async with admin_of(self._world, self._random) as admin:
            found = await insist(lambda: admin.list_share_group_offsets(WORKER.group), ErrorCode.GROUP_ID_NOT_FOUND)
        row, jobs = (found or {}).get(TopicPartition(WORKER.input, 0)), self.reading.copy_of(WORKER.input)
        start = -1 if row is None or row.start_offset is None else row.start_offset
        end = self._world.newest_image.topic_by_name(WORKER.input).mirror.end_offsets[0]
        if start < 0 or start in finished or start > end:
            self._fail(f"the queue begins at {start} of {end}, and {sorted(finished)} were finished before")
        read = [each.value for each in jobs.records() if each.offset < start]
        for fault in checks.wrong_output(WORKER, read, self.reading.copy_of(WORKER.output), is_exact=False):
            self._fail(fault)
        self._source.actions["queues restored"] += 1

    async def _go_on(self) -> None:
        for stage in STAGES:
            await self._clients.copy(stage, until_end=True)
            read = [each.value for each in (await self.read(stage.input)).records()]
            for fault in checks.wrong_output(stage, read, await self.read(stage.output), is_exact=True):
                self._fail(fault)
        self._source.actions["records that a copier finds after a restore"] += self._clients.read
