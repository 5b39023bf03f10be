"""Remembers where the next records of a schedule lie, so that each can be read without the rest of its batch.

Invariant (I15): a place has the checksum that its record had in a verified batch. A record takes 17 bytes.

A large batch is read once for each hour in which some of its records are due, and again by a new leader. The first
records of a backlog with random times wait for these reads.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.coordinators.rules.schedules.waiting import Entry
from raftkafka.coordinators.schedules.scratch import Extent, Scratch
from raftkafka.model.slices import sliced
from raftkafka.record.due_times import due_times
from raftkafka.record.header import HEADER_BYTES, BatchHeader

SWEPT_AT_ONCE: Final = 64
_NOTED_AT_ONCE: Final = 256


class Place(NamedTuple):
    """Where the key, value and headers of a record are: in its run's extent if it has a codec, and else in its segment."""

    offset: int
    run: Run
    codec: int
    position: int
    size: int
    crc: int


class Run:
    """The places of those records of consecutive batches that are due from `first_ms` to `last_ms`.

    The batches begin with the offset `start`, at `position` of their segment.
    """

    __slots__ = ("_codecs", "_deltas", "_first_ms", "_last_ms", "_rows", "end", "extent", "last", "position", "start")

    def __init__(self, start: int, position: int, *, first_ms: int, last_ms: int) -> None:
        self.start = self.end = start
        self.position = position
        self.last: Entry = (0, 0)
        """The record that is delivered last."""
        self.extent: Extent | None = None
        """It has the records of the compressed batches, if the disk had room."""
        self._first_ms, self._last_ms = first_ms, last_ms
        self._deltas = array("I")
        self._rows = array("I")
        """The position, the size and the checksum of each record."""
        self._codecs = bytearray()

    def add(self, position: int, header: BatchHeader, section: memoryview, unpacked: bytearray) -> None:
        """Note the next batch, which is at `position` of the run. Its compressed records go to `unpacked`. May pause."""
        self.end = header.next_offset
        if header.is_control:
            return
        (times_ms, spans), codec = due_times(section), header.compression
        first_ms, last_ms, delta = self._first_ms, self._last_ms, header.base_offset - self.start
        for first in sliced(range(0, len(times_ms), _NOTED_AT_ONCE)):
            part = times_ms[first : first + _NOTED_AT_ONCE]
            for index in [index for index, due_ms in enumerate(part, first) if first_ms <= due_ms <= last_ms]:
                begin = spans[2 * index]
                body = section[begin : spans[2 * index + 1]]
                self._deltas.append(delta + index)
                self._rows.extend(
                    (len(unpacked) if codec else position + HEADER_BYTES + begin, len(body), crc32c(body))
                )
                self._codecs.append(codec)
                if codec:
                    unpacked += body
                if times_ms[index] >= self.last[0]:
                    self.last = times_ms[index], header.base_offset + index

    def place_of(self, offset: int) -> Place | None:
        at = bisect_left(self._deltas, offset - self.start)
        if at == len(self._deltas) or self._deltas[at] != offset - self.start:
            return None
        codec, (position, size, crc) = self._codecs[at], self._rows[3 * at : 3 * at + 3]
        return Place(offset, self, codec, position if codec else self.position + position, size, crc)


class Places:
    """The runs of one partition. They do not overlap, and each is forgotten after its last record."""

    def __init__(self, scratch: Scratch) -> None:
        self._scratch = scratch
        self._starts: list[int] = []
        self._runs: list[Run] = []
        self._by_last: dict[Entry, Run] = {}
        self._swept = 0

    def __len__(self) -> int:
        return len(self._runs)

    def find(self, offset: int) -> Place | None:
        at = bisect_right(self._starts, offset) - 1
        return None if at < 0 else self._runs[at].place_of(offset)

    def make_room(self, offset: int) -> int | None:
        """Forget the run that spans this offset. Return where the next run starts, at which a new one must end."""
        at = bisect_right(self._starts, offset)
        following = self._starts[at] if at < len(self._starts) else None
        if at and offset < self._runs[at - 1].end:
            self._forget(self._runs[at - 1])
        return following

    def add(self, run: Run) -> None:
        at = bisect_right(self._starts, run.start)
        self._starts.insert(at, run.start)
        self._runs.insert(at, run)
        self._by_last[run.last] = run

    def note_delivered(self, entries: Iterable[Entry]) -> None:
        for entry in entries:
            if (run := self._by_last.get(entry)) is not None:
                self._forget(run)

    def sweep(self, following: Entry | None, log_start: int) -> None:
        """Look at a few runs, and forget those whose last record was cancelled, aborted or deleted.

        `following` is the next record to deliver, if there is one.
        """
        first = self._swept if self._swept < len(self._runs) else 0
        self._swept = first + SWEPT_AT_ONCE
        for run in self._runs[first : self._swept]:
            if following is None or run.last < following or run.end <= log_start:
                self._forget(run)
                self._swept -= 1

    def clear(self) -> None:
        for run in self._runs:
            self._scratch.release(run.extent)
        self._starts, self._runs, self._by_last = [], [], {}

    def _forget(self, run: Run) -> None:
        at = bisect_left(self._starts, run.start)
        del self._starts[at], self._runs[at], self._by_last[run.last]
        self._scratch.release(run.extent)
