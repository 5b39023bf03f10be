"""Constraints that field types do not express: ranges of integers, and lengths of byte strings.

A field is annotated with its type if the range of the type fits (`RANGES`, an `int` is a COUNT), else with one
of the types below. A string in the annotation explains the values in docs/reference/protocol-apis.md: `Annotated[Int8, "0 preferred or
1 unclean"]`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Final, NamedTuple

from raftkafka.model import ids


class Range(NamedTuple):
    """An integer from `low` to `high`, and its name in docs/reference/protocol-apis.md."""

    name: str
    low: int
    high: int


class Length(NamedTuple):
    """A byte string of a fixed length."""

    name: str
    size: int


INT32_MAX: Final = (1 << 31) - 1
INT64_MAX: Final = (1 << 63) - 1

COUNT: Final = Range("count", 0, INT32_MAX)
ID: Final = Range("id", -1, INT32_MAX)
OFFSET: Final = Range("offset", -1, INT64_MAX)
INT32: Final = Range("int32", -(1 << 31), INT32_MAX)
INT64: Final = Range("int64", -(1 << 63), INT64_MAX)
UUID: Final = Length("uuid", 16)

KAFKA_ONLY: Final = "only Kafka's protocol has this field"
"""Marks a field that the native protocol omits. Such a field needs a default."""

LAST_IF_ANY: Final = "the native protocol has this field behind the others, unless it is None"
"""Marks a field that a handwritten codec encodes."""

LAST_UNLESS_DEFAULT: Final = "the native protocol omits this field at the end of the array while it has its default"
"""Marks a field that was added to a released message. Older peers refuse it, so only a newer one may be sent a value."""

RAISED_TO_NONE: Final = "the native protocol sends -1 for every negative value"
"""Marks an offset or epoch in a response that a Kafka client may have set to any number."""

Int8 = Annotated[int, Range("int8", -128, 127)]
Int16 = Annotated[int, Range("int16", -(1 << 15), (1 << 15) - 1)]
Int32 = Annotated[int, INT32]
Int64 = Annotated[int, INT64]
Port = Annotated[int, Range("port", 0, 65_535)]
OrNone = Annotated[int, ID]
"""-1 stands for none."""
Size = Annotated[int, OFFSET]
"""A size that may exceed 2 GiB; -1 means unknown."""
SessionId = Annotated[int, Range("session id", 1, INT64_MAX)]
"""The session id of a ZooKeeper client."""
Uuid = Annotated[bytes, UUID]
BrokerId = Annotated[ids.NodeId, COUNT]
"""A node that exists: never "none"."""
AnyTime = Annotated[ids.TimestampMs, INT64]
"""A timestamp, or one of the negative values that ListOffsets defines."""
AnyOffset = Annotated[ids.Offset, INT64]
"""A committed offset, which may have any negative value."""
AnyNode = Annotated[ids.NodeId, INT32]
AnyPartition = Annotated[ids.PartitionIndex, INT32]
"""A partition number typed by a user. The range is wide so that a wrong number gets an error code instead of closing
the connection.
"""

RANGES: Final[Mapping[Any, Range | Length]] = {
    int: COUNT,
    ids.PartitionIndex: COUNT,
    ids.NodeId: ID,
    ids.LeaderEpoch: ID,
    ids.PartitionEpoch: ID,
    ids.GenerationId: ID,
    ids.BrokerEpoch: OFFSET,
    ids.Offset: OFFSET,
    ids.ProducerId: OFFSET,
    ids.RaftIndex: OFFSET,
    ids.TimestampMs: OFFSET,
    ids.Term: Range("term", 0, INT64_MAX),
    ids.TopicId: UUID,
    ids.DirectoryId: UUID,
}
