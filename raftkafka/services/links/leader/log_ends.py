"""Reads the last batch of many logs.

The last batch of a tiered mirror may be only in the object store. The link then needs the store after a change of the
leader, and so does a promotion, unless it is forced.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final, NamedTuple
from weakref import WeakKeyDictionary

from raftkafka.broker.jobs import runner
from raftkafka.broker.partitions.either_tier import read_cold
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ApiError, CorruptionError, StorageError
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.record.copying import is_filler
from raftkafka.record.header import HEADER_BYTES, Buffer, read_header

FILLERS_MAX: Final = 16
DOWNLOADS_MAX: Final = 32
STORE_WAIT_S: Final = 1.0


class LogEnd(NamedTuple):
    """The end of a partition's log. `header` is that of its last batch, or empty if it has none.

    Fillers are passed over if a batch lies directly before them, because only that one can be compared with a source's.
    """

    offset: Offset
    header: bytes


_IN_STORE: Final[WeakKeyDictionary[Partition, LogEnd]] = WeakKeyDictionary()
"""The ends that were downloaded. Uploaded batches never change, and a promotion needs more ends than the cache holds."""


async def log_ends(partitions: Sequence[Partition]) -> dict[Partition, LogEnd]:
    """A partition is missing if it no longer leads, or if its log cannot be read. Downloads go on for the next call."""
    found: dict[Partition, LogEnd] = {}
    uncached: list[Partition] = []
    tiered: list[Partition] = []

    def read_cached() -> None:
        for partition in sliced(partitions):
            if partition.leader is None:
                continue
            with _reading(partition):
                has_remote = partition.is_remote(partition.head.start)
                end = _cached_end(partition, has_remote=has_remote)
                if end is not None:
                    found[partition] = end
                elif has_remote:
                    tiered.append(partition)
                else:
                    uncached.append(partition)

    async def read_all(left: list[Partition]) -> None:
        while left:
            partition = left.pop()
            with _reading(partition):
                found[partition] = await _end_of(partition)
            runner.progressed()

    await in_slices(read_cached)
    await read_all(uncached)
    with suppress(TimeoutError):
        async with asyncio.timeout(STORE_WAIT_S if tiered else None):
            await asyncio.gather(*[read_all(tiered) for _ in tiered[:DOWNLOADS_MAX]])
    return found


def _cached_end(partition: Partition, *, has_remote: bool) -> LogEnd | None:
    """The end, if it is known without a wait for a disk or the object store."""
    log = partition.log
    end = log.log_end_offset
    read = None
    if log.log_start_offset < end:
        read = log.reads.read(Offset(end - 1), max_bytes=1, end=end)
    # A promotion by force compares no batch, so it needs no object store.
    is_forced = partition.mirror is not None and partition.mirror.state is MirrorState.FORCING
    if partition.earliest_offset == end or (has_remote and is_forced):
        return LogEnd(offset=end, header=b"")
    downloaded = _IN_STORE.get(partition)
    if downloaded is not None and downloaded.offset == end:
        return downloaded
    if read is None or _is_filler(read.records):
        return None
    return LogEnd(offset=end, header=bytes(read.records[:HEADER_BYTES]))


async def _end_of(partition: Partition) -> LogEnd:
    """Read backwards from the log end, across the fillers."""
    end = partition.log.log_end_offset
    offset = end - 1
    for _ in range(FILLERS_MAX):
        read = await read_cold(partition, offset, max_bytes=1, end=end)
        header = bytes(read.records[:HEADER_BYTES])
        if not _is_filler(header) or not partition.earliest_offset < read_header(header).base_offset <= offset:
            break
        offset = read_header(header).base_offset - 1
    if partition.is_remote(end - 1):
        _IN_STORE[partition] = LogEnd(end, header)
    return LogEnd(end, header)


def _is_filler(records: Buffer) -> bool:
    return bool(records) and is_filler(read_header(records))


@contextmanager
def _reading(partition: Partition) -> Iterator[None]:
    try:
        yield
    except (CorruptionError, StorageError) as error:
        partition.take_offline(error)
    except ApiError:
        return  # The log was closed or trimmed meanwhile, or the object store has failed.
