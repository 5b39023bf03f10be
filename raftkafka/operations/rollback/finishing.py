"""Waits until MirrorMaker 2 has copied everything, and makes Kafka ready for the applications.

Invariant: a group is moved to the end of a partition in Kafka only if it has read all committed records of that partition
here, and only before the rollback is finished. Afterwards the end includes records that the group has not seen. So
does an end beyond the one here, which copies alone do not reach.
"""

from __future__ import annotations

import time
from asyncio.tasks import sleep
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.listing import some
from raftkafka.operations.rollback import mirror_maker
from raftkafka.operations.rollback.kafka import BROKERS, Kafka
from raftkafka.operations.rollback.mirror_maker import EXCLUDED, OFFSETS_TOPIC, STATUS_TOPIC, Rollback

QUIET_S: Final = 2.0
"""The pause between two looks, in which no partition may grow."""
_NAMED_MAX: Final = 5

_Offsets = Mapping[TopicPartition, int]


class Finishing:
    """One run. `tell` gets what the run waits for, and what stays behind."""

    def __init__(self, here: Admin, kafka: Kafka, tell: Callable[[str], None]) -> None:
        self._here = here
        self._kafka = kafka
        self._tell = tell
        self._starts: _Offsets = {}
        self._ends: _Offsets = {}
        self._kafka_ends: _Offsets = {}

    async def run(self, path: Path, rollback: Rollback, *, wait_ms: int) -> list[str]:
        """Return the groups that were moved. Raises RaftKafkaError and OSError."""
        if rollback.is_finished:
            raise RaftKafkaError(f"the rollback of {path} is finished: moving the groups again would skip new records")
        here, kafka = await self._here.describe_cluster(), await self._kafka.describe()
        mirror_maker.check_clusters(path, rollback, (here.cluster_id, kafka.cluster_id))
        await self._wait(wait_ms)
        self._kafka_ends = await self._kafka.bounds(self._ends, LATEST)
        if longer := [str(place) for place, end in self._kafka_ends.items() if end > self._ends[place]]:
            self._tell(
                f"Kafka has more records than this cluster in {some(longer, _NAMED_MAX)}: MirrorMaker has repeated some, "
                "or other producers wrote there. Groups continue at the end offsets of this cluster, and may read records "
                "again. They skip what other producers wrote before these offsets"
            )
        if excluded := [name for name in await self._here.list_topics() if EXCLUDED.fullmatch(name)]:
            self._tell(f"MirrorMaker does not copy {some(excluded, _NAMED_MAX)}")
        groups = await self._here.list_consumer_groups()
        moved = [str(each.group_id) for each in groups if await self._move(each.group_id, each.group_state)]
        for name, limit in {BROKERS: None, **rollback.limits}.items():
            await self._kafka.set_limit(name, limit)
        mirror_maker.mark_finished(path)
        return moved

    async def _wait(self, wait_ms: int) -> None:
        deadline, told = time.monotonic() + wait_ms / 1000, None
        await self._look()
        while True:
            await sleep(QUIET_S)
            if (reason := await self._obstacle()) is None:
                return
            # A task that has failed does not start again.
            if failed := list(mirror_maker.failures(await self._kafka.table(STATUS_TOPIC))):
                raise RaftKafkaError(f"{reason}. {'. '.join(failed)}. Remove the cause, and restart MirrorMaker")
            if time.monotonic() >= deadline:
                raise RaftKafkaError(f"{reason}. Nothing was changed: check that MirrorMaker runs and no producer does")
            if reason != told:
                self._tell(f"waiting: {reason}")
            told = reason

    async def _look(self) -> None:
        names = [name for name in await self._here.list_topics() if not EXCLUDED.fullmatch(name)]
        topics = await self._here.describe_topics(names) if names else []
        places = [TopicPartition(topic.name, each.partition) for topic in topics for each in topic.partitions]
        self._starts, self._ends = [
            {place: row.offset for place, row in (await self._here.list_offsets(dict.fromkeys(places, at))).items()}
            for at in (EARLIEST, LATEST)
        ]

    async def _obstacle(self) -> str | None:
        before = self._ends
        await self._look()
        if growing := [str(place) for place, end in self._ends.items() if end != before.get(place, 0)]:
            return f"producers still write to {some(growing, _NAMED_MAX)}"
        # Committed records behind an open transaction are hidden from MirrorMaker, and from the next check.
        for place, producers in (await self._here.describe_producers(self._ends)).items():
            if any(each.current_txn_start_offset >= 0 for each in producers):
                return f"{place} has an open transaction"
        stored = await self._kafka.table(OFFSETS_TOPIC)
        left = [
            f"{place} is not copied from offset {offset} on"
            for place in self._ends
            if (offset := await self._first_record(place, mirror_maker.next_offset(stored, place))) is not None
        ]
        return some(left, _NAMED_MAX) if left else None

    async def _first_record(self, place: TopicPartition, offset: int) -> int | None:
        """The offset of the first committed record from `offset` on. Markers and aborted records do not count."""
        # An offset beyond the end is that of an earlier topic of this name.
        if not self._starts[place] <= offset <= self._ends[place]:
            offset = self._starts[place]
        record = await self._here.first_committed_record(place, offset) if offset < self._ends[place] else None
        return None if record is None else record.offset

    async def _move(self, group: str, state: str) -> bool:
        committed = await self._here.list_consumer_group_offsets(group, include_negative=True)
        offsets = {place: each.offset for place, each in committed.items() if place in self._ends}
        # MirrorMaker translates no negative offset, and the older one in Kafka would undo the group's reset.
        resets = {place: offset for place, offset in offsets.items() if offset < 0}
        offsets = {place: offset for place, offset in offsets.items() if place not in resets}
        read = {place for place, offset in offsets.items() if await self._first_record(place, offset) is None}
        if state != "Empty":
            self._tell(f"group {group!r} still has members here")
        moves = {place: min(self._kafka_ends[place], self._ends[place]) for place in read & self._kafka_ends.keys()}
        moves |= {place: resets[place] for place in resets.keys() & self._kafka_ends.keys()}
        if unread := offsets.keys() - read:
            names = some(sorted(map(str, unread)), _NAMED_MAX)
            self._tell(f"group {group!r} has not read all of {names}, and may read records again there")
            # MirrorMaker may not have translated an offset yet. Without one, a consumer starts at the end by default.
            moves |= await self._kafka.bounds(unread - await self._kafka.places_of(group), EARLIEST)
        if moves and not await self._kafka.commit(group, moves):
            self._tell(f"group {group!r} has members in Kafka, and keeps its offsets there")
            return False
        return bool(moves)
