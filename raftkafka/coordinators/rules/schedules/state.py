"""What the committed log of one partition of a schedule says.

Pure. Invariant (D1): the state changes only by applying that log, so all replicas agree on it. A note
follows the records that it names, so a log without its oldest records gives the same state for the others. Records are
applied in order, and so are notes. A note may pass records that it does not name, because that gives the same state.
"""

from __future__ import annotations

from array import array
from collections.abc import Sequence
from typing import Final

from raftkafka.coordinators.rules.schedules.notes import Cancelled, Note, Returned, Taken
from raftkafka.coordinators.rules.schedules.waiting import Entry, Waiting
from raftkafka.model.slices import sliced

ADDED_AT_ONCE: Final = 64


class Schedule:
    """A record is undecided while its transaction is open. Then it waits, is taken, and is forgotten."""

    def __init__(self, start: int) -> None:
        self.start = start
        self.position = start
        """The log from `start` up to this offset is applied. The caller moves it."""
        self.notes_end = start
        """The notes below this offset are applied. It may be above `position`."""
        self.waiting = Waiting()
        self.taken: Taken | None = None
        self._undecided: dict[int, tuple[array[int], array[int]]] = {}
        """The due times and offsets of each open transaction, by producer id."""

    def add(self, base_offset: int, times_ms: Sequence[int], *, transaction: int | None) -> None:
        """Apply a client's batch. `transaction` is its producer id if it is transactional. May pause."""
        offsets = range(base_offset, base_offset + len(times_ms))
        if transaction is None:
            self._begin_waiting(times_ms, offsets)
            return
        own_times, own_offsets = self._undecided.setdefault(transaction, (array("q"), array("q")))
        own_times.extend(times_ms)
        own_offsets.extend(offsets)

    def end_transaction(self, producer_id: int, *, commits: bool) -> None:
        """Apply a marker. May pause."""
        # The records stay undecided until all of them wait, so that `kept_from` covers them during a pause.
        if commits and producer_id in self._undecided:
            self._begin_waiting(*self._undecided[producer_id])
        self._undecided.pop(producer_id, None)

    def apply_once(self, offset: int, note: Note) -> None:
        """Apply the note at this offset, unless that has happened ahead of the records before it."""
        if offset >= self.notes_end:
            self.apply(note)
            self.notes_end = offset + 1

    def has_notes_below(self, offset: int) -> bool:
        return max(self.position, self.notes_end) >= offset

    def apply(self, note: Note) -> None:
        if isinstance(note, Cancelled):
            self.waiting.discard(*note.entry)
        elif isinstance(note, Taken):
            self.taken = note
            for entry in note.entries:
                self.waiting.discard(*entry)
        else:
            if isinstance(note, Returned):
                for entry in self.taken_entries:
                    self.waiting.add(*entry)
            self.taken = None

    def move_start(self, start: int) -> None:
        """Forget the records that are deleted from the log. May pause."""
        self.waiting.discard_below(start)
        self.start = start

    @property
    def taken_entries(self) -> list[Entry]:
        """The taken records that the log still has."""
        if self.taken is None:
            return []
        return [each for each in self.taken.entries if each[1] >= self.start]

    @property
    def kept_from(self) -> int:
        """The log must keep its records from this offset on (D4)."""
        needed = [self.position]
        needed += [offsets[0] for _, offsets in self._undecided.values()]
        needed += [offset for _, offset in self.taken_entries]
        if (lowest := self.waiting.lowest_offset()) is not None:
            needed.append(lowest)
        return min(needed)

    def _begin_waiting(self, times_ms: Sequence[int], offsets: Sequence[int]) -> None:
        add = self.waiting.add
        for at in sliced(range(0, len(offsets), ADDED_AT_ONCE)):
            end = at + ADDED_AT_ONCE
            for due_ms, offset in zip(times_ms[at:end], offsets[at:end], strict=True):
                if offset >= self.start:
                    add(due_ms, offset)
