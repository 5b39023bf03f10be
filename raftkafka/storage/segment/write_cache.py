"""The write cache: small appends stay in memory, and reach their segment in large pieces (docs/design/storage.md).

Invariants: only appends that are acknowledged after their sync are cached, and a sync of a segment first writes its
tail (I1). Cached bytes have their space reserved. If their write fails all the same, it counts as a failed sync.
"""

from collections.abc import Callable
from typing import Final

from raftkafka.model.compiled import system
from raftkafka.model.errors import StorageError, SyncFailedError
from raftkafka.ports.disk import Bytes, File, RunRead
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.read.runs import RunCheck

PIECE_BYTES: Final = 128 << 10
"""The most that one log caches."""

# Compiled, these are C numbers.
_PIECE_BYTES: Final = PIECE_BYTES
_BUFFER_MIN_BYTES: Final = 4 << 10
_APPEND_MAX_BYTES: Final = 32 << 10
"""For a larger append, the copy costs more than the system calls that it saves."""
_RESERVE_STEP_BYTES: Final = 256 << 10
_NOWHERE: Final = INT64_MAX
_NO_BUFFER: Final = bytearray()


class WriteCache:
    """The open tails of one log directory, oldest first. Their buffers take at most `limit_bytes`."""

    def __init__(self, on_use: Callable[[], None]) -> None:
        """`on_use` is called when the first tail opens."""
        self.on_use = on_use
        self.tails: dict[Tail, None] = {}
        self.limit_bytes = self.used_bytes = 0


class Tail:
    """The bytes of a segment from `start` on, in memory. The file has a leading part of them.

    A tail opens only after an append to its file, and closes before that file is synced. So the file keeps its descriptor.
    """

    def __init__(self) -> None:
        self._cache: WriteCache | None = None
        self._file: File | None = None
        self._failure: str | None = None
        self.content = self._buffer = _NO_BUFFER
        self.restart(0)

    def open(self, cache: WriteCache, file: File) -> None:
        """An append has gone to `file`, and the next ones may be cached. Call `restart` after this."""
        if self._cache is None and file.keeps_reservations:
            if not cache.tails:
                cache.on_use()
            cache.tails[self] = None
            self._cache, self._file = cache, file

    def restart(self, position: int) -> None:
        """The file has all bytes, and ends at `position`."""
        self.start = _NOWHERE if self._cache is None else position
        self._size = self._written = self._room = 0

    def add(self, source: Bytes, at: int, size: int) -> bool:
        """False if the bytes were not taken. Raises as `write_out`."""
        if self._size + size > self._room and not self._make_room(size):
            return False
        self._size += system.copy(self._buffer, self._size, source, at, size)
        return True

    def _make_room(self, size: int) -> bool:
        cache, file = self._cache, self._file
        if cache is None or file is None or self._failure is not None or size > _APPEND_MAX_BYTES:
            return False
        if self._size + size > len(self._buffer) and not self._grow(cache, self._size + size):
            if size > len(self._buffer):
                return False
            self.write_out()
            self.restart(self.start + self._size)
        if not file.preallocate(_reserved_for(self.start + len(self._buffer))):
            return False
        self._room = len(self._buffer)
        return True

    def _grow(self, cache: WriteCache, needed: int) -> bool:
        capacity = min(_PIECE_BYTES, max(_BUFFER_MIN_BYTES, 2 * needed))
        if needed > capacity or cache.used_bytes + capacity - len(self._buffer) > cache.limit_bytes:
            return False
        cache.used_bytes += capacity - len(self._buffer)
        before = self._buffer
        self.content = self._buffer = system.new_buffer(capacity)
        system.copy(self._buffer, 0, before, 0, self._size)
        return True

    def copy(self, position: int, size: int, to: memoryview, at: int) -> None:
        """`position` is at least `start`."""
        system.copy(to, at, self._buffer, self._index_of(position, size), size)

    def read_run(self, position: int, size: int, rules: bytes) -> RunRead:
        """As `Disk.read_cached_run`. `position` is at least `start`."""
        check, at = RunCheck(), self._index_of(position, size)
        check.begin_by_rules(rules)
        check.extend(self._buffer, at, size)
        return check.run(), self.content[at : at + check.size].take_bytes()

    def _index_of(self, position: int, size: int) -> int:
        if position < self.start or position - self.start + size > self._size:
            raise IndexError("the window exceeds the tail")
        return position - self.start

    def write_out(self) -> None:
        """Give the file the bytes that it lacks. They stay in memory for the readers.

        Raises:
            SyncFailedError: now or before. A second attempt might continue a part of the first.
        """
        self._room = 0  # the caller may change the file, and a failed write gives up its reservation
        if self._failure is None and self._written < self._size and self._file is not None:
            try:
                self._file.append((memoryview(self.content)[self._written : self._size],))
                self._written = self._size
            except StorageError as error:
                self._failure = f"{error}; the journal keeps the acknowledged records"
        if self._failure is not None:
            raise SyncFailedError(self._failure)

    def close(self) -> None:
        """Write the bytes, and free the memory. Raises as `write_out`, and then stays open."""
        self.write_out()
        cache = self._cache
        if cache is not None:
            cache.used_bytes -= len(self._buffer)
            del cache.tails[self]
            self._cache = self._file = None
            self.content = self._buffer = _NO_BUFFER
            self.restart(0)


def _reserved_for(end: int) -> int:
    """Round up to a power of two, and for a large log to a whole step, so that few reservations are needed."""
    step = _BUFFER_MIN_BYTES
    while step < min(end, _RESERVE_STEP_BYTES):
        step *= 2
    return (end + step - 1) // step * step
