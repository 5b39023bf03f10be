"""Consumers of the target. They send raw requests in either protocol, with both isolation levels."""

from __future__ import annotations

import asyncio
import contextlib
from random import Random
from typing import Any

from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.ids import Offset, PartitionIndex
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_pairs
from tests.simulation.links.history import Content, Pair, Place, Read
from tests.simulation.links.sites import LEDGER, Sites, places_of
from tests.simulation.transactions.client import Kind, Links


class Reader:
    def __init__(self, sites: Sites, random: Random) -> None:
        self._sites = sites
        self._random = random
        self._links = Links(sites.target, Kind(random.random() < 0.5, 2), random)

    async def follow(self) -> None:
        """Read new records until cancelled."""
        sites, random = self._sites, self._random
        positions: dict[tuple[Place, bool], int] = {}
        while True:
            await asyncio.sleep(random.expovariate(5))
            if places := places_of(sites.target) + places_of(sites.target, LEDGER):
                key = place, is_read_committed = random.choice(places), random.random() < 0.6
                answer, records, positions[key] = await self._fetch(place, positions.get(key, 0), is_read_committed)
                if answer is not None and records:
                    sites.history.reads.append(Read(sites.now, place, is_read_committed, tuple(records)))

    async def read_all(self, place: Place) -> Content:
        _, committed = await self._to_the_end(place, is_read_committed=True)
        last, uncommitted = await self._to_the_end(place, is_read_committed=False)
        return Content(last.log_start_offset, last.last_stable_offset, last.high_watermark, uncommitted, committed)

    async def _to_the_end(self, place: Place, *, is_read_committed: bool) -> tuple[Any, tuple[Pair, ...]]:
        found: list[Pair] = []
        position = 0
        while True:
            answer, records, position = await self._fetch(place, position, is_read_committed)
            found += records
            if answer is None:
                await asyncio.sleep(0.05)
            elif position >= (answer.last_stable_offset if is_read_committed else answer.high_watermark):
                return answer, tuple(found)

    async def _fetch(self, place: Place, position: int, is_read_committed: bool) -> tuple[Any, list[Pair], int]:
        """The answer, or None after an error; its records; and the next position."""
        target = self._sites.target
        topic = target.newest_image.topic_by_name(place[0])
        answer = None
        if topic is not None and (leader := topic.partitions[place[1]].leader) >= 0:
            # A consumer would ask ListOffsets for the start.
            starts = [each.earliest_offset for each in target.nodes[leader].partitions() if each.name == place]
            position = max([position, *starts])
            row = FetchPartition(
                topic_id=topic.topic_id, partition=PartitionIndex(place[1]), fetch_offset=Offset(position)
            )
            with contextlib.suppress(RaftKafkaError):
                request = Fetch(max_wait_ms=0, isolation_level=int(is_read_committed), partitions=(row,))
                answer = next(iter((await self._links.ask(leader, request)).partitions), None)
        if answer is None or answer.error_code is not ErrorCode.NONE:
            return None, [], position
        records, first = [], position
        for at, header in iter_headers(answer.records):
            if not header.is_control:
                records += [(offset, value) for offset, _, value in decode_pairs(answer.records, at) if offset >= first]
            position = header.next_offset
        return answer, records, position
