"""Reads the last batch of many logs. Layer 3."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final, NamedTuple

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError, CorruptionError, StorageError
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.record.copying import is_filler
from raftkafka.record.header import HEADER_BYTES, Buffer, read_header
from raftkafka.storage.log import Log

FILLERS_MAX: Final = 16


class LogEnd(NamedTuple):
    """The end of a partition's log. `header` is that of its last batch, or empty if it has none.

    Fillers are passed over if a batch lies directly before them, because only that one can be compared with a source's.
    """

    offset: Offset
    header: bytes


async def log_ends(partitions: Sequence[Partition]) -> dict[Partition, LogEnd]:
    """A partition is missing if it no longer leads, or if its log cannot be read."""
    found: dict[Partition, LogEnd] = {}
    uncached: list[Partition] = []

    def read_cached() -> None:
        for partition in sliced(partitions):
            log, end = partition.log, partition.log.log_end_offset
            if partition.leader is None:
                continue
            with _reading(partition):
                if log.log_start_offset == end:
                    found[partition] = LogEnd(end, b"")
                elif (read := log.reads.read(Offset(end - 1), max_bytes=1, end=end)) is None or _is_filler(
                    read.records
                ):
                    uncached.append(partition)
                else:
                    found[partition] = LogEnd(end, bytes(read.records[:HEADER_BYTES]))

    await in_slices(read_cached)
    for partition in uncached:
        end = partition.log.log_end_offset
        with _reading(partition):
            found[partition] = LogEnd(end, await _last_header(partition.log, end))
    return found


async def _last_header(log: Log, end: Offset) -> bytes:
    offset = end - 1
    for _ in range(FILLERS_MAX):
        header = bytes((await log.reads.read_cold(Offset(offset), max_bytes=1, end=end)).records[:HEADER_BYTES])
        if not _is_filler(header) or not log.log_start_offset < read_header(header).base_offset <= offset:
            break
        offset = read_header(header).base_offset - 1
    return header


def _is_filler(records: Buffer) -> bool:
    return bool(records) and is_filler(read_header(records))


@contextmanager
def _reading(partition: Partition) -> Iterator[None]:
    try:
        yield
    except (CorruptionError, StorageError) as error:
        partition.take_offline(error)
    except ApiError:
        return  # the log was closed or trimmed meanwhile
