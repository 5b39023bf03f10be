"""Writes the responses that are encoded by hand. It is the counterpart of `cursor.py`."""

from typing import Any, Final

from raftkafka.model.compiled import big_endian, objects

_FIRST_BYTES: Final = 4 << 10
_KEPT_MAX_BYTES: Final = 64 << 10


class Output:
    """A buffer for one frame at a time. `begin` reuses it, so code that may pause needs one of its own."""

    def __init__(self) -> None:
        self.flexible = False
        self.size = 0
        self._inserts: list[tuple[int, Any]] = []
        """The records of the frame, each with its position in the buffer."""
        self._allocate(_FIRST_BYTES)

    def begin(self, correlation_id: int, flexible: bool) -> None:
        """Write the header of a response."""
        if len(self.buffer) > _KEPT_MAX_BYTES:
            self._allocate(_FIRST_BYTES)
        self.flexible, self.size = flexible, 4
        if self._inserts:
            self._inserts = []
        self.number(4, correlation_id)
        self.no_tags()

    def done(self, more_bytes: int) -> bytes:
        """The frame. Its size includes `more_bytes`, which the caller sends from elsewhere."""
        big_endian.put(self.buffer, 0, 4, self.size - 4 + more_bytes)
        return objects.bytes_at(self._view, 0, self.size)

    def parts(self) -> list[Any]:
        """The frame, if it may have records."""
        inserts, self._inserts = self._inserts, []
        size = self.size - 4
        for _, records in inserts:
            size += len(records)
        big_endian.put(self.buffer, 0, 4, size)
        parts: list[Any] = []
        start = 0
        for at, records in inserts:
            parts.append(objects.bytes_at(self._view, start, at - start))
            parts.append(records)
            start = at
        if start < self.size:
            parts.append(objects.bytes_at(self._view, start, self.size - start))
        return parts

    def records(self, records: Any) -> None:
        """Bytes or a region, with their length. They are not copied."""
        size = len(records)
        self.count(size)
        if size:
            self._inserts.append((self.size, records))

    def number(self, size: int, value: int) -> None:
        """A big-endian integer of so many bytes."""
        at = self.reserve(size)
        big_endian.put(self.buffer, at, size, value)

    def count(self, count: int) -> None:
        """The length of an array or of records. -1 means null."""
        if self.flexible:
            self._varint(count + 1)
        else:
            self.number(4, count)

    def string(self, text: str | None) -> None:
        content = b"" if text is None else text.encode()
        size = -1 if text is None else len(content)
        if self.flexible:
            self._varint(size + 1)
        else:
            self.number(2, size)
        if content:
            self.raw(content)

    def no_tags(self) -> None:
        if self.flexible:
            self._byte(0)

    def raw(self, content: bytes) -> None:
        at = self.reserve(len(content))
        objects.put_bytes(self.buffer, at, content)

    def _varint(self, value: int) -> None:
        while value >= 0x80:
            self._byte(value | 0x80)
            value >>= 7
        self._byte(value)

    def _byte(self, value: int) -> None:
        at = self.reserve(1)
        big_endian.put(self.buffer, at, 1, value)

    def reserve(self, size: int) -> int:
        """Returns the position of so many new bytes in `buffer`, which this call may replace."""
        at = self.size
        self.size += size
        if self.size > len(self.buffer):
            self._grow(at)
        return at

    def _grow(self, written_bytes: int) -> None:
        written = self.buffer[:written_bytes]
        self._allocate(2 * self.size)
        self.buffer[:written_bytes] = written

    def _allocate(self, size: int) -> None:
        self.buffer = bytearray(size)
        self._view = memoryview(self.buffer)
