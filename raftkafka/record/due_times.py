"""Finds the due times in the records of a schedule, without decoding them.

Pure. As in Kafka's `lastHeader`, the last header of the name counts.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.schedules import DUE_DIGITS, DUE_HEADER
from raftkafka.record.header import Buffer
from raftkafka.record.searching import HeaderNumbers

_NAME: Final = DUE_HEADER.encode()
_SHOWN_BYTES: Final = 30
_UNITS: Final = {10: "seconds", 16: "microseconds", 19: "nanoseconds"}
"""By the number of digits that the present has in them."""
_NO_ROOM: Final = memoryview(bytearray()).cast("q")


class DueTimes(NamedTuple):
    """The records of a section, up to the first one without a valid due time."""

    times_ms: Sequence[int]
    spans: Sequence[int]
    """Two positions for each record: where its key begins, and where its headers end."""

    def body(self, section: Buffer, index: int) -> bytes:
        """The encoded key, value and headers of a record."""
        return bytes(section[self.spans[2 * index] : self.spans[2 * index + 1]])


def due_times(section: Buffer) -> DueTimes:
    search = HeaderNumbers(section, _NAME, DUE_DIGITS)
    count = search.read(_NO_ROOM, _NO_ROOM)
    columns = memoryview(bytearray(3 * 8 * count)).cast("q")
    times_ms, spans = columns[:count], columns[count:]
    search.read(times_ms, spans)
    return DueTimes(times_ms, spans)


def check_due_times(section: Buffer, count: int) -> None:
    """Raises ApiError (INVALID_RECORD) unless each of the `count` records has a valid due time (D6)."""
    search = HeaderNumbers(section, _NAME, DUE_DIGITS)
    valid = search.read(_NO_ROOM, _NO_ROOM)
    if valid < count:
        text = None if search.text_at < 0 else bytes(section[search.text_at : search.text_end])
        raise ApiError(
            ErrorCode.INVALID_RECORD,
            f"each record of a schedule needs the header {DUE_HEADER}, with the milliseconds since 1970 as a text of "
            f"{DUE_DIGITS} digits; record {valid} of the batch, counted from 0, {_flaw(text)}",
        )


def _flaw(text: bytes | None) -> str:
    """What is wrong with this value of the header."""
    if text is None:
        return "has no such header"
    if not text:
        return "has an empty value"
    shown = repr(text[:_SHOWN_BYTES])[1:] + ("..." if len(text) > _SHOWN_BYTES else "")
    if not text.isdigit():
        return f"has the value {shown}, which is not a text of digits"
    if len(text) == DUE_DIGITS:
        return f"has the value {shown}, which begins with 0"
    unit = _UNITS.get(len(text))
    return f"has the value {shown}, with {len(text)} digits" + (f", like a time in {unit}" if unit else "")
