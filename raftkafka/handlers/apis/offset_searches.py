"""The rows of ListOffsets that ask for more than a partition's end: a place in its tiers, or a record by its time."""

from __future__ import annotations

from typing import Final, NamedTuple

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api import offsets as api
from raftkafka.model.constructors import constructor_of
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, NO_OFFSET, NO_TIMESTAMP, LeaderEpoch, Offset
from raftkafka.storage.log import LogChangedError
from raftkafka.storage.read.lookup import Found

PLACES: Final = frozenset({api.EARLIEST, api.EARLIEST_LOCAL, api.LATEST_TIERED, api.EARLIEST_NOT_TIERED})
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


class RemoteSearchError(Exception):
    """The answer may lie in the object store. `local` is what the log has, and `end` where the search there ends."""

    def __init__(self, partition: Partition, local: Found | None, end: Offset, visible: _Visible) -> None:
        self.partition, self.local, self.end = partition, local, min(end, partition.log.log_start_offset)
        self.visible = visible


def by_time(
    partition: Partition, wanted: api.ListOffsetsPartition, end: Offset, *, is_final: bool, is_native: bool
) -> api.ListOffsetsPartitionResponse:
    """The row of a time or of MAX_TIMESTAMP, for a client that may read below `end`. May pause."""
    # An earlier leader may have served any record of the log.
    searched, visible = end if is_final else partition.log.log_end_offset, _Visible(end, is_final)
    if wanted.timestamp == api.MAX_TIMESTAMP and not is_native:
        # Kafka also considers open transactions, and names the first record if none has a timestamp.
        searched = max(searched, partition.high_watermark)
        visible = visible._replace(otherwise=(NO_TIMESTAMP, *_place(partition, api.EARLIEST)))
    return row_of(wanted, _search(partition, wanted, searched, visible))


def by_place(partition: Partition, wanted: api.ListOffsetsPartition) -> api.ListOffsetsPartitionResponse:
    """The row of one of `PLACES`."""
    return row_of(wanted, (NO_TIMESTAMP, *_place(partition, wanted.timestamp)))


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
        raise RemoteSearchError(partition, found, end, visible)
    return visible.of(found)


def _place(partition: Partition, which: int) -> tuple[Offset, LeaderEpoch]:
    """The offset and the epoch of one of `PLACES`. None of them needs the object store."""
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


def row_of(wanted: api.ListOffsetsPartition, found: Found | None) -> api.ListOffsetsPartitionResponse:
    timestamp, offset, epoch = found or (NO_TIMESTAMP, NO_OFFSET, NO_EPOCH)
    return _row(
        topic_id=wanted.topic_id, partition=wanted.partition, timestamp=timestamp, offset=offset, leader_epoch=epoch
    )


def refusal(wanted: api.ListOffsetsPartition, code: ErrorCode) -> api.ListOffsetsPartitionResponse:
    return _row(topic_id=wanted.topic_id, partition=wanted.partition, error_code=code)


async def search_remote(
    wanted: api.ListOffsetsPartition, search: RemoteSearchError
) -> api.ListOffsetsPartitionResponse | None:
    """None if the record that was found has been deleted meanwhile."""
    partition, local = search.partition, search.local
    floor_ms = local[0] if local is not None and wanted.timestamp == api.MAX_TIMESTAMP else -1
    try:
        found = await partition.remote_tier().find(partition, wanted.timestamp, end=search.end, floor_ms=floor_ms)
        partition.check_leader(wanted.current_leader_epoch)
        if (found := found or local) is not None and found[1] < partition.earliest_offset:
            return None
        return row_of(wanted, search.visible.of(found))
    except ApiError as error:
        return refusal(wanted, error.code)
