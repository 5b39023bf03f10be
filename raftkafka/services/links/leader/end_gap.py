"""Finds out whether a source's log has no batch between the end of a copy and its own end.

Compaction can remove the last batches of a log, and some services end one with batches that no consumer gets. An empty
answer does not show that: a quota, a response that other partitions fill, and a slow read from a storage tier look the
same. Invariant (L1): no record is skipped. So all of this must hold:

- A search by time, which fails instead of finding nothing if it cannot read, finds no record newer than the copied ones.
- Fetches of this partition alone return nothing, and are not throttled, at the copy's end and at the source's last offset.
  Kafka answers them with the next batch of any size, in whichever local segment it is.
- The topic has no tier, and a large fetch returns the last copied batch and nothing behind it, unless the source no
  longer has that batch. This alone says little, because a fetch ends with its segment.
- A source may hide its tier, and a search finds no record that lacks a timestamp. So without compaction, a long gap also
  needs timestamps that have risen up to that batch, and a search that finds them.
- No transaction is open at the source, and it has no batch of one that is open here.

The proof is wrong only if all of these hold:

- The source hides that the topic is tiered.
- It withholds all records up to its end, without an error.
- A search by time finds no record that is newer than the copied ones.
"""

from __future__ import annotations

from contextlib import closing
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.ports.source import FetchStream, Received, Source, SourceCluster, Wanted
from raftkafka.record.copying import is_stand_in, pieces
from raftkafka.record.fetched import first_header
from raftkafka.record.header import LENGTH_OVERHEAD, BatchHeader, read_header
from raftkafka.services.links.leader.log_ends import log_ends
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.storage.read.log_reads import LogChangedError

FETCH_BYTES: Final = 8 << 20
WAIT_MS: Final = 500
HIDDEN_MAX: Final = 16
"""The offsets that a service is expected to keep to itself at the end of a log."""
TIER_CONFIGS: Final = ("remote.storage.enable", "confluent.tier.enable", "redpanda.remote.read")


class NoProofError(Exception):
    """The source returns nothing up to its end, but may have records there. The text says why."""


