"""The object store as partitions see it: implements `partitions.remote.RemoteTier`.

Layer 3. Invariant (O5): nothing below a partition's earliest offset is served, also if that has moved during a download.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial

from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.object_store.cache import NotLoadedError, loaded
from raftkafka.broker.object_store.objects import ROW_BYTES, Objects
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.tiering import reader
from raftkafka.broker.tiering.heads import HeadCommits
from raftkafka.broker.tiering.times import TimeSearch
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, LeaderEpoch, Offset
from raftkafka.model.settings.values import ObjectStoreSettings
from raftkafka.model.tiers import Head
from raftkafka.ports.object_store import BadObjectError, Content, StoreError
from raftkafka.replica.epochs import EpochHistory
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.producers import state as snapshots
from raftkafka.storage.read.lookup import Found
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.tier import formats


class Remote:
    def __init__(self, objects: Objects, heads: HeadCommits, settings: ObjectStoreSettings) -> None:
        self._objects = objects
        self._heads = heads
        self._problems = node_problems()
        self._search_timeout_s = settings.list_offsets_timeout_ms / 1000
        self.fetch_wait_s = settings.fetch_max_wait_ms / 1000

    def forget(self, partition: Partition) -> None:
        self._problems.forget(ProblemKey(TaskKind.TIER_DOWNLOAD, partition))

    @contextmanager
    def _reading(self, partition: Partition) -> Iterator[None]:
        try:
            yield
        except StoreError as error:
            self._problems.note(ProblemKey(TaskKind.TIER_DOWNLOAD, partition), str(error), lasts_s=60.0)
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from None

    def read(
        self, partition: Partition, offset: Offset, *, max_bytes: int, end: Offset, wake: Callable[[], None]
    ) -> ReadResult | None:
        try:
            with self._reading(partition):
                return reader.read(self._objects, partition, offset, max_bytes=max_bytes, end=end)
        except NotLoadedError as missing:
            missing.waiters[wake] = None
            return None

    async def read_cold(
        self, partition: Partition, offset: Offset, *, max_bytes: int, end: Offset, min_one: bool = True
    ) -> ReadResult:
        def attempt() -> ReadResult | None:
            if not partition.is_remote(offset):
                return None
            read = reader.read(self._objects, partition, offset, max_bytes=max_bytes, end=end)
            if read.unfit_bytes and min_one:
                return reader.read(self._objects, partition, offset, max_bytes=read.unfit_bytes, end=end)
            return read

        while True:
            with self._reading(partition):
                if (read := await loaded(attempt)) is not None:
                    return read
            try:
                return await partition.log.reads.read_cold(offset, max_bytes=max_bytes, end=end, min_one=min_one)
            except ApiError:
                if not partition.is_remote(offset):
                    raise

    async def find(self, partition: Partition, timestamp_ms: int, *, end: Offset, floor_ms: int = -1) -> Found | None:
        directory = self._objects.directory(partition.topic_partition)
        try:
            async with asyncio.timeout(self._search_timeout_s):
                while (head := partition.head).manifest and head.max_timestamp >= max(timestamp_ms, floor_ms):
                    search = TimeSearch(self._objects, directory, range(head.start, end), timestamp_ms, floor_ms)
                    with self._reading(partition):
                        found = await search.run(head.manifest)
                    if found is None or found[1] >= partition.earliest_offset:
                        return found
                    if partition.head is head:
                        break  # the local log has deleted all of the head
        except TimeoutError:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the object store is too slow") from None
        return None

    def epochs(self, partition: Partition) -> EpochHistory | None:
        if partition.head.manifest:
            with suppress(NotLoadedError, StoreError):
                directory = self._objects.directory(partition.topic_partition)
                return self._objects.manifest(directory, partition.head.manifest).epochs
        return None

    def producers_after(self, partition: Partition, offset: Offset) -> ProducerTable | None:
        head, directory = partition.head, self._objects.directory(partition.topic_partition)
        if not head.manifest or head.end < offset:
            return None  # this node's image is behind the leader's
        with suppress(NotLoadedError, ApiError), self._reading(partition):
            for chunk in self._objects.chunks(directory, head.manifest, offset - 1):
                load = partial(self._load_producers, name := f"{directory}/{chunk.name}", chunk.end)
                try:
                    return self._objects.lists.get((name, "producers"), load).without_transactions()
                except BadObjectError as error:
                    self._problems.note(
                        ProblemKey(TaskKind.TIER_DOWNLOAD, partition), str(error), lasts_s=60.0
                    )  # the next chunk serves as well
        return None

    async def _load_producers(self, name: str, end: Offset) -> tuple[ProducerTable, int]:
        table = await self._objects.get(name, partial(_producers_in, end))
        return table, ROW_BYTES * len(table.packed)

    async def raise_start(self, partition: Partition, offset: Offset, epoch: LeaderEpoch | None = None) -> None:
        if epoch is None:
            epochs = self.epochs(partition) if partition.is_remote(offset) else partition.log.epochs
            epoch = NO_EPOCH if epochs is None else epochs.epoch_at(offset)
        head = Head(start=offset, start_epoch=epoch)
        await self._heads.commit(partition, partition.leader_epoch, head, lambda now: now.start >= offset)


def _producers_in(end: Offset, name: str, index: Content) -> ProducerTable:
    if (table := snapshots.decode(formats.decode_producers(name, index), end, may_pause=True)) is None:
        raise CorruptionError("its producers cannot be read")
    return table
