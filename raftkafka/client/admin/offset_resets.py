"""Targets for an offset reset, as in `kafka-consumer-groups --reset-offsets`. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from raftkafka.client.types import TopicPartition
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen


@frozen
class ToEarliest:
    """The log start."""


@frozen
class ToLatest:
    """The log end."""


@frozen
class ToCurrent:
    """The committed offset, or the log end if there is none."""


@frozen
class ToOffset:
    offset: int


@frozen
class ToTimestamp:
    """The first record at or after this time (milliseconds since the epoch, UTC), or the log end if there is none."""

    timestamp_ms: int


@frozen
class ShiftBy:
    """The committed offset plus a number of records, which may be negative."""

    count: int


@frozen
class ToOffsets:
    """An explicit offset per partition, for example from a file."""

    offsets: Mapping[TopicPartition, int]


OffsetReset = ToEarliest | ToLatest | ToCurrent | ToOffset | ToTimestamp | ShiftBy | ToOffsets


@frozen
class Bounds:
    """A log's offset range; `latest` is exclusive. `at_time` is -1 if all records are older than the requested time."""

    earliest: int
    latest: int
    at_time: int = -1


def timestamps_of(reset: OffsetReset) -> tuple[int, ...]:
    """The ListOffsets timestamps that this reset needs: earliest, latest, and possibly a time."""
    return (EARLIEST, LATEST, reset.timestamp_ms) if isinstance(reset, ToTimestamp) else (EARLIEST, LATEST)


def target(reset: OffsetReset, partition: TopicPartition, bounds: Bounds, committed: int | None) -> int:
    """Return the new offset, clamped to the log's range as Kafka's tool does.

    Raises:
        ApiError: there is no offset to shift from, or the file does not list the partition.
    """
    match reset:
        case ToEarliest():
            return bounds.earliest
        case ToLatest():
            return bounds.latest
        case ToCurrent():
            wanted = bounds.latest if committed is None else committed
        case ToOffset(offset=offset):
            wanted = offset
        case ToTimestamp():
            wanted = bounds.latest if bounds.at_time < 0 else bounds.at_time
        case ShiftBy(count=count):
            if committed is None:
                raise ApiError(ErrorCode.INVALID_REQUEST, f"nothing is committed in {partition} to shift from")
            wanted = committed + count
        case ToOffsets(offsets=offsets):
            if partition not in offsets:
                raise ApiError(ErrorCode.INVALID_REQUEST, f"no offset is given for {partition}")
            wanted = offsets[partition]
    return min(max(wanted, bounds.earliest), bounds.latest)
