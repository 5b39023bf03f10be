"""ListOffsets and OffsetForLeaderEpoch: offset lookups in the logs that this broker leads."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import NO_TARGETS, ReplicaTable
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import offsets as api
from raftkafka.model.api.fetch import READ_COMMITTED
from raftkafka.model.constructors import constructor_of
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_NODE,
    NO_OFFSET,
    NO_TIMESTAMP,
    LeaderEpoch,
    Offset,
    PartitionIndex,
    TopicId,
    TopicIdPartition,
)
from raftkafka.model.slices import pause, sliced, sliced_sparsely
from raftkafka.storage.log import LogChangedError
from raftkafka.storage.read.lookup import Finished, Found, HeavySearchError, only_light
from raftkafka.storage.replica import append_rules
from raftkafka.storage.replica.append_state import AppendState

SEARCHES_AT_ONCE: Final = 32
"""In the object store, for one request."""
DOWNLOAD_S: Final = 0.25
"""The wait for leader epochs that only the store has. librdkafka repeats a refused request at once."""
_TIMED_OUT: Final = ErrorCode.REQUEST_TIMED_OUT
_PLACES: Final = frozenset({api.EARLIEST, api.EARLIEST_LOCAL, api.LATEST_TIERED, api.EARLIEST_NOT_TIERED})
_row: Final = constructor_of(api.ListOffsetsPartitionResponse)


class _Visible(NamedTuple):
    """What a client may find by time. `is_final` is false while an earlier leader may have served records above `end`."""

    end: Offset
    is_final: bool
    otherwise: Found | None = None

    def of(self, found: Found | None) -> Found | None:
        """Raises ApiError (OFFSET_NOT_AVAILABLE) if the answer is not known yet."""
        found = found or self.otherwise
        if found is not None and found[1] < self.end:
            return found
        if not self.is_final:
            raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE)
        return None


class _RemoteSearchError(Exception):
    """The answer may lie in the object store. `local` is what the log has, and `end` where the search there ends."""

    def __init__(self, partition: Partition, local: Found | None, end: Offset, visible: _Visible) -> None:
        self.partition, self.local, self.end = partition, local, min(end, partition.log.log_start_offset)
        self.visible = visible


class OffsetsHandler:
    def __init__(self, *, replicas: ReplicaTable, store: MetadataStore) -> None:
        self._replicas = replicas
        self._store = store
        self._decompressing = asyncio.Lock()
        """One batch at a time, because each may take 64 MiB."""

    def list_offsets(
        self, context: RequestContext, request: api.ListOffsets
    ) -> api.ListOffsetsResponse | Awaitable[api.ListOffsetsResponse]:
        replica = request.replica_id != NO_NODE and request.replica_id == context.node_id
        find = partial(self._list_one, replica, request.isolation_level == READ_COMMITTED, context.is_native)
        rows: list[api.ListOffsetsPartitionResponse] = []
        try:
            with only_light({}):
                for wanted in sliced_sparsely(request.partitions):
                    rows.append(find(wanted))  # noqa: PERF401 - the rows before an exception are needed
        except HeavySearchError, _RemoteSearchError:
            return self._list_rest(request, find, rows)
        return api.ListOffsetsResponse(partitions=tuple(rows))

    async def _list_rest(
        self,
        request: api.ListOffsets,
        find: Callable[[api.ListOffsetsPartition], api.ListOffsetsPartitionResponse],
        rows: list[api.ListOffsetsPartitionResponse],
    ) -> api.ListOffsetsResponse:
        """Go on after `rows`, and decompress large batches in a thread. The searches in the object store run side by side."""
        finished: Finished = {}
        remote: dict[int, _RemoteSearchError] = {}

        def go_on() -> None:
            with only_light(finished):
                for at in sliced(range(len(rows), len(request.partitions))):
                    try:
                        rows.append(find(request.partitions[at]))
                    except _RemoteSearchError as search:
                        remote[at] = search.with_traceback(None)
                        rows.append(_found(request.partitions[at], search.local))
                    finished.clear()

        while len(rows) < len(request.partitions):
            async with self._decompressing:
                try:
                    await in_slices(go_on)
                except HeavySearchError as heavy:
                    finished.update(await asyncio.get_running_loop().run_in_executor(None, heavy.finish))
        waiting = iter(remote.items())

        async def search_on() -> None:
            is_late = False  # after one timeout, the other rows must not add theirs
            for at, search in waiting:
                wanted = request.partitions[at]
                row = _refusal(wanted, _TIMED_OUT) if is_late else await _search_remote(wanted, search)
                if row is None:
                    (row,) = (await self._list_rest(replace(request, partitions=(wanted,)), find, [])).partitions
                rows[at] = row
                is_late = rows[at].error_code is _TIMED_OUT
                await sleep(0)

        await asyncio.gather(*[search_on() for _ in range(min(len(remote), SEARCHES_AT_ONCE))])
        return api.ListOffsetsResponse(partitions=tuple(rows))

    def _list_one(
        self, replica: bool, committed: bool, is_native: bool, wanted: api.ListOffsetsPartition
    ) -> api.ListOffsetsPartitionResponse:
        if wanted.timestamp >= 0 or wanted.timestamp == api.MAX_TIMESTAMP:
            pause()  # only a search reads the disk, so the other rows share their yield points
        while (target := self._replicas.targets.get(wanted.topic_id, NO_TARGETS).get(wanted.partition)) is not None:
            state, partition = target
            try:
                return _find(state, partition, wanted, replica, committed, is_native)
            except LogChangedError:
                continue
            except ApiError as error:
                return _refusal(wanted, error.code)
            except (CorruptionError, StorageError) as error:
                partition.take_offline(error)
                return _refusal(wanted, ErrorCode.KAFKA_STORAGE_ERROR)
        return _refusal(wanted, self._why_absent(wanted.topic_id, wanted.partition))

    def offset_for_leader_epoch(
        self, context: RequestContext, request: api.OffsetForLeaderEpoch
    ) -> api.OffsetForLeaderEpochResponse | Awaitable[api.OffsetForLeaderEpochResponse]:
        downloading: set[Partition] = set()

        def answer() -> api.OffsetForLeaderEpochResponse:
            rows = [self._epoch_end(context, wanted, downloading) for wanted in sliced(request.partitions)]
            return api.OffsetForLeaderEpochResponse(partitions=tuple(rows))

        async def answer_later() -> api.OffsetForLeaderEpochResponse:
            await sleep(DOWNLOAD_S)
            return await in_slices(answer)

        response = answer()
        return answer_later() if downloading else response

    def _epoch_end(
        self, context: RequestContext, wanted: api.OffsetForLeaderEpochPartition, downloading: set[Partition]
    ) -> api.OffsetForLeaderEpochPartitionResponse:
        try:
            partition = self._leading(wanted.topic_id, wanted.partition, wanted.current_leader_epoch)
        except ApiError as error:
            return api.OffsetForLeaderEpochPartitionResponse(
                topic_id=wanted.topic_id, partition=wanted.partition, error_code=error.code
            )
        if context.kafka_version >= 0 and wanted.leader_epoch > partition.leader_epoch:
            return self._foreign_epoch_end(wanted, partition)
        log = partition.log
        epoch, end_offset = log.epochs.end_offset_for(wanted.leader_epoch, log.log_end_offset)
        is_older = 0 <= wanted.leader_epoch < log.epochs.span_at(log.log_start_offset)[0]
        if is_older and partition.remote is not None:
            if (older := partition.remote.epochs(partition)) is not None:
                epoch, end_offset = older.end_offset_for(wanted.leader_epoch, partition.head.end)
                end_offset = end_offset if end_offset < 0 else max(end_offset, partition.earliest_offset)
            elif wanted.leader_epoch < partition.head.last_epoch and partition.is_remote(end_offset - 1):
                downloading.add(partition)  # the local start would hide a truncation
                return api.OffsetForLeaderEpochPartitionResponse(
                    topic_id=wanted.topic_id, partition=wanted.partition, error_code=ErrorCode.KAFKA_STORAGE_ERROR
                )
        return api.OffsetForLeaderEpochPartitionResponse(
            topic_id=wanted.topic_id, partition=wanted.partition, leader_epoch=epoch, end_offset=end_offset
        )

    def _foreign_epoch_end(
        self, wanted: api.OffsetForLeaderEpochPartition, partition: Partition
    ) -> api.OffsetForLeaderEpochPartitionResponse:
        """The answer to a Kafka client about an epoch that this partition has not reached.

        If a restore or a link has filled the topic, the epoch is one of the original, whose offsets end with the copy. The
        client then goes on. Without an end it would reset its position, and with `latest` skip records.
        """
        unknown = api.OffsetForLeaderEpochPartitionResponse(topic_id=wanted.topic_id, partition=wanted.partition)
        topic = self._store.image.topics.get(wanted.topic_id)
        ends = () if topic is None or topic.mirror is None else topic.mirror.end_offsets
        if wanted.partition >= len(ends):
            return unknown
        return replace(unknown, leader_epoch=partition.leader_epoch, end_offset=ends[wanted.partition])

    def _leading(self, topic_id: TopicId, index: PartitionIndex, epoch: LeaderEpoch) -> Partition:
        partition = self._replicas.find((topic_id, index))
        if partition is None:
            raise ApiError(self._why_absent(topic_id, index))
        partition.check_leader(epoch)
        return partition

    def _why_absent(self, topic_id: TopicId, index: PartitionIndex) -> ErrorCode:
        is_known = self._store.image.partition(TopicIdPartition(topic_id, index)) is not None
        return ErrorCode.NOT_LEADER_OR_FOLLOWER if is_known else ErrorCode.UNKNOWN_TOPIC_ID


def _find(  # noqa: PLR0917 - keywords would slow each row
    state: AppendState,
    partition: Partition,
    wanted: api.ListOffsetsPartition,
    replica: bool,
    committed: bool,
    is_native: bool,
) -> api.ListOffsetsPartitionResponse:
    """Monitors ask for the ends of all partitions. These rows read only `state`, and so few lines of the processor's cache."""
    append_rules.check_leader(state, wanted.current_leader_epoch)
    if wanted.timestamp in _PLACES:
        return _found(wanted, (NO_TIMESTAMP, *_place(partition, wanted.timestamp)))
    is_final = replica or state.leader.hw_serves_consumers()
    if not is_final and (wanted.timestamp == api.LATEST or state.leader.is_hidden):
        raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE)
    end = state.log_end_offset if replica else partition.last_stable_offset if committed else state.high_watermark
    if wanted.timestamp != api.LATEST:
        # An earlier leader may have served any record of the log.
        searched, visible = end if is_final else partition.log.log_end_offset, _Visible(end, is_final)
        if wanted.timestamp == api.MAX_TIMESTAMP and not is_native:
            # Kafka also considers open transactions, and names the first record if none has a timestamp.
            searched = max(searched, state.high_watermark)
            visible = visible._replace(otherwise=(NO_TIMESTAMP, *_place(partition, api.EARLIEST)))
        return _found(wanted, _search(partition, wanted, searched, visible))
    return _row(topic_id=wanted.topic_id, partition=wanted.partition, offset=end, leader_epoch=state.leader_epoch)


