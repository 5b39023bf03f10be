"""The parts of Fetch that differ between its versions: the rows of a request, and the entries of a response. Layer 2."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from struct import Struct
from typing import Any, Final, Protocol

from raftkafka.wire.kafka.endpoints import encoded_count

LOW: Final = 4
HIGH: Final = 18
START_FROM: Final = 5
SESSIONS_FROM: Final = 7
EPOCH_FROM: Final = 9
RACK_FROM: Final = 11
FLEXIBLE: Final = 12
BY_ID: Final = 13
WITHOUT_REPLICA_FROM: Final = 15

Row = tuple[Any, Any, Any, Any, int]
"""A partition's index, the leader epoch, the fetch offset, the log start offset, and the limit in bytes."""

_ROW_4: Final = Struct(">iqi")
_ROW_5: Final = Struct(">iqqi")
_ROW_9: Final = Struct(">iiqqi")
_ROW_12: Final = Struct(">iiq4xqix")  # skips the last fetched epoch, which only Kafka's followers need
_TOLD_4: Final = Struct(">i2xqq").pack
_TOLD_5: Final = Struct(">i2xqqq").pack
_ABORTED: Final = Struct(">qq").pack
_MINUS_ONE: Final = b"\xff" * 4


class Transaction(Protocol):
    @property
    def producer_id(self) -> int: ...

    @property
    def first_offset(self) -> int: ...


class Form:
    """One version of Fetch. The attributes are read-only."""

    __slots__ = (
        "_no_replica", "has_topic_ids", "is_flexible", "no_tags", "row_bytes", "rows_in", "told", "version",
        "without_aborted", "without_records",
    )  # fmt: skip

    def __init__(self, version: int) -> None:
        self.version = version
        self.is_flexible = version >= FLEXIBLE
        self.has_topic_ids = version >= BY_ID
        self.no_tags = b"\0" if self.is_flexible else b""
        row = (
            _ROW_12
            if self.is_flexible
            else _ROW_9
            if version >= EPOCH_FROM
            else _ROW_5
            if version >= START_FROM
            else _ROW_4
        )
        self.row_bytes = row.size
        """In a flexible version, the last byte stands for the tagged fields."""
        self.rows_in: Callable[[Any], Iterator[Row]] = {_ROW_4: _rows_4, _ROW_5: _rows_5}.get(row, row.iter_unpack)
        self.told: Callable[..., bytes] = _TOLD_5 if version >= START_FROM else _told_4
        """Encodes the index, no error, the high watermark, the last stable offset and the log start offset."""
        self._no_replica = _MINUS_ONE if version >= RACK_FROM else b""
        self.without_aborted = [self.aborted(each, ()) + self._no_replica for each in (False, True)]
        """What follows `told` up to the size of the records, by whether the consumer reads committed records."""
        self.without_records = [
            each + encoded_count(0, self.is_flexible) + self.no_tags for each in self.without_aborted
        ]

    def aborted(self, is_committed: bool, transactions: Sequence[Transaction]) -> bytes:
        """The array is null for a consumer that does not ask for it."""
        if not is_committed:
            return b"\0" if self.is_flexible else _MINUS_ONE
        rows = [_ABORTED(each.producer_id, each.first_offset) + self.no_tags for each in transactions]
        return encoded_count(len(rows), self.is_flexible) + b"".join(rows)

    def entry(
        self, is_committed: bool, index: int, offsets: Iterable[int], records: bytes, aborted: Sequence[Transaction]
    ) -> bytes:
        """A whole entry without an error. `offsets` are those of `told`."""
        usual = self.aborted(True, aborted) + self._no_replica if aborted else self.without_aborted[is_committed]
        size = encoded_count(len(records), self.is_flexible)
        return b"".join([self.told(index, *offsets), usual, size, records, self.no_tags])


@cache
def form_of(version: int) -> Form:
    return Form(version)


def _rows_4(block: Any) -> Iterator[Row]:
    return ((index, -1, offset, -1, limit) for index, offset, limit in _ROW_4.iter_unpack(block))


def _rows_5(block: Any) -> Iterator[Row]:
    return ((index, -1, offset, start, limit) for index, offset, start, limit in _ROW_5.iter_unpack(block))


def _told_4(index: int, high_watermark: int, last_stable_offset: int, _: int) -> bytes:
    return _TOLD_4(index, high_watermark, last_stable_offset)
