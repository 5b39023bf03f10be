"""A log with its uploads. It keeps all records on its disk too, so that tests can compare the two tiers."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from dataclasses import replace
from random import Random

from raftkafka.model.tiers import NO_HEAD
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, set_attributes, stamp
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.tiering.remote_tier import ObjectStoreTier
from raftkafka.services.tiering.segment_upload import Upload
from raftkafka.settings.values import LogSettings, ObjectStoreSettings
from tests.support.partitions.logs import Logs
from tests.support.protocol import odd_batches
from tests.support.stores.memory_store import MemoryStore

PREFIX = "cluster"
NOW_MS = 1_000_000


class Uploaded:
    """It stands in for the partition, which has every offset of its head only in the store."""

    topic, topic_partition, leader_epoch, leader = "orders", Logs.KEY, 0, object()
    is_leader = True

    def __init__(self, log) -> None:
        self.log, self.head, self.store = log, NO_HEAD, MemoryStore()
        self.records: list[tuple[int, int, int]] = []
        """The timestamp, offset and leader epoch of each record that `append` has written."""
        self._random, self._sequences = Random(0), {}
        self.restart()

    def restart(self) -> None:
        """Forget what was downloaded."""
        self.objects = Objects(self.store, cache_bytes=64 << 20, prefix=lambda: PREFIX, settings=LogSettings)
        self.remote = ObjectStoreTier(self.objects, None, ObjectStoreSettings())

    def check_leader(self, epoch):
        return self

    def is_remote(self, offset) -> bool:
        return self.head.start <= offset < self.head.end

    @property
    def earliest_offset(self):
        return self.head.start

    @property
    def high_watermark(self):
        return self.log.log_end_offset

    def append(self, *times_ms, size=10, codec=0, epoch=0, key=None, has_largest=True) -> None:
        """One batch. Without `has_largest`, its header lacks the largest timestamp, as earlier releases stored it."""
        section = b"".join(
            odd_batches.record(at, later_ms=each - times_ms[0], key=key or b"%d" % at, value=bytes(size))
            for at, each in enumerate(times_ms)
        )
        largest_ms = max(times_ms) if has_largest else -1
        batch = odd_batches.batch(section, len(times_ms), first_ms=times_ms[0], largest_ms=largest_ms, codec=codec)
        self.records += [(each, offset, epoch) for offset, each in enumerate(times_ms, self.log.log_end_offset)]
        self._store(bytearray(batch), epoch)

    def write_in_transaction(self, producer_id) -> None:
        sequence = self._sequences[producer_id] = self._sequences.get(producer_id, -1) + 1
        batch = encode_records([(b"k", b"v", 1, ())], producer_id=producer_id, producer_epoch=0, base_sequence=sequence)
        set_attributes(batch, 0, TRANSACTIONAL)
        self._store(batch, 0)

    def end_transaction(self, producer_id, *, commits) -> None:
        self._store(encode_marker(Marker(commits, 0), producer_id=producer_id, producer_epoch=0, timestamp_ms=1), 0)

    def _store(self, batch, epoch) -> None:
        stamp(batch, 0, self.log.log_end_offset, epoch)
        self.log.append_as_follower(bytes(batch), now_ms=NOW_MS)

    def roll(self) -> None:
        self.log.cleanup.close_active(at_least=1)

    def unsent(self):
        return list(self.log.cleanup.unsent(stable=self.log.producers.stable_below(self.high_watermark), now_ms=NOW_MS))

    async def upload(self, at_once=100) -> None:
        """Upload the closed and stable segments."""
        for _ in range(0, len(self.unsent()), at_once):
            head = await Upload(self, self.objects, asyncio.Semaphore(2), self._random).run(self.unsent()[:at_once])
            self.set_head(head or self.head)

    def set_head(self, head) -> None:
        self.head, self.log.appender.tier_start, self.log.appender.tier_end = head, head.start, head.end

    def raise_start(self, offset) -> None:
        self.set_head(replace(self.head, start=offset, end=max(offset, self.head.end)))
        self.log.cleanup.advance_log_start(offset)

    async def read(self, offset, *, max_bytes=1 << 30, end=None, min_one=True):
        end = self.head.end if end is None else end
        return await self.remote.read_cold(self, offset, max_bytes=max_bytes, end=end, min_one=min_one)

    async def read_all(self) -> list[bytes]:
        """The batches of the head."""
        offset, batches = self.head.start, []
        while offset < self.head.end:
            read = await self.read(offset)
            assert read.next_offset > offset
            batches, offset = batches + Logs().split(read.records), read.next_offset
        return batches


@asynccontextmanager
async def uploaded(**config):
    logs = Logs()
    disk = logs.disk()
    made = Uploaded(await logs.open(disk, **{"is_tiered": True, "uploads": True, "retention_ms": -1, **config}))
    made.disk = disk
    try:
        yield made
    finally:
        await made.objects.stop()
