"""The records for which a batch was refused (KIP-467), and how many of them one response names.

A client takes a record that is not named for a valid one, which it may send again. If no record is named, it blames
them all. Invariant: a list that is cut keeps its first records, and so blames no valid record. A bad one that is
left out is named when it comes again.

Responses name them from Produce version 8. A list that is cut keeps two records, because with fewer librdkafka would
blame the valid ones too.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen

NAMED_MAX: Final = 1_000_000
"""The records that one response names, in 6 bytes each. No batch of librdkafka has more."""
EXPLAINED_MAX: Final = 10_000
"""Those of them that get a message of their own. librdkafka's batches have no more by default."""
NAMED_MIN: Final = 2
"""Each batch may name this many, also in a full response. With only one, librdkafka blames all its records."""


@frozen
class BadRecords:
    """`indexes` are positions in the batch, and ascend. `count` includes the records that they leave out."""

    count: int
    indexes: Sequence[int]
    keyless: Sequence[int]
    """For each of the first records: true if it lacks a key, false if its timestamp is refused."""
    times_ms: Sequence[int]
    """The timestamps of the same records."""
    limits_ms: tuple[int, int] | None
    """The earliest and the latest valid timestamp. None if the timestamps are refused for their type."""
    topic: str = ""

    @property
    def explained(self) -> int:
        """How many of the first records can get a message."""
        return len(self.keyless)


class BadRecordsError(ApiError):
    """A batch is well-formed, but the topic does not take some of its records."""

    def __init__(self, code: ErrorCode, message: str, records: BadRecords) -> None:
        super().__init__(code, message)
        self.records = records


class Allowance:
    """What is left of the limits of one response."""

    __slots__ = ("_explained", "_named")

    def __init__(self) -> None:
        self._named, self._explained = NAMED_MAX, EXPLAINED_MAX

    def take(self, records: BadRecords) -> BadRecords:
        """The first of `records` that the response has room for."""
        indexes = records.indexes[: max(self._named, NAMED_MIN)]
        explained = min(len(indexes), records.explained, self._explained)
        self._named -= len(indexes)
        self._explained -= explained
        return replace(
            records, indexes=indexes, keyless=records.keyless[:explained], times_ms=records.times_ms[:explained]
        )
