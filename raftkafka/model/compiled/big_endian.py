"""Reads and writes big-endian numbers. Compiled code uses `big_endian.pxd`, which checks the bounds once for each.

The functions raise IndexError if the number exceeds the buffer.
"""

Readable = bytes | bytearray | memoryview


def int32(buffer: Readable, at: int) -> int:
    return int.from_bytes(_window(buffer, at, 4), signed=True)


def uint32(buffer: Readable, at: int) -> int:
    return int.from_bytes(_window(buffer, at, 4))


def int64(buffer: Readable, at: int) -> int:
    return int.from_bytes(_window(buffer, at, 8), signed=True)


def put(buffer: bytearray, at: int, size: int, value: int) -> None:
    """Write the lowest `size` bytes of `value`, from 1 to 8."""
    if not 1 <= size <= 8 or not 0 <= at <= len(buffer) - size:
        raise IndexError("the number exceeds the buffer")
    buffer[at : at + size] = (value & (1 << 8 * size) - 1).to_bytes(size)


def _window(buffer: Readable, at: int, size: int) -> Readable:
    if not 0 <= at <= len(buffer) - size:
        raise IndexError("the number exceeds the buffer")
    return buffer[at : at + size]
