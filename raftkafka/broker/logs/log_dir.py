"""One log directory that is in use: its partitions, their saved state, and what happens when its device fails.

A directory whose device failed, or that has disappeared, is offline until the process ends: after a failed
sync the data may be gone although a second try succeeds. A full disk is not a failure: its data can be read (see
`disk_space`). Neither is an error of one file, which costs at most its partition.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass, field
from typing import Final

from raftkafka.broker.logs.cache_sweeper import CacheSweeper
from raftkafka.broker.logs.damaged_copies import DamagedCopies
from raftkafka.broker.logs.flusher import Flusher
from raftkafka.broker.logs.journal_checkpointer import JournalCheckpointer
from raftkafka.broker.logs.journal_writer import JournalWriter
from raftkafka.broker.logs.late_sync import AFTER_SEGMENTS_S, LateSync
from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import CorruptionError, DiskFullError, FileError, StorageError
from raftkafka.model.ids import NO_BROKER_EPOCH, BrokerEpoch, PartitionIndex, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.ports.probe import LogDirectoryStatistics
from raftkafka.storage.directory.log_directory import LogDirectory
from raftkafka.storage.directory.state import ExpectedJournal, LogName, LogState
from raftkafka.storage.journal.ring import Journal
from raftkafka.storage.log import Log

_log = logging.getLogger("raftkafka.log")

OFFLINE_AT_ONCE: Final = 64
"""So many replicas of a failed directory go offline at once and get a line in the log. The others follow in slices."""


@dataclass(slots=True, eq=False)
class OpenLogDir:
    """`on_failure` is called once, when the directory goes offline."""

    directory: LogDirectory
    flusher: Flusher
    journal: Journal
    writer: JournalWriter
    sweeper: CacheSweeper
    space: DiskSpace
    on_failure: Callable[[StorageError], None]
    found: dict[TopicIdPartition, str]
    lost: dict[LogName, LogState]
    """Logs that are listed in the state but missing from the directory."""
    arrived: set[LogName]
    """Logs that are in the directory but were not listed."""
    damaged: dict[TopicIdPartition, CorruptionError] = field(default_factory=dict)
    """Logs that are not open, and cannot be opened again before they are replaced."""
    unfinished: dict[TopicIdPartition, str] = field(default_factory=dict)
    """Logs that could not be created or deleted as a whole, on a full disk for example, with the names of their topics."""
    writing: asyncio.Lock = field(default_factory=asyncio.Lock)
    partitions: dict[TopicIdPartition, Partition] = field(default_factory=dict)
    opening: int = 0
    leaving: int = 0
    """Logs that have left `partitions`, but are still open under their own names."""
    failed: StorageError | None = None
    checkpointer: JournalCheckpointer = field(init=False)
    copies: DamagedCopies = field(init=False)
    disputed: set[TopicIdPartition] = field(init=False)
    """Found logs that are listed under another topic id. Either id may be damaged, so they are never deleted."""
    _late_sync: LateSync = field(init=False)
    found_by_name: dict[LogName, TopicIdPartition] = field(init=False)
    """`found` indexed by name, which is unique within a directory."""
    _summed: tuple[float, int] = (float("-inf"), 0)
    """When the sizes of the logs were last summed, and the sum."""

    def __post_init__(self) -> None:
        self.found_by_name = {(topic, int(key.partition)): key for key, topic in self.found.items()}
        self.disputed = {self.found_by_name[name] for name in self.lost if name in self.found_by_name}
        self._late_sync = LateSync(self.sync_state, pause_s=AFTER_SEGMENTS_S, of=self.directory.path)
        self._use_state_file()

    def lacks(self, key: TopicIdPartition) -> bool:
        """Whether this log is missing, and may still return with its disk."""
        return any((log.topic_id, name[1]) == key for name, log in self.lost.items())

    def strike(self, name: LogName) -> None:
        """Stop expecting a missing log in the directory."""
        if self._give_up(name) and name not in self.found_by_name:
            self.directory.state.remove(name)

    def _give_up(self, name: LogName) -> bool:
        """False if the log was not missing. Its folder may exist elsewhere, so the loss of its entries is logged."""
        log = self.lost.pop(name, None)
        if log is None or log.topic_id is None:
            return log is not None
        if self.checkpointer.has_entries(key := TopicIdPartition(log.topic_id, PartitionIndex(name[1]))):
            self.checkpointer.drop_entries(key)
            _log.warning(
                "%s has records of %s-%d, whose folder is missing. They are dropped, because the cluster has deleted "
                "or replaced that log: a copy of the folder may lack them",
                self.journal.path,
                *name,
            )
        return True

    # The saved state

    async def begin_state_file(self) -> None:
        """Move from the text files to the checksummed state. On a full disk, a later call does."""
        with suppress(DiskFullError):
            async with self.checkpointer.at_rest(), self.writing:
                if self.directory.state_file is None and self.is_there():
                    with self.taking_offline(StorageError, unless=DiskFullError):
                        self.begin_state_file_now()
                        await in_slices(self._move_logs_to_state_file)

    def begin_state_file_now(self) -> None:
        """No checkpoint may be running."""
        head = self.journal.head
        self.directory.begin_state_file(None if head is None else ExpectedJournal(*head))
        self._use_state_file()

    def _use_state_file(self) -> None:
        if (file := self.directory.state_file) is not None:
            self.journal.state, file.on_unsynced = file, self._late_sync.request

    def _move_logs_to_state_file(self) -> None:
        for partition in self.online():
            try:
                self.keep_state_of(partition.log)
            except (CorruptionError, FileError) as error:
                partition.take_offline(error)

    def keep_state_of(self, log: Log) -> None:
        if (file := self.directory.state_file) is not None:
            log.keep_state_in(file, self.journal.head)

    def note_final(self, name: LogName) -> None:
        """This log cannot be opened. After a clean stop, its saved end is exactly where it ended."""
        state = self.directory.state
        if self.directory.was_clean and (log := state.logs.get(name)) and log.durable_end is not None:
            state.set(name, log._replace(is_final=True))

    def drop_offsets_of_deleted(self, topics: Container[TopicId]) -> None:
        """Drop the offsets of all logs that cannot return, so that one write of each checkpoint serves all topics that
        reuse their names. A state file needs no such write.
        """
        state = self.directory.state
        for name, log in list(state.logs.items()) if self.directory.state_file is None else ():
            if log.topic_id is not None and log.topic_id not in topics and name not in self.lost:
                state.set(name, LogState(log.topic_id, log.since))

    async def forget(self, name: LogName) -> None:
        """Durably remove what is known under this name, so that a new log never inherits from an older one."""
        self._give_up(name)
        async with self.writing:
            with self.taking_offline(StorageError, unless=DiskFullError):
                await self.directory.state.forget(name, in_slices)

    async def sync_state(self) -> None:
        """Make durable what the logs and the journal have noted in the state file. Raises as `save`."""
        if (file := self.directory.state_file) is not None:
            with self.taking_offline(StorageError, unless=DiskFullError):
                await file.sync()

    async def save(self, partitions: Iterable[Partition] | None = None, *, with_segments: bool = False) -> None:
        """Bring the state of these logs, or of all, up to date. It also detects that the directory has disappeared.

        Raises:
            StorageError: the write failed; unless the disk is full, the directory is offline.
        """
        async with self.writing:
            if not self.is_there():
                raise StorageError(f"the log directory {self.directory.path} is offline: {self.failed}")
            chosen = list(self.partitions.values() if partitions is None else partitions)
            with self.taking_offline(StorageError, unless=DiskFullError):
                waiting = await in_slices(self._describe, chosen, with_segments)
                await self.directory.state.save(in_slices)
                await in_slices(self._tell_saved, waiting)

    async def save_moved(self) -> None:
        """As `save`, for the logs whose offsets have moved. It runs every few seconds, and most logs are idle."""
        await self.save(await in_slices(self._moved))

    def _moved(self) -> list[Partition]:
        logs, moved = self.directory.state.logs, []
        for each in sliced_sparsely(list(self.partitions.values())):
            saved = logs.get(each.name)
            if saved is not None and each.log.has_moved_since(saved):
                moved.append(each)
        return moved

    def _describe(self, partitions: list[Partition], with_segments: bool) -> list[tuple[Partition, LogState]]:
        """Return the logs that wait for this save, each with what is saved of it."""
        state, waiting = self.directory.state, []
        for each in sliced(partitions):
            if self.holds(each):
                described = each.log.describe(state.logs[each.name], with_segments=with_segments)
                state.set(each.name, described)
                if each.log.saved.awaits_save:
                    waiting.append((each, described))
        return waiting

    def _tell_saved(self, waiting: list[tuple[Partition, LogState]]) -> None:
        for each, saved in sliced(waiting):
            if self.holds(each) and each.offline is None:
                each.log.saved.on_saved(saved, each.log.describe(saved))

    # The partitions

    def holds(self, partition: Partition) -> bool:
        """False once the log is being deleted or set aside."""
        return self.partitions.get(partition.topic_partition) is partition

    async def before_removal(self, partition: Partition) -> None:
        """Wait for the log's syncs. If a stop cancels this, the log stays behind unsynced, so that stop is not clean."""
        self.leaving += 1
        await self.checkpointer.before_removal(partition)
        self.leaving -= 1

    def online(self) -> Iterator[Partition]:
        """The partitions that are online when their turn comes. May pause."""
        return (each for each in sliced(list(self.partitions.values())) if each.offline is None and self.holds(each))

    def _close_logs(self) -> None:
        refusal: DiskFullError | None = None
        for partition in sliced(list(self.partitions.values())):
            try:
                partition.log.close()
            except DiskFullError as error:
                refusal = error
            except FileError as error:
                partition.take_offline(error)
        if refusal is not None:
            raise refusal

    async def close(self, broker_epoch: BrokerEpoch) -> None:
        await self.checkpointer.close()
        await in_slices(self._close_logs)
        await self.save(with_segments=True)
        # A log that was never opened was never recovered, and a clean marker would make the next start trust it.
        known = self.directory.was_clean or (self.found.keys() <= self.partitions.keys() and not self.lost)
        is_whole = not self.damaged and all(each.offline is None for each in self.partitions.values())
        if self.failed is None and known and is_whole and not self.leaving:
            never_registered = broker_epoch == NO_BROKER_EPOCH
            self.directory.mark_clean(self.directory.previous_broker_epoch if never_registered else broker_epoch)

    def release(self) -> None:
        """Write nothing more, and unlock the directory."""
        self.checkpointer.stop()
        self.sweeper.stop()
        self.copies.stop()
        self._late_sync.stop()
        self.space.close()
        self.directory.close()

    # Failures

    def using_device(self) -> AbstractContextManager[None]:
        """Guard work on the files of single logs: only an error of the device takes the directory offline."""
        return self.taking_offline(StorageError, unless=(DiskFullError, FileError))

    def is_there(self) -> bool:
        """False if the directory is offline. A directory that has disappeared is taken offline."""
        if self.failed is None:
            with suppress(StorageError), self.taking_offline(StorageError):
                self.directory.check()
        return self.failed is None

    @contextmanager
    def taking_offline(
        self, failures: type[StorageError], *, unless: type[StorageError] | tuple[type[StorageError], ...] = ()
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
        if isinstance(error, FileError):
            error = StorageError(str(error))  # a file that all logs need has failed, but no log is damaged
        self.failed = error
        self.sweeper.stop()  # the journal has the acknowledged bytes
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
        """May pause."""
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
