"""Single zigzag varints of the record format.

Pure. The encoding is protobuf's sint32/sint64, which Kafka's records use
(https://kafka.apache.org/documentation/#record).
"""

from __future__ import annotations

from typing import Final

VARINT_BYTES_MAX: Final = 5
VARLONG_BYTES_MAX: Final = 10


def encode_varint(value: int) -> bytes:
    """The zigzag varint of `value`, a signed integer of at most 64 bits: 1 to 10 bytes."""
    rest = (value << 1) ^ (value >> 63)
    if rest < 0x80:
        return bytes((rest,))
    out = bytearray()
    while rest >= 0x80:
        out.append(rest & 0x7F | 0x80)
        rest >>= 7
    out.append(rest)
    return bytes(out)


def decode_varint(buffer: bytes | memoryview, position: int, bytes_max: int) -> tuple[int, int]:
    """`(value, position after it)`.

    Raises:
        IndexError: the buffer ends within the number.
        ValueError: more than `bytes_max` bytes.
    """
    rest = shift = 0
    for at in range(position, position + bytes_max):
        byte = buffer[at]
        rest |= (byte & 0x7F) << shift
        if byte < 0x80:
            return (rest >> 1) ^ -(rest & 1), at + 1
        shift += 7
    raise ValueError(f"a varint of more than {bytes_max} bytes at position {position}")