def _search(partition: Partition, wanted: api.ListOffsetsPartition, end: Offset, visible: _Visible) -> Found | None:
    """Find a record below `end` by its time. May pause."""
    log = partition.log
    if wanted.timestamp == api.MAX_TIMESTAMP:
        found = log.reads.max_timestamp_offset(end)
    elif wanted.timestamp >= 0:
        found = log.reads.offset_for_timestamp(wanted.timestamp, end=end)
    else:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"timestamp {wanted.timestamp} has no meaning")
    partition.check_leader(wanted.current_leader_epoch)  # the search may have paused
    if found is not None and found[1] < log.log_start_offset:
        raise LogChangedError
    if partition.is_remote(partition.head.start) and partition.head.max_timestamp >= wanted.timestamp:
        raise _RemoteSearchError(partition, found, end, visible)
    return visible.of(found)


def _place(partition: Partition, which: int) -> tuple[Offset, LeaderEpoch]:
    """The offset and the epoch of one of `_PLACES`. None of them needs the object store."""
    head, log, offset = partition.head, partition.log, partition.earliest_offset
    if which in (api.LATEST_TIERED, api.EARLIEST_NOT_TIERED) and not log.config.is_tiered:
        return NO_OFFSET, NO_EPOCH
    if which == api.LATEST_TIERED:
        return (Offset(head.end - 1), head.last_epoch) if offset < head.end else (NO_OFFSET, NO_EPOCH)
    if which == api.EARLIEST_LOCAL:
        offset = log.log_start_offset
    elif which == api.EARLIEST_NOT_TIERED and (offset := max(offset, head.end)) >= log.log_end_offset:
        return NO_OFFSET, NO_EPOCH
    return offset, head.start_epoch if partition.is_remote(offset) else log.epochs.epoch_at(offset)


