"""The format of a capture file. This is version 1, which all future releases must read. Numbers are big-endian.

    file  = magic version H (B* P)* E
    magic = 89 52 4B 43 41 50 0D 0A
    version: uint16
    frame = kind: one letter, length: uint32, payload, checksum: uint32

A checksum is the CRC-32C of all bytes before it in the file, except the earlier checksums. Readers ignore unknown JSON
keys. The payloads are:

- H: JSON with `masked`, `topics` and `offsets`. A topic has `name`, `partitions` and `configs`. An offset has `group`,
  `topic`, `partition`, `offset` and `metadata`.
- B: complete Kafka record batches (magic 2) in offset order, about 1 MiB for each frame. They belong to the partition
  of the next P frame.
- P: JSON with `topic`, `partition`, `start_offset`, `end_offset`, `records` and `cut_transactions`. These end after the
  slice, and each has `producer_id`, `first_offset` and `committed`.
- E: empty. A file without this frame is truncated.

Invariants: a file appears under its name complete or not at all; each checksum continues the previous one, so a
missing, repeated or moved frame is detected; only one frame is in memory at a time.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from struct import Struct
from typing import BinaryIO, Final, NamedTuple

from crc32c import crc32c

from raftkafka._input_files import BULK, within_memory
from raftkafka.operations.capture.contents import CaptureError

MAGIC: Final = b"\x89RKCAP\r\n"
VERSION: Final = 1

HEADER: Final = b"H"
BATCHES: Final = b"B"
PARTITION: Final = b"P"
END: Final = b"E"

_START: Final = Struct(">8sH")  # magic, version
_HEAD: Final = Struct(">cI")  # kind, length of the payload
_CHECKSUM: Final = Struct(">I")


class Frame(NamedTuple):
    kind: bytes
    payload: bytes
    checksum: int


class FrameWriter:
    """Created by `writing`. `checksum` is that of the last frame."""

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        start = _START.pack(MAGIC, VERSION)
        file.write(start)
        self.checksum = crc32c(start)

    def write(self, kind: bytes, payload: bytes) -> None:
        head = _HEAD.pack(kind, len(payload))
        self.checksum = crc32c(payload, crc32c(head, self.checksum))
        self._file.writelines((head, payload, _CHECKSUM.pack(self.checksum)))


@contextmanager
def writing(path: str) -> Iterator[FrameWriter]:
    """Write a temporary file that replaces `path` if the block succeeds. Only its owner may read it. Raises CaptureError."""
    if os.path.exists(path) and not os.path.isfile(path):
        raise CaptureError(f"cannot write {path}: it is not a regular file")
    target = os.path.realpath(path)
    try:
        descriptor, temporary = tempfile.mkstemp(prefix=".rk-capture-", dir=os.path.dirname(target))
        try:
            with open(descriptor, "wb") as file:
                writer = FrameWriter(file)
                yield writer
                writer.write(END, b"")
                file.flush()
                os.fsync(descriptor)
            os.replace(temporary, target)
        finally:
            with suppress(FileNotFoundError):
                os.remove(temporary)
    except OSError as error:
        raise CaptureError(f"cannot write {path}: {error.strerror}") from None


def read_frames(path: str) -> Iterator[Frame]:
    """The verified frames of a file; the last one is END. Raises CaptureError."""
    if os.path.exists(path) and not os.path.isfile(path):
        raise CaptureError(f"{path} is not a capture: it is not a regular file")
    try:
        with open(path, "rb") as file:
            yield from _frames(file, path)
    except FileNotFoundError:
        raise CaptureError(f"the capture {path} does not exist") from None
    except OSError as error:
        raise CaptureError(f"cannot read the capture {path}: {error.strerror}") from None


def _frames(file: BinaryIO, path: str) -> Iterator[Frame]:
    size = os.fstat(file.fileno()).st_size

    def take(count: int) -> bytes:
        # Check the size first: a damaged length must not allocate gigabytes.
        is_there = file.tell() + count <= size
        if is_there and count > BULK.bytes_max:
            raise CaptureError(f"{path} is damaged: a frame is larger than {BULK.size}, which is the limit")
        if not is_there or len(taken := within_memory(path, lambda: file.read(count))) < count:
            raise CaptureError(f"{path} is cut short after {size} bytes: copy or capture it again")
        return taken

    if not size:
        raise CaptureError(f"{path} is not a capture: it is empty")
    if not MAGIC.startswith(file.read(len(MAGIC))):
        raise CaptureError(f"{path} is not a capture: it was not written by rk capture")
    file.seek(0)
    start = take(_START.size)
    _, version = _START.unpack(start)
    if version > VERSION:
        raise CaptureError(
            f"{path} is a capture from a newer version (format {version}; this version reads up to {VERSION}): upgrade raftkafka"
        )
    checksum, kind = crc32c(start), b""
    while kind != END:
        position, head = file.tell(), take(_HEAD.size)
        kind, length = _HEAD.unpack(head)
        payload = take(length)
        checksum = crc32c(payload, crc32c(head, checksum))
        if take(_CHECKSUM.size) != _CHECKSUM.pack(checksum):
            raise CaptureError(f"{path} is damaged: the frame at byte {position} has a wrong checksum")
        yield Frame(kind, payload, checksum)
    if file.tell() != size:
        raise CaptureError(f"{path} is damaged: {size - file.tell()} bytes follow the end of the capture")
