"""Verifies a run of stored batches. This is the inner loop of every fetch. Compiled, it needs no GIL.

Invariant (I15): every batch of a run is complete, has a valid checksum and continues the preceding offsets. The
checksum does not cover offset and epoch, so both are compared with their expected values.
"""

from struct import Struct, pack
from typing import Final

from raftkafka.model.compiled import big_endian, checksum
from raftkafka.ports.disk import Bytes, Run, RunRead
from raftkafka.record import header
from raftkafka.storage.replica.epochs import EpochHistory

DAMAGED: Final = -1

# Compiled, these are C numbers.
_DAMAGED: Final = DAMAGED
_HEADER_BYTES: Final = header.HEADER_BYTES
_LENGTH_OVERHEAD: Final = header.LENGTH_OVERHEAD
_CRC_START: Final = header.CRC_START
_MAGIC: Final = header.MAGIC

_RULES: Final = Struct("=4q")
"""The arguments of `RunCheck.begin`. Pairs of a start offset and an epoch follow them."""
_RULES_BYTES: Final = _RULES.size
_NO_EPOCHS: Final = memoryview(b"").cast("q")


def rules_of(base_offset: int, end: int, gaps_below: int, epochs: EpochHistory) -> bytes:
    """The rules for a run that begins at `base_offset` and ends below the offset `end`. They are bytes, so that a
    thread can use them while the log changes.

    Compaction leaves gaps between batches. A batch may follow a gap only if it ends below `gaps_below`.
    """
    epoch, start = epochs.span_at(base_offset)
    rules = _RULES.pack(base_offset, end, gaps_below, epoch)
    while start is not None:
        epoch, following = epochs.span_at(start)
        rules += pack("=2q", start, epoch)
        start = following
    return rules


class RunCheck:
    """A run that grows as its bytes arrive. The public attributes are those of `ports.disk.Run`, and read-only.

    `begin` or `begin_by_rules` starts a run, so one object can serve many.
    """

    def __init__(self) -> None:
        self._later = _NO_EPOCHS
        self.begin(0, 0, 0, 0)

    def begin(self, base_offset: int, end: int, gaps_below: int, epoch: int) -> None:
        """Start a run whose batches all have the leader epoch `epoch`. `rules_of` describes the other arguments."""
        if base_offset < 0 or end < 0 or gaps_below < 0:
            raise ValueError("malformed rules: an offset is negative")
        self.size = 0
        self.first_offset = base_offset
        self.next_offset = base_offset
        self.following = _HEADER_BYTES
        self.empty_batches = 0
        self._end = end
        self._gaps_below = gaps_below
        self._epoch = epoch
        self._later_at = 0
        self._later_stop = 0

    def begin_by_rules(self, rules: bytes) -> None:
        """Start a run with the result of `rules_of`."""
        if type(rules) is not bytes or len(rules) < _RULES_BYTES or len(rules) % 16:
            raise ValueError("malformed rules")
        base_offset, end, gaps_below, epoch = _RULES.unpack_from(rules)
        self.begin(base_offset, end, gaps_below, epoch)
        if len(rules) > _RULES_BYTES:
            self._later = memoryview(rules)[_RULES_BYTES:].cast("q")
            self._later_stop = len(self._later)

    def extend(self, buffer: Bytes, at: int, size: int) -> int:
        """Add the sound batches at the start of `buffer[at : at + size]`, which follows the run. Returns their bytes."""
        if at < 0 or not 0 <= size <= len(buffer) - at:
            raise IndexError("the window exceeds the buffer")
        added = 0
        while size - added >= _HEADER_BYTES:
            batch = at + added
            base_offset = big_endian.int64(buffer, batch)
            batch_size = big_endian.int32(buffer, batch + 8) + _LENGTH_OVERHEAD
            epoch = big_endian.int32(buffer, batch + 12)
            crc = big_endian.uint32(buffer, batch + 17)
            last_delta = big_endian.int32(buffer, batch + 23)
            self.following = _DAMAGED
            if buffer[batch + 16] != _MAGIC or batch_size < _HEADER_BYTES or last_delta < 0:
                break
            if not self._continues(base_offset, last_delta) or epoch != self._epoch_at(base_offset):
                break
            if batch_size > size - added:
                self.following = batch_size
                break
            # The checksum comes before the end: a damaged batch may appear to extend past it.
            if checksum.crc32c(buffer, batch + _CRC_START, batch_size - _CRC_START) != crc:
                break
            if base_offset >= self._end - last_delta:
                self.following = 0
                break
            self._add(base_offset, last_delta, batch_size)
            added += batch_size
        return added

    def _continues(self, base_offset: int, last_delta: int) -> bool:
        # The delta is subtracted from the limit, because its sum with a damaged offset could exceed 64 bits.
        return base_offset == self.next_offset or self.next_offset < base_offset < self._gaps_below - last_delta

    def _epoch_at(self, offset: int) -> int:
        while self._later_at < self._later_stop and offset >= self._later[self._later_at]:
            self._epoch = self._later[self._later_at + 1]
            self._later_at += 2
        return self._epoch

    def _add(self, base_offset: int, last_delta: int, batch_size: int) -> None:
        if not self.size:
            self.first_offset = base_offset
        self.size += batch_size
        self.empty_batches += batch_size == _HEADER_BYTES
        self.next_offset = base_offset + last_delta + 1
        self.following = _HEADER_BYTES

    def run(self) -> Run:
        return self.size, self.first_offset, self.next_offset, self.following, self.empty_batches


def run_in(chunk: Bytes, rules: bytes) -> Run:
    """The longest run of valid batches at the start of `chunk`."""
    check = RunCheck()
    check.begin_by_rules(rules)
    check.extend(chunk, 0, len(chunk))
    return check.run()


def verified(chunk: Bytes, rules: bytes) -> RunRead:
    """The run at the start of `chunk`, and its bytes."""
    run = run_in(chunk, rules)
    return run, bytes(chunk[: run[0]])
