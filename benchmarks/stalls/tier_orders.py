"""The probe's orders for tiered storage. The node's own rounds are an hour apart, so a row has only the ordered one."""

from __future__ import annotations

import asyncio
from typing import Any

from raftkafka.broker.turns import in_slices
from raftkafka.model.slices import sliced
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, set_attributes, stamp
from raftkafka.record.markers import Marker, encode_marker

_POLL_S = 0.02
_FIRST_PRODUCER = 10**8


class TierOrders:
    """`parts` are those of a node with an object store."""

    def __init__(self, parts: Any) -> None:
        self._tiering = parts.tiering

    def _partitions(self) -> list[Any]:
        return [each for here in self._tiering.partitions.values() for each in here]

    def _partition(self, topic: str) -> Any:
        return next(each for each in self._partitions() if each.topic == topic)

    async def round(self, topic: str | None = None) -> None:
        """Have the leaders apply retention and upload, and wait until they have done so."""
        work = self._tiering.leader_work

        def visit() -> None:
            for partition in sliced(self._partitions()):
                if topic in (None, partition.topic):
                    work.queue(partition)

        await in_slices(visit)
        while work._queue or work._busy:
            await asyncio.sleep(_POLL_S)

    async def removals(self) -> None:
        """Wait until the replicas have looked in the store for the segments that retention wants to remove."""
        removal = self._tiering._removal
        while removal._queue or removal._busy:
            await asyncio.sleep(_POLL_S)

    async def claim(self) -> str | None:
        await self._tiering.objects.store.probe()
        await self._tiering.store.owner.renew()
        return self._tiering.store.owner.why_not()

    async def sweep(self) -> None:
        await self._tiering.store.garbage_collector.run(lambda: True)

    async def fill_disk(self) -> None:
        """Report a full disk until the node has removed uploaded segments."""
        [space], pressure = self._tiering.partitions, self._tiering.pressure
        room, before = type(space).room, pressure.freed_bytes
        type(space).room = lambda self: room(self)._replace(free_bytes=0)
        try:
            while pressure.freed_bytes == before:
                await asyncio.sleep(_POLL_S)
        finally:
            type(space).room = room

    async def abort(self, topic: str, producers: int, each: int, now_ms: int) -> None:
        """Append aborted transactions of one tiny batch. Clients would need many minutes for so many."""
        partition, marker = self._partition(topic), Marker(commits=False, coordinator_epoch=0)
        log, run = partition.log, bytearray()
        first = log.log_end_offset
        for number in range(producers * each):
            producer = {"producer_id": _FIRST_PRODUCER + number % producers, "producer_epoch": 0}
            batch = encode_records([(None, b"", now_ms, ())], **producer, base_sequence=number // producers)
            set_attributes(batch, 0, TRANSACTIONAL)
            ending = encode_marker(marker, **producer, timestamp_ms=now_ms)
            for offset, stored in enumerate((batch, ending), first + 2 * number):
                stamp(stored, 0, offset, partition.leader_epoch)
            run += batch + ending
            if (number + 1) % 500 == 0 or number + 1 == producers * each:
                log.append_as_follower(bytes(run), now_ms=now_ms)
                run.clear()
                await asyncio.sleep(0)

    async def producers(self, topic: str) -> int:
        """Load the producers at the end of the head, as a new replica does. Return their number."""
        partition = self._partition(topic)
        while (table := partition.remote.producers_after(partition, partition.head.end)) is None:
            await asyncio.sleep(_POLL_S)
        return len(table.packed)
