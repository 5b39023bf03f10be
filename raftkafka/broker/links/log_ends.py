"""Reads the last batch of many logs. Layer 3."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError, CorruptionError, StorageError
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.record.header import HEADER_BYTES


class LogEnd(NamedTuple):
    """The end of a partition's log. `header` is that of the batch before `offset`, or empty if the log has none."""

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
                elif (read := log.reads.read(Offset(end - 1), max_bytes=1, end=end)) is not None:
                    found[partition] = LogEnd(end, bytes(read.records[:HEADER_BYTES]))
                else:
                    uncached.append(partition)

    await in_slices(read_cached)
    for partition in uncached:
        end = partition.log.log_end_offset
        with _reading(partition):
            cold = await partition.log.reads.read_cold(Offset(end - 1), max_bytes=1, end=end)
            found[partition] = LogEnd(end, bytes(cold.records[:HEADER_BYTES]))
    return found


@contextmanager
def _reading(partition: Partition) -> Iterator[None]:
    try:
        yield
    except (CorruptionError, StorageError) as error:
        partition.take_offline(error)
    except ApiError:
        return  # the log was closed or trimmed meanwhile
