"""Reads a segment for compaction in steps of bounded size, and decides where each kind of work runs.

Python code in a thread would keep the event loop waiting for the interpreter lock, and would itself wait for
the lock after every call of a codec. So the work per batch runs on the loop in slices. A thread gets only long calls
that release the lock: the compiled key map, and the codecs for large batches. It sees bytes and the key map, never the
log or its files, so a cleaning can be abandoned at any time.

Where nothing was compiled, all work runs on the loop in slices.

The first pass marks each superseded record in a bitmap, which takes at most an eighth of the key map's memory in
addition. In a batch without gaps, the second pass reads only the other records. It does not decompress a batch whose
records are all marked.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from functools import partial
from typing import Final, Protocol

from crc32c import crc32c

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.disk import Disk
from raftkafka.record.batch_cursor import BATCH_BYTES_MAX
from raftkafka.record.compression import UNFOLDED_BYTES_MAX, lazy_buffer
from raftkafka.record.header import (
    COMPRESSION_MASK,
    CRC_START,
    GZIP,
    HEADER,
    HEADER_BYTES,
    LENGTH_OVERHEAD,
    LZ4,
    SNAPPY,
    ZSTD,
    BatchHeader,
    Buffer,
    read_header,
)
from raftkafka.record.packed import unfold_into
from raftkafka.record.rewrite import section_of
from raftkafka.record.sifting import Plain
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments

READ_BYTES: Final = 16 << 20
"""Each step waits for two threads and the loop, which takes long on a busy machine. Large steps make up for that."""
STEP_BATCHES_MAX: Final = 4096
STEP_UNFOLDED_BYTES: Final = 16 << 20
"""A step ends with the batch that reaches this decompressed size."""
ROOM_AHEAD_BYTES: Final = 8 << 20
"""A batch that decompresses to more gets a buffer of its own."""
THREAD_FROM_BYTES: Final = {GZIP: 4 << 10, ZSTD: 4 << 10, SNAPPY: 64 << 10, LZ4: 64 << 10}
"""For each codec, the stored size from which a batch is worth the switches between threads."""
LOOP_UNFOLDED_BYTES_MAX: Final = 256 << 10
"""A batch with more is never decompressed or compressed on the loop."""


Batch = tuple[BatchHeader, memoryview]


class Workers(Protocol):
    """Runs the work of a cleaning."""

    @property
    def compiled(self) -> bool:
        """Whether the sifter releases the interpreter lock. If not, the same code runs on the loop in slices."""
        ...

    def in_slices[T](self, work: Callable[[], T], /) -> Awaitable[T]: ...

    def in_thread[T](self, work: Callable[[], T], /) -> Awaitable[T]: ...


class StoppedError(Exception):
    """The log was truncated, closed or taken offline, so the unfinished work is discarded."""


class CleaningReader:
    """Reads the segments for one cleaning. `check` follows every wait, and raises if the cleaning was stopped."""

    def __init__(self, disk: Disk, segments: Segments, workers: Workers) -> None:
        self._disk = disk
        self._segments = segments
        self._workers = workers
        self.is_stopped = False
        self._room = lazy_buffer(STEP_UNFOLDED_BYTES + ROOM_AHEAD_BYTES)
        """Every step reuses it, because fresh memory costs more than decompressing into it."""

    def check(self) -> None:
        if self.is_stopped:
            raise StoppedError

    async def run[T](self, work: Callable[[], T], *, in_thread: bool = False) -> T:
        result = await (self._workers.in_thread if in_thread else self._workers.in_slices)(work)
        self.check()
        return result

    async def batches(self, segment: Segment) -> AsyncIterator[list[Batch]]:
        """Yield the batches of a segment and verify each one, so that damage is never copied (I15)."""
        position, expected, chunk = 0, segment.base_offset, memoryview(b"")
        while position < segment.size:
            if len(chunk) < (size := _first_size(chunk)):
                if size > min(BATCH_BYTES_MAX, segment.size - position):
                    break
                self._segments.touch(segment)
                count = min(max(READ_BYTES, size), segment.size - position)
                chunk = memoryview(await self._disk.read_cold(segment.opened(), position, count))
                self.check()
                if len(chunk) < count:
                    break
                continue
            batches, size = await self.run(partial(_verified, chunk, expected, segment.next_offset))
            if not batches:
                break
            yield batches
            position, expected, chunk = position + size, batches[-1][0].next_offset, chunk[size:]
        if position < segment.size:
            raise CorruptionError(f"{segment.path} is damaged at position {position}")

    async def unfolded(
        self, segment: Segment, wanted: Callable[[BatchHeader], bool]
    ) -> AsyncIterator[tuple[list[Batch], list[Plain]]]:
        """Like `batches`, and also yield the decompressed records of the `wanted` ones, valid until the next step."""
        async for batches in self.batches(segment):
            rest, in_thread = batches, are_large(batches)
            while rest:
                step = partial(_unfold, rest, wanted, self._room, on_loop=not in_thread)
                count, plain = await self.run(step, in_thread=in_thread)
                if count:
                    yield rest[:count], plain
                rest, in_thread = rest[count:], in_thread or not count


def are_large(batches: Sequence[Batch]) -> bool:
    """Whether the codecs should run in a thread."""
    large = [len(content) >= THREAD_FROM_BYTES.get(header.compression, BATCH_BYTES_MAX) for header, content in batches]
    return 2 * sum(large) > len(batches)


def _first_size(chunk: memoryview) -> int:
    """The bytes that are needed to verify the first batch."""
    if len(chunk) < HEADER_BYTES:
        return HEADER_BYTES
    length: int = HEADER.unpack_from(chunk)[1]
    return length + LENGTH_OVERHEAD


def _verified(chunk: memoryview, expected: int, end: int) -> tuple[list[Batch], int]:
    """The intact batches at the start of `chunk`, and their size. The checksum does not cover their offsets."""
    batches: list[Batch] = []
    at = 0
    for _ in sliced(range(STEP_BATCHES_MAX)):
        try:
            header = read_header(chunk, at)
        except CorruptionError:
            break
        stop = at + header.batch_length + LENGTH_OVERHEAD
        if stop > len(chunk) or not expected <= header.base_offset < end - header.last_offset_delta:
            break
        if crc32c(chunk[at + CRC_START : stop]) != header.crc:
            break
        batches.append((header, chunk[at:stop]))
        at, expected = stop, header.base_offset + header.last_offset_delta + 1
    return batches, at


def _unfold(
    batches: list[Batch], wanted: Callable[[BatchHeader], bool], room: memoryview, *, on_loop: bool
) -> tuple[int, list[Plain]]:
    """How many batches make up the next step, and the records of the wanted ones."""
    max_bytes = LOOP_UNFOLDED_BYTES_MAX if on_loop else UNFOLDED_BYTES_MAX
    plain: list[Plain] = []
    size = 0
    for count, (header, content) in enumerate(sliced(batches)):
        if size >= STEP_UNFOLDED_BYTES:
            return count, plain
        if not wanted(header):
            continue
        section: Buffer | None = content[HEADER_BYTES:]
        if header.attributes & COMPRESSION_MASK:
            if on_loop and len(content) > max_bytes:
                return count, plain  # even if it unfolds to little, that may take long
            # The checksum is valid, so records that are too large or malformed were sent that way.
            try:
                free = room[size : size + min(max_bytes, ROOM_AHEAD_BYTES)]
                filled = unfold_into(header.compression, content[HEADER_BYTES:], free, pause)
                section = (
                    free[:filled] if filled >= 0 else section_of(content, header, max_bytes=max_bytes, between=pause)
                )
                size += len(section)
            except CorruptionError:
                section = None
            except ApiError as error:
                if error.code is ErrorCode.RECORD_LIST_TOO_LARGE and on_loop:
                    return count, plain
                section = None
        plain.append((header, section))
    return len(batches), plain
