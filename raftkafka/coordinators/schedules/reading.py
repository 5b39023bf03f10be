"""Reads the committed batches of a schedule, and decompresses them without a long hold of the event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.record.header import HEADER_BYTES, BatchHeader, iter_headers
from raftkafka.record.unfolding import heavy_section, light_section, needs_thread
from raftkafka.storage.read.planned_read import ReadResult


async def read_committed(
    partition: Partition, offset: int, *, max_bytes: int, end: int | None = None, min_one: bool = True
) -> ReadResult:
    """As `LogReads.read_cold`, for batches below the high watermark. Damage takes the replica offline.

    Raises:
        ApiError: OFFSET_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR.
    """
    below = _below(partition, end)
    try:
        return await partition.log.reads.read_cold(Offset(offset), max_bytes=max_bytes, end=below, min_one=min_one)
    except (CorruptionError, StorageError) as error:
        partition.take_offline(error)
        raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from None


async def read_several(
    partition: Partition, ends: Mapping[int, int | None], *, max_bytes: int
) -> dict[int, ReadResult]:
    """Up to `max_bytes` from each offset to its end, even if no batch fits. Raises as `read_committed`.

    On a busy node, each switch to a thread takes milliseconds. So only the reads that need the device go there, side by side.
    """
    reads: dict[int, ReadResult] = {}
    for offset, end in ends.items():
        with suppress(CorruptionError, StorageError):  # the second attempt reports it
            if not partition.log.reads.is_closed:
                read = partition.log.reads.read(
                    Offset(offset), max_bytes=max_bytes, end=_below(partition, end), min_one=False
                )
                if read is not None:
                    reads[offset] = read
    if cold := [each for each in ends if each not in reads]:
        attempts = [
            read_committed(partition, each, max_bytes=max_bytes, end=ends[each], min_one=False) for each in cold
        ]
        reads.update(zip(cold, await asyncio.gather(*attempts), strict=True))
    return reads


def _below(partition: Partition, end: int | None) -> Offset:
    return Offset(partition.high_watermark if end is None else min(end, partition.high_watermark))


async def visit_batches(records: bytes | memoryview, visit: Callable[[int, BatchHeader, memoryview], bool]) -> None:
    """Call `visit` with each batch's position, header and uncompressed records, until it returns False. It may pause."""
    batches = iter_headers(records)

    def visit_light() -> tuple[int, BatchHeader] | None:
        """Stop at a batch that takes long to decompress, and return that."""
        for position, header in sliced(batches):
            section = light_section(header.compression, _stored_section(records, position, header))
            if section is None:
                return position, header
            if not visit(position, header, section):
                break
        return None

    while (heavy := await in_slices(visit_light)) is not None:
        if not await in_slices(visit, *heavy, await section_of(records, *heavy)):
            break


def _stored_section(records: bytes | memoryview, position: int, header: BatchHeader) -> memoryview:
    return memoryview(records)[position + HEADER_BYTES : position + header.batch_size]


async def section_of(records: bytes | memoryview, position: int, header: BatchHeader) -> memoryview:
    """The uncompressed records of the batch at `position`."""
    codec, packed = header.compression, _stored_section(records, position, header)
    if (section := light_section(codec, packed)) is not None:
        return section
    if needs_thread(codec):
        return await asyncio.get_running_loop().run_in_executor(None, partial(heavy_section, codec, packed))
    return await in_slices(heavy_section, codec, packed)