def _found(wanted: api.ListOffsetsPartition, found: Found | None) -> api.ListOffsetsPartitionResponse:
    timestamp, offset, epoch = found or (NO_TIMESTAMP, NO_OFFSET, NO_EPOCH)
    return _row(
        topic_id=wanted.topic_id, partition=wanted.partition, timestamp=timestamp, offset=offset, leader_epoch=epoch
    )


def _refusal(wanted: api.ListOffsetsPartition, code: ErrorCode) -> api.ListOffsetsPartitionResponse:
    return _row(topic_id=wanted.topic_id, partition=wanted.partition, error_code=code)


async def _search_remote(
    wanted: api.ListOffsetsPartition, search: _RemoteSearchError
) -> api.ListOffsetsPartitionResponse | None:
    """None if the record that was found has been deleted meanwhile."""
    partition, local = search.partition, search.local
    floor_ms = local[0] if local is not None and wanted.timestamp == api.MAX_TIMESTAMP else -1
    try:
        found = await partition.remote_tier().find(partition, wanted.timestamp, end=search.end, floor_ms=floor_ms)
        partition.check_leader(wanted.current_leader_epoch)
        if (found := found or local) is not None and found[1] < partition.earliest_offset:
            return None
        return _found(wanted, search.visible.of(found))
    except ApiError as error:
        return _refusal(wanted, error.code)


def routes(services: Services) -> Routes:
    handler = OffsetsHandler(replicas=services.replicas, store=services.store)
    return {api.ListOffsets: handler.list_offsets, api.OffsetForLeaderEpoch: handler.offset_for_leader_epoch}
