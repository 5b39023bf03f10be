"""Creates and copies Python's own objects. Compiled modules use `objects.pxd` instead, which needs no temporary objects.

Each function raises IndexError for a range that is not within its buffer.
"""

from collections.abc import Sequence
from operator import index
from types import MemberDescriptorType


def int64(number: int) -> int:
    """Raises TypeError if `number` is no integer, and OverflowError if it does not fit 64 bits."""
    if not -(1 << 63) <= (number := index(number)) < 1 << 63:
        raise OverflowError("int too big to convert")
    return number


def bytes_at(buffer: bytes | memoryview, at: int, size: int) -> bytes:
    _check_range(len(buffer), at, size)
    return bytes(buffer[at : at + size])


def text_at(buffer: bytes | memoryview, at: int, size: int) -> str:
    """Bytes that are not UTF-8 become replacement characters."""
    return bytes_at(buffer, at, size).decode(errors="replace")


def size_of(content: bytes) -> int:
    """The number of bytes of any buffer. Its `len` may count larger items."""
    return len(content) if type(content) is bytes else memoryview(content).nbytes


def total_size(contents: Sequence[bytes]) -> int:
    return sum(map(size_of, contents))


def text_size(text: str) -> int:
    """The number of bytes of `text` in UTF-8."""
    return len(str.encode(text))


def unfilled(size: int) -> bytearray:
    """A buffer whose content is undefined. The caller must write every byte that it keeps."""
    return bytearray(size)


def put_bytes(buffer: bytearray, at: int, content: bytes) -> int:
    """Write any buffer at `at`, and return the position after it."""
    size = size_of(content)
    _check_range(len(buffer), at, size)
    buffer[at : at + size] = content
    return at + size


def put_text(buffer: bytearray, at: int, text: str) -> int:
    """Like `put_bytes`, in UTF-8."""
    return put_bytes(buffer, at, str.encode(text))


def put_little(buffer: bytearray, at: int, number: int) -> None:
    """Write a signed little-endian number of 64 bits."""
    put_bytes(buffer, at, number.to_bytes(8, "little", signed=True))


def move(buffer: bytearray, to: int, at: int, size: int) -> None:
    _check_range(len(buffer), at, size)
    put_bytes(buffer, to, bytes(buffer[at : at + size]))


def untracked[T](value: T) -> T:
    """Hide from the garbage collector a tuple or a row that cannot be part of a cycle. Many slow each collection."""
    return value


def named_five[Named: tuple[object, ...]](kind: type[Named], *items: object) -> Named:
    """An untracked named tuple of five items, made without the Python function that is its constructor."""
    return tuple.__new__(kind, items)


def set_slot(slot: MemberDescriptorType, instance: object, value: object) -> None:
    """An assignment to an attribute, without the search for its name."""
    slot.__set__(instance, value)


def _check_range(length: int, at: int, size: int) -> None:
    if not 0 <= at <= length or not 0 <= size <= length - at:
        raise IndexError
