"""Reads the runs of batches at the start of stretches, and verifies them piece by piece. Compiled, it needs no GIL.

Invariants: only verified bytes leave a read (I15), and no byte beyond a stretch is read.
"""

import errno
from collections.abc import Sequence
from typing import Final

from raftkafka.model.compiled import system
from raftkafka.ports.disk import Run
from raftkafka.record import header
from raftkafka.storage.read.runs import RunCheck

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

_PIECE_BYTES: Final = 256 << 10
"""A piece is still in the processor's cache when its checksum is computed."""
_CHAIN_MAX: Final = 32
"""Python's lists need the GIL, so the reads of one call are linked instead. This bounds the depth of their recursion."""
_HEADER_BYTES: Final = header.HEADER_BYTES
_NOT_CACHED: Final = errno.EAGAIN
_NO_BUFFER: Final = bytearray()


class StretchRead:
    """One attempt to read a stretch. The caller keeps the descriptor open.

    With a `scratch` of at least `size` bytes, the records are verified there and not kept. Each piece then overwrites the
    last, so that the buffer stays in the processor's cache.
    """

    def __init__(self, descriptor: int, position: int, size: int, rules: bytes, scratch: bytearray | None) -> None:
        self._check = RunCheck()
        self._check.begin_by_rules(rules)
        self._descriptor = descriptor
        self._position = position
        self._limit = size
        self._keeps = scratch is None
        self._records = system.new_buffer(size if scratch is None else 0)
        self._buffer = self._records if scratch is None else scratch
        self._next: StretchRead | None = None
        self.error = 0
        """The errno of a failed read. EAGAIN means that it needs the device."""

    def read(self, may_wait: bool) -> None:
        """Without `may_wait`, only the page cache is read. Even then the GIL is released, for the disk's watchdog."""
        with cython.nogil:
            self._read_chain(may_wait)

    def _read_chain(self, may_wait: bool) -> int:
        self.error = self._read(may_wait)
        return 0 if self._next is None else self._next._read_chain(may_wait)

    def _read(self, may_wait: bool) -> int:
        """Returns 0 or an errno."""
        filled = 0  # the bytes of the stretch that have been read
        while self._can_grow():
            verified = self._check.size
            start = verified if self._keeps else 0  # where the buffer has the bytes that follow the run
            count = self._fill(start + filled - verified, filled, may_wait)
            if count < 0:
                return -count
            if count == 0:
                # The file ends early. Some kernels say so instead of EAGAIN, so only a read that may wait is believed.
                return 0 if may_wait else _NOT_CACHED
            filled += count
            added = self._check.extend(self._buffer, start, filled - verified)
            if added and not self._keeps and self._can_grow():
                system.copy(self._buffer, 0, self._buffer, added, filled - verified - added)
        return 0

    def _can_grow(self) -> bool:
        return 0 < self._check.following <= self._limit - self._check.size

    def _fill(self, at: int, filled: int, may_wait: bool) -> int:
        stop = filled + _PIECE_BYTES
        if self._check.following > _PIECE_BYTES:
            # A read that completes a large batch ends with the next header, because that batch may not fit.
            stop = self._check.size + self._check.following + _HEADER_BYTES
        size = min(stop, self._limit) - filled
        if may_wait:
            return system.read_into(self._descriptor, self._buffer, at, size, self._position + filled)
        return system.read_cached(self._descriptor, self._buffer, at, size, self._position + filled)

    def take(self) -> tuple[Run, bytes] | None:
        """The run and its records, which are empty if they were not kept. Call it once.

        None after an error, or if a run that was not kept has an empty batch: a consumer may not get that one.
        """
        if self.error or (self._check.empty_batches and not self._keeps):
            return None
        self._buffer = _NO_BUFFER  # a buffer that has a view cannot shrink
        records = self._records
        del records[self._check.size :]
        return self._check.run(), records.take_bytes()


def read_all(reads: Sequence[StretchRead], may_wait: bool) -> None:
    """As `StretchRead.read`. Many reads share one release of the GIL."""
    for start in range(0, len(reads), _CHAIN_MAX):
        first: StretchRead | None = None
        for read in reversed(reads[start : start + _CHAIN_MAX]):
            read._next = first
            first = read
        assert first is not None
        first.read(may_wait)