class EndGap:
    """One examination of the offsets that a copy lacks."""

    def __init__(self, source: Source, cluster: SourceCluster, copy: Copy) -> None:
        self._source = source
        self._cluster = cluster
        self._copy = copy
        self._first = copy.next_offset
        self._end = copy.source_end
        self._newest_offset = -1
        """The offset of the copied record with the highest timestamp, or -1 if the local log does not have it."""

    async def is_empty(self) -> bool:
        """False if the source has batches there, or has changed.

        Raises:
            ApiError: a request has failed, or a log cannot be read.
            NoProofError: neither is certain.
        """
        leader = self._cluster.leader_of(self._copy.source_partition)
        if leader is None or leader.epoch != self._copy.source_epoch:
            return False
        try:
            newest_ms, self._newest_offset = await self._newest_record()
            if await self._offset_at(min(max(newest_ms + 1, 0), INT64_MAX)) >= self._first:
                return False
            with closing(self._source.stream(leader.node_id)) as stream:
                return await self._is_empty(stream)
        except (CorruptionError, StorageError, LogChangedError) as error:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, f"a log cannot be read: {error}") from error

    async def _newest_record(self) -> tuple[int, int]:
        """The highest timestamp of the copy, and its offset. Each is -1 if it is unknown."""
        partition = self._copy.partition
        log = partition.log
        newest = await in_slices(lambda: log.reads.max_timestamp_offset(log.log_end_offset))
        newest_ms, offset = (-1, -1) if newest is None else newest[:2]
        if partition.is_remote(partition.head.start) and partition.head.max_timestamp >= newest_ms:
            return partition.head.max_timestamp, -1
        return newest_ms, offset

    async def _is_empty(self, stream: FetchStream) -> bool:
        for offset, max_bytes in ((self._end - 1, FETCH_BYTES), (self._first, 1)):
            received = await self._fetch(stream, offset, max_bytes)
            if len(received.records):
                return False
        if await self._is_tiered():
            raise NoProofError("the topic has tiered storage there, which may be slow to return them")
        if not await self._ends_with_last_batch(stream):
            return False
        if await self._offset_at(LATEST, read_committed=True) < self._end:
            raise NoProofError("a transaction is open there")
        log = self._copy.partition.log
        if log.log_end_offset > self._copy.source_start and log.producers.open_producers():
            await self._check_transactions(stream)
        return True

    async def _ends_with_last_batch(self, stream: FetchStream) -> bool:
        """Whether the source's records end with the last copied batch. Raises NoProofError if that is uncertain."""
        compacts = self._copy.partition.log.config.compacts
        last = await self._last_batch()
        is_short = self._end - self._first <= HIDDEN_MAX
        finds_records = await self._offset_at(0) >= 0
        if last is not None and last.last_offset >= self._copy.source_start:
            records = (await self._fetch(stream, last.last_offset, FETCH_BYTES)).records
            found = first_header(records)
            if found is not None and not is_stand_in(last):
                size = LENGTH_OVERHEAD + int.from_bytes(records[8:LENGTH_OVERHEAD])  # in all formats
                if read_header(found[0]).last_offset != last.last_offset or len(records) > size:
                    return False
                if compacts or is_short or (finds_records and self._newest_offset >= last.base_offset):
                    return True
                raise NoProofError("the topic is not compacted, and its timestamps do not show where its records end")
            if await self._offset_at(max(last.max_timestamp, 0)) >= last.base_offset:
                raise NoProofError("it does not return the records before them either")
        if not compacts and (finds_records or not is_short):
            raise NoProofError("it returns no record before them either, and the topic is not compacted")
        return True

    async def _check_transactions(self, stream: FetchStream) -> None:
        """Each transaction that is open here has ended at the source, so compaction must have removed all of it."""
        search = self._copy.markers.new_search(self._copy.source_start)
        count = len(search.unseen)
        while not search.is_done and len(search.unseen) == count:
            before = search.next_offset
            received = await self._fetch(stream, before, FETCH_BYTES)
            for piece in pieces(received.records, 0):
                await in_slices(search.read, piece)
            if search.next_offset == before:
                break
        if len(search.unseen) < count:
            raise NoProofError("a transaction has ended there, and its marker is missing here")

    async def _fetch(self, stream: FetchStream, offset: int, max_bytes: int) -> Received:
        copy = self._copy
        stream.want(copy.source_partition, Wanted(copy.mirror.source_topic_id, copy.source_epoch, offset, max_bytes))
        found = (await stream.fetch(max_wait_ms=WAIT_MS, max_bytes=FETCH_BYTES)).get(copy.source_partition)
        stream.forget(copy.source_partition)  # a session would leave an empty answer out
        if found is None or (stream.is_throttled and not len(found.records)):
            raise ApiError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, "the source has not answered in full")
        if found.error_code or found.high_watermark != self._end:
            raise ApiError(found.error_code or ErrorCode.OFFSET_NOT_AVAILABLE, "the source has changed")
        runner.progressed()
        return found

    async def _offset_at(self, timestamp: int, *, read_committed: bool = False) -> int:
        """The source's first offset with this timestamp or a later one, or -1."""
        name = self._copy.source_partition
        offsets = await self._source.offsets(self._cluster, [name], timestamp, read_committed=read_committed)
        found = offsets[name]
        if isinstance(found, ApiError):
            raise found
        return found

    async def _is_tiered(self) -> bool:
        topic = self._copy.topic
        try:
            configs = (await self._source.configs(ResourceType.TOPIC, [topic]))[topic]
        except ApiError as error:
            configs = error
        if not isinstance(configs, ApiError):
            return any(each in configs and configs[each].value == "true" for each in TIER_CONFIGS)
        if configs.code.retriable:
            raise configs
        return False  # a source need not offer its configs

    async def _last_batch(self) -> BatchHeader | None:
        partition = self._copy.partition
        ends = await log_ends([partition])
        end = ends.get(partition)
        if end is None:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return read_header(end.header) if end.header else None
