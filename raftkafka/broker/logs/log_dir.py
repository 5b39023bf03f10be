"""One log directory that is in use: its partitions, its checkpoints, and what happens when its device fails.

Layer 3. A directory whose device failed, or that has disappeared, is offline until the process ends: after a failed
sync the data may be gone although a second try succeeds. A full disk is not a failure: its data can be read (see
`disk_space`).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Final

from raftkafka.broker.logs.disk_space import DiskSpace
from raftkafka.broker.logs.flusher import Flusher
from raftkafka.broker.logs.journal_upkeep import JournalUpkeep
from raftkafka.broker.logs.journal_writer import JournalWriter
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.model.ids import NO_BROKER_EPOCH, BrokerEpoch, Offset, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.probe import LogDirectoryStatistics
from raftkafka.storage.directory import checkpoint
from raftkafka.storage.directory.inventory import ListedLog, LogName
from raftkafka.storage.directory.log_directory import LogDirectory
from raftkafka.storage.journal.ring import Journal

_log = logging.getLogger("raftkafka.log")

OFFLINE_AT_ONCE: Final = 64
"""So many replicas of a failed directory go offline at once and get a line in the log. The others follow in slices."""

_Offsets = dict[LogName, Offset]
_OFFSET_OF: Final[dict[str, Callable[[Partition], Offset]]] = {
    checkpoint.HIGH_WATERMARK_FILE: attrgetter("high_watermark"),
    checkpoint.CLEANER_FILE: attrgetter("log.compactor.cleaned_until"),
    checkpoint.RECOVERY_POINT_FILE: attrgetter("log.recovery_point"),
    checkpoint.LOG_START_FILE: attrgetter("log.log_start_offset"),
}


@dataclass(slots=True, eq=False)
class OpenLogDir:
    """`on_failure` is called once, when the directory goes offline."""

    directory: LogDirectory
    flusher: Flusher
    journal: Journal
    writer: JournalWriter
    space: DiskSpace
    on_failure: Callable[[StorageError], None]
    found: dict[TopicIdPartition, str]
    lost: dict[LogName, ListedLog]
    """Logs that are in the inventory but missing from the directory."""
    arrived: set[LogName]
    """Logs that are in the directory but not in its inventory."""
    unopened: dict[str, _Offsets]
    """For each checkpoint file, the offsets that were read from it, without those of logs that have been opened since."""
    unfinished: dict[TopicIdPartition, str] = field(default_factory=dict)
    """Logs that could not be created or deleted as a whole, on a full disk for example, with the names of their topics."""
    writing: asyncio.Lock = field(default_factory=asyncio.Lock)
    partitions: dict[TopicIdPartition, Partition] = field(default_factory=dict)
    opening: int = 0
    leaving: int = 0
    """Logs that have left `partitions`, but are still open under their own names."""
    failed: StorageError | None = None
    upkeep: JournalUpkeep = field(init=False)
    stored: dict[str, _Offsets] = field(init=False)
    """The content of each checkpoint file. It is unknown, and missing here, after a write has failed."""
    written: set[str] = field(default_factory=set)
    """The checkpoint files that this process has written."""
    found_by_name: dict[LogName, TopicIdPartition] = field(init=False)
    """`found` indexed by name, which is unique within a directory."""
    _summed: tuple[float, int] = (float("-inf"), 0)
    """When the sizes of the logs were last summed, and the sum."""

    def __post_init__(self) -> None:
        self.found_by_name = {(topic, int(key.partition)): key for key, topic in self.found.items()}
        self.stored = {file: dict(offsets) for file, offsets in self.unopened.items()}

    def found_path(self, key: TopicIdPartition) -> str | None:
        """The directory of a log that was here at the start, unless it has been removed since."""
        topic = self.found.get(key)
        return None if topic is None else self.directory.log_path(topic, key.partition)

    def strike(self, name: LogName) -> None:
        """Stop expecting this log in the directory."""
        self.lost.pop(name, None)
        self.directory.inventory.remove(name)

    def drop_offsets(self, names: Iterable[LogName]) -> None:
        """Leave the offsets that were read for these logs out of later checkpoints."""
        for name in names:
            for offsets in self.unopened.values():
                offsets.pop(name, None)

    def drop_offsets_of_deleted(self, topics: Container[TopicId]) -> None:
        """Drop the offsets of all logs that cannot return, so that one write serves all topics that reuse their names."""
        self.drop_offsets([name for name, key in self.found_by_name.items() if key.topic_id not in topics])
        for offsets in self.unopened.values():
            self.drop_offsets(set(offsets).difference(self.found_by_name, self.lost))

    async def forget_checkpoints(self, name: LogName) -> None:
        """Durably remove the offsets of this name, so that a new topic never inherits those of an older one."""
        self.drop_offsets([name])
        async with self.writing:
            for file in _OFFSET_OF:
                # A new log starts with 0 in every checkpoint.
                if file not in self.stored or self.stored[file].get(name):
                    await self._write(file)

    async def write_checkpoint(self, file: str) -> None:
        """Bring a checkpoint up to date. This happens every few seconds, so it also detects that an idle directory has
        disappeared.

        Raises:
            StorageError: the write failed; unless the disk is full, the directory is offline.
        """
        async with self.writing:
            await self._write(file)

    async def write_recovery_points(self) -> None:
        async with self.writing:
            # Write these first: a truncated log needs its limit until this checkpoint no longer exceeds its end.
            partitions = list(self.partitions.values())
            cleaned = await self._write(checkpoint.CLEANER_FILE)
            points = await self._write(checkpoint.RECOVERY_POINT_FILE)
            await in_slices(self._note_saved, partitions, points, cleaned)

    def _note_saved(self, partitions: list[Partition], points: _Offsets, cleaned: _Offsets) -> None:
        for each in sliced(partitions):
            log, name = each.log, each.name
            # A log that was truncated meanwhile still needs its limit: a checkpoint exceeds its end.
            is_covered = log.recovery_point >= points.get(name, 0) and log.compactor.cleaned_until >= cleaned.get(
                name, 0
            )
            if is_covered and self.holds(each):
                log.truncation.recovery_point_saved()

    async def _write(self, file: str) -> _Offsets:
        """Replace a checkpoint if it is outdated, and return its content. The caller holds `writing`."""
        if not self.is_there():
            raise StorageError(f"the log directory {self.directory.path} is offline: {self.failed}")
        offsets = await in_slices(self._offsets, file)
        if offsets == self.stored.get(file) and (file in self.written or file == checkpoint.CLEANER_FILE):
            return offsets
        content = await in_slices(checkpoint.encode, offsets)
        self.stored.pop(file, None)
        with self.taking_offline(StorageError, unless=DiskFullError):
            await self.directory.write_checkpoint(file, content)
        self.stored[file] = offsets
        self.written.add(file)
        return offsets

    def _offsets(self, file: str) -> _Offsets:
        offset_of, keeps_zero = _OFFSET_OF[file], file != checkpoint.CLEANER_FILE
        offsets = dict(self.unopened[file])
        for each in sliced(list(self.partitions.values())):
            if (offset := offset_of(each)) > 0 or keeps_zero:
                offsets[each.name] = offset
        return offsets

    def holds(self, partition: Partition) -> bool:
        """False once the log is being deleted or set aside."""
        return self.partitions.get(partition.topic_partition) is partition

    async def before_removal(self, partition: Partition) -> None:
        """Wait for the log's syncs. If a stop cancels this, the log stays behind unsynced, so that stop is not clean."""
        self.leaving += 1
        await self.upkeep.before_removal(partition)
        self.leaving -= 1

    def online(self) -> Iterator[Partition]:
        """The partitions that are online when their turn comes. Has marks."""
        return (each for each in sliced(list(self.partitions.values())) if each.offline is None and self.holds(each))

    def _close_logs(self) -> None:
        refusal: DiskFullError | None = None
        for partition in sliced(list(self.partitions.values())):
            try:
                partition.log.close()
            except DiskFullError as error:
                refusal = error
        if refusal is not None:
            raise refusal

    async def close(self, broker_epoch: BrokerEpoch) -> None:
        await self.upkeep.close()
        if any(each.offline is not None for each in self.partitions.values()):
            return
        await in_slices(self._close_logs)
        await self.write_checkpoint(checkpoint.HIGH_WATERMARK_FILE)
        await self.write_recovery_points()
        await self.write_checkpoint(checkpoint.LOG_START_FILE)
        # A log that was never opened was never recovered, and a clean marker would make the next start trust it.
        known = self.directory.was_clean or self.found.keys() <= self.partitions.keys()
        if self.failed is None and known and not self.leaving:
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
        partitions = list(self.partitions.values())
        # Every log refuses appends from now on, even if its replica goes offline a little later.
        for partition in partitions:
            partition.log.take_offline(error)
        for partition in partitions[:OFFLINE_AT_ONCE]:
            partition.take_offline(error)
        if rest := partitions[OFFLINE_AT_ONCE:]:
            _log.error("%d more partitions in %s go offline", len(rest), self.directory.path)
            in_slices(_take_offline, rest, error)
        self.on_failure(error)

    def room(self, now: float) -> DiskRoom:
        """The logs are summed at most once a second, because thousands may be opened in a row."""
        if now >= self._summed[0] + 1:
            self._summed = now, sum(each.log.size_bytes for each in self.partitions.values())
        try:
            return DiskRoom(self.directory.total_bytes(), self.directory.free_bytes(), self._summed[1])
        except StorageError:
            return DiskRoom(0, 0, self._summed[1])

    def statistics(self) -> LogDirectoryStatistics:
        """Has marks."""
        free = capacity = None
        # A device that has failed may not even answer.
        if self.failed is None:
            with suppress(StorageError):
                free, capacity = self.directory.free_bytes(), self.directory.total_bytes()
        return LogDirectoryStatistics(
            path=self.directory.path,
            # A removed or unmounted directory may be noticed here first, because open files keep working.
            is_online=capacity is not None,
            size_bytes=sum(partition.log.size_bytes for partition in sliced(list(self.partitions.values()))),
            free_bytes=free,
            capacity_bytes=capacity,
        )


def _take_offline(partitions: list[Partition], error: StorageError) -> None:
    for partition in sliced(partitions):
        partition.take_offline(error, level=logging.DEBUG)
