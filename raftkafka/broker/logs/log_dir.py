"""One log directory that is in use: its partitions, its checkpoints, and what happens when its device fails.

Layer 3. A directory whose device failed, or that has disappeared, is offline until the process ends: after a failed
sync the data may be gone although a second try succeeds. A full disk is not a failure: its data can be read (see
`disk_space`).
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Final

from raftkafka.broker.logs.disk_space import DiskSpace
from raftkafka.broker.logs.flusher import Flusher
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.model.ids import NO_BROKER_EPOCH, BrokerEpoch, Offset, TopicIdPartition
from raftkafka.ports.probe import LogDirectoryStatistics
from raftkafka.storage import checkpoint
from raftkafka.storage.directory import LogDirectory
from raftkafka.storage.inventory import ListedLog, LogName

_log = logging.getLogger("raftkafka.log")

LOGS_PER_TURN: Final = 16
"""Logs examined or closed per loop iteration, at up to half a millisecond each."""

_Offsets = dict[LogName, Offset]


@dataclass(slots=True, eq=False)
class OpenLogDir:
    """`on_failure` is called once, when the directory goes offline."""

    directory: LogDirectory
    flusher: Flusher
    space: DiskSpace
    on_failure: Callable[[StorageError], None]
    found: dict[TopicIdPartition, str]
    lost: dict[LogName, ListedLog]
    """Logs that are in the inventory but missing from the directory."""
    arrived: set[LogName]
    """Logs that are in the directory but not in its inventory."""
    recovery_points: _Offsets
    watermarks: _Offsets
    log_starts: _Offsets
    cleaner_offsets: _Offsets
    unfinished: dict[TopicIdPartition, str] = field(default_factory=dict)
    """New logs that could not be created as a whole, on a full disk for example, with the names of their topics."""
    deleted: set[tuple[str, int]] = field(default_factory=set)
    writing: asyncio.Lock = field(default_factory=asyncio.Lock)
    partitions: dict[TopicIdPartition, Partition] = field(default_factory=dict)
    opening: int = 0
    failed: StorageError | None = None
    written: dict[str, _Offsets] = field(default_factory=dict)
    """The checkpoints that this process last wrote."""
    found_by_name: dict[LogName, TopicIdPartition] = field(init=False)
    """`found` indexed by name, which is unique within a directory."""

    def __post_init__(self) -> None:
        self.found_by_name = {(topic, int(key.partition)): key for key, topic in self.found.items()}

    def offsets(self) -> tuple[_Offsets, ...]:
        """The checkpoints as they were read."""
        return (self.recovery_points, self.watermarks, self.log_starts, self.cleaner_offsets)

    def strike(self, name: LogName) -> None:
        """Stop expecting this log in the directory."""
        self.lost.pop(name, None)
        self.directory.inventory.remove(name)

    async def forget_checkpoints(self, name: LogName) -> None:
        """Remove the checkpoints of this name, so that a new topic never inherits those of an older one."""
        if name in self.deleted or any(name in offsets for offsets in self.offsets()):
            for offsets in self.offsets():
                offsets.pop(name, None)
            self.deleted.discard(name)
            await self.write_watermarks()
            await self.write_recovery_points()
            await self.write_log_starts()
            await self.write_cleaner_offsets()

    async def _write_offsets(self, file: str, offsets: _Offsets) -> None:
        """Replace a checkpoint. It is written every few seconds, so this also detects that an idle directory has
        disappeared.

        Raises:
            StorageError: the write failed; unless the disk is full, the directory is offline.
        """
        if not self.is_there():
            raise StorageError(f"the log directory {self.directory.path} is offline: {self.failed}")
        if self.written.get(file) == offsets:
            return
        with self.taking_offline(StorageError, unless=DiskFullError):
            await self.directory.write_offsets(file, offsets)
        self.written[file] = offsets

    async def write_watermarks(self) -> None:
        async with self.writing:
            offsets = {name_of(each): each.high_watermark for each in self.partitions.values()}
            # Logs that are not open yet keep their checkpointed high watermark.
            await self._write_offsets(checkpoint.HIGH_WATERMARK_FILE, {**self.watermarks, **offsets})

    async def write_recovery_points(self) -> None:
        # Write these first: a truncated log needs its limit until this checkpoint no longer exceeds its end.
        await self.write_cleaner_offsets()
        async with self.writing:
            points = [(each, each.log.recovery_point) for each in self.partitions.values()]
            offsets = {name_of(each): point for each, point in points}
            await self._write_offsets(checkpoint.RECOVERY_POINT_FILE, {**self.recovery_points, **offsets})
            for partition, point in points:
                # A log that was truncated meanwhile still needs its limit: the checkpoint exceeds its end.
                if partition.log.recovery_point >= point:
                    partition.log.recovery_point_saved()

    async def write_log_starts(self) -> None:
        async with self.writing:
            offsets = {name_of(each): each.log.log_start_offset for each in self.partitions.values()}
            await self._write_offsets(checkpoint.LOG_START_FILE, {**self.log_starts, **offsets})

    async def write_cleaner_offsets(self) -> None:
        async with self.writing:
            offsets = {
                name_of(each): each.log.compactor.cleaned_until
                for each in self.partitions.values()
                if each.log.compactor.cleaned_until > 0
            }
            known = {name: offset for name, offset in self.cleaner_offsets.items() if name not in offsets}
            if offsets or known:
                await self._write_offsets(checkpoint.CLEANER_FILE, {**known, **offsets})

    async def close(self, broker_epoch: BrokerEpoch) -> None:
        if any(each.offline is not None for each in self.partitions.values()):
            return
        refusal: DiskFullError | None = None
        async for partition in in_turns(self.partitions.values()):
            try:
                partition.log.close()
            except DiskFullError as error:
                refusal = error
        if refusal is not None:
            raise refusal
        await self.write_watermarks()
        await self.write_recovery_points()
        await self.write_log_starts()
        # A log that was never opened was never recovered, and a clean marker would make the next start trust it.
        known = self.directory.was_clean or self.found.keys() <= self.partitions.keys()
        if self.failed is None and known:
            never_registered = broker_epoch == NO_BROKER_EPOCH
            self.directory.mark_clean(self.directory.previous_broker_epoch if never_registered else broker_epoch)

    def is_there(self) -> bool:
        """False if the directory is offline. A directory that has disappeared is taken offline."""
        if self.failed is None:
            with suppress(StorageError), self.taking_offline(StorageError):
                self.directory.check()
        return self.failed is None

    @contextmanager
    def taking_offline(
        self, failures: type[StorageError], *, unless: type[StorageError] | tuple[()] = ()
    ) -> Iterator[None]:
        try:
            yield
        except StorageError as error:
            if isinstance(error, DiskFullError):
                self.space.refused(error)
            if not isinstance(error, failures):
                raise
            if self.failed is None and not isinstance(error, unless):
                _log.error("%s, the log directory %s goes offline", error, self.directory.path)
                self.fail(error)
            raise

    def fail(self, error: StorageError) -> None:
        if self.failed is not None:
            return
        self.failed = error
        for partition in self.partitions.values():
            partition.log.take_offline(error)
            partition.take_offline(error)
        self.on_failure(error)

    def statistics(self) -> LogDirectoryStatistics:
        free = capacity = None
        # A device that has failed may not even answer.
        if self.failed is None:
            with suppress(StorageError):
                free, capacity = self.directory.free_bytes(), self.directory.total_bytes()
        return LogDirectoryStatistics(
            path=self.directory.path,
            # A removed or unmounted directory may be noticed here first, because open files keep working.
            is_online=capacity is not None,
            size_bytes=sum(partition.log.size_bytes for partition in self.partitions.values()),
            free_bytes=free,
            capacity_bytes=capacity,
        )


async def in_turns(partitions: Iterable[Partition]) -> AsyncIterator[Partition]:
    """Iterate over a snapshot of the partitions, yielding to the event loop periodically."""
    for at, partition in enumerate(list(partitions), start=1):
        yield partition
        if at % LOGS_PER_TURN == 0:
            await sleep(0)


def name_of(partition: Partition) -> LogName:
    return (partition.topic, int(partition.topic_partition.partition))
