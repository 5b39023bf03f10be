"""The checksum of a record batch. Compiled modules use `checksum.pxd` instead, which needs neither a call nor the GIL."""

import crc32c as library


def crc32c(buffer: bytes | bytearray | memoryview, at: int, size: int) -> int:
    """The CRC32C of `buffer[at : at + size]`. Neither number may be negative."""
    return library.crc32c(memoryview(buffer)[at : at + size])
