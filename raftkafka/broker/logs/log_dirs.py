"""The log directories of this broker: opens, deletes, checkpoints and cleanly closes their logs.

A directory that fails or disappears stays offline until the process ends, because after a failed sync data may
be lost even if a retry succeeds. The other directories keep working. A full disk is not a failure: its data can be read
(see `disk_space`). Operations on all logs run in slices.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.cache_sweeper import CACHE_MAX_BYTES
from raftkafka.broker.logs.directory_opener import DirectoryOpener
from raftkafka.broker.logs.directory_table import DirectoryTable
from raftkafka.broker.logs.found_logs import FoundLogs
from raftkafka.broker.logs.history_files import HistoryFiles
from raftkafka.broker.logs.journal_writer import JournalWriter, journaled_logs_max
from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.logs.log_opener import LogOpener
from raftkafka.broker.logs.log_remover import LogRemover
from raftkafka.broker.logs.reporting import progress_callback
from raftkafka.broker.logs.retention import Retention
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.errors import (
    DiskFullError,
    FileError,
    StartupError,
    StorageError,
    UnfitSettingsError,
)
from raftkafka.model.ids import BrokerEpoch, DirectoryId, TopicIdPartition
from raftkafka.ports.clock import Clock
from raftkafka.ports.disk import Disk
from raftkafka.ports.probe import LogDirectoryStatistics, Probe
from raftkafka.settings.values import FlushPolicy
from raftkafka.storage.directory.log_directory import LogDirectory
from raftkafka.storage.log import Log
from raftkafka.storage.replica.uncommitted import Backlog

_log = logging.getLogger("raftkafka.log")


class LogDirs:
    """All log directories of a broker, as the rest of the node sees them. Implements `reconciler.OpensPartitions`.

    It starts, checkpoints and closes the directories. `LogOpener`, `LogRemover` and `Retention` work on single logs.
    """

    def __init__(
        self,
        *,
        live: LiveSettings,
        disk: Disk,
        clock: Clock,
        probe: Probe,
        now: Callable[[], float],
        new_id: Callable[[], bytes],
        isr_may_change: Callable[[Partition], None],
        went_offline: Callable[[], None],
        on_all_failed: Callable[[StorageError], None],
    ) -> None:
        """Lock and identify every directory.

        Raises:
            StartupError: a directory is locked, damaged, or belongs to another broker or cluster.
        """
        self._live = live
        self._settings = settings = live.file
        self._disk = disk
        self._clock = clock
        self._now = now
        self._new_id = new_id
        self._isr_may_change = isr_may_change
        self._went_offline = went_offline
        self._on_all_failed = on_all_failed
        self._is_in_use = False
        """Whether the node has begun to serve. Until then, the release that wrote the directories can still open them."""
        self._journaled_max = journaled_logs_max(disk, len(settings.log_dirs))
        self._table = DirectoryTable()
        self._dirs = self._table.dirs
        self._dir_of = self._table.dir_of
        self._unusable: dict[str, StorageError] = {}
        """Log directories that could not be opened; they are offline."""
        self.backlog = Backlog()
        self.found = FoundLogs(node_id=settings.node_id, disk=disk, dirs=self._dirs, dir_of=self._dir_of, new_id=new_id)
        self.history = HistoryFiles(disk, self._dirs)
        self._directory_opener = DirectoryOpener(
            disk=disk,
            probe=probe,
            journal_bytes=settings.log.journal_bytes,
            journaled_logs_max=self._journaled_max,
            cache_bytes=min(CACHE_MAX_BYTES // len(settings.log_dirs), settings.log.journal_bytes // 2),
            wants_journal=self._wants_journal,
            new_id=new_id,
            on_space_change=went_offline,
            on_failure=self._failed,
        )
        self._opener = LogOpener(
            self._table,
            history=self.history,
            live=live,
            disk=disk,
            clock=clock,
            now=now,
            begin_state_file=self._begin_state_file,
            new_partition=self._new_partition,
        )
        self._remover = LogRemover(self._table, history=self.history, node_id=settings.node_id, new_id=new_id)
        self._retention = Retention(clock)
        self.links = self._opener.links
        """The targets of the partition directories that are symbolic links, each with its log directory."""
        self.cluster_id = ""
        try:
            for path in settings.log_dirs:
                self._open_if_usable(self._disk.real_path(str(path.absolute())))
            if not self._dirs:
                raise StartupError(
                    "; ".join(
                        [f"the log directory {path} cannot be used: {error}" for path, error in self._unusable.items()]
                    )
                )
            self.found.match_moved_logs()
        except StorageError as error:
            self.release()
            raise StartupError(str(error)) from error
        except StartupError:
            self.release()
            raise

    def _open_if_usable(self, path: str) -> None:
        """Open a log directory, or leave it offline if its disk fails.

        Raises:
            DiskFullError: the directory is intact, and a later start may succeed.
            StartupError: as the constructor.
        """
        try:
            self._dirs.append(self._open_directory(path))
        except DiskFullError:
            raise
        except StorageError as error:
            self._unusable[path] = error
            _log.error("the log directory %s is offline, it cannot be used: %s", path, error)

    def _open_directory(self, path: str) -> OpenLogDir:
        directory = LogDirectory.open(
            self._disk,
            path,
            cluster_id=self.cluster_id,
            broker_id=self._settings.node_id,
            new_directory_id=DirectoryId(self._new_id()),
            acknowledges_unsynced=self._settings.log.flush_policy is not FlushPolicy.GROUP,
        )
        self.cluster_id = self.cluster_id or directory.identity.cluster_id
        try:
            opened = self._directory_opener.open(directory)
            for key, topic in list(opened.found.items()):
                self._dir_of[key] = self.found.newer_copy(key, topic, opened)
        except BaseException:
            directory.close()
            raise
        return opened

    def _wants_journal(self) -> bool:
        log = self._settings.log
        return log.flush_policy is FlushPolicy.GROUP and min(log.journal_bytes, self._journaled_max) > 0

    def image_is_current(self, image: Image) -> None:
        """Called once `image` includes the current registration."""
        self._is_in_use = True
        self._opener.broker_epoch = image.brokers[self._settings.node_id].epoch
        self.found.report_missing(image)

    def holds(self, key: TopicIdPartition) -> bool:
        """True for a partition whose log is here."""
        return key in self._dir_of

    def stamp(self, cluster_id: str) -> None:
        """Write the cluster id to directories that do not have it yet.

        Raises:
            StartupError: a directory belongs to another cluster.
        """
        for opened in self._dirs:
            identity = opened.directory.identity
            if identity.cluster_id == cluster_id:
                continue
            if identity.cluster_id:
                raise UnfitSettingsError(
                    f"the log directory {opened.directory.path} belongs to cluster {identity.cluster_id}, "
                    f"this is cluster {cluster_id}"
                )
            opened.directory.state.save_identity(replace(identity, cluster_id=cluster_id))
        self.cluster_id = cluster_id

    def writer_of(self, partition: Partition) -> JournalWriter:
        return self._dir_of[partition.topic_partition].writer

    # The interface that the reconciler uses

    def check_arrivals(self, image: Image) -> None:
        """Call it before `open`. See `FoundLogs.check_arrivals`."""
        self.found.check_arrivals(image)

    async def open(self, key: TopicIdPartition, topic: Topic) -> Partition:
        """The replica of a partition, with its log open. See `LogOpener.open`."""
        self._is_in_use = True
        if not self.holds(key):
            await self._remover.delete_predecessor(key, topic.name)
        return await self._opener.open(key, topic)

    def configure(self, partition: Partition, topic: Topic) -> None:
        """Apply the current topic configs and broker settings to the log."""
        config = self._opener.config_of(topic)
        if partition.log.config is not config:
            partition.reconfigure(config)

    async def delete(self, partition: Partition) -> None:
        """Remove the log of a partition. See `LogRemover.delete`."""
        await self._remover.delete(partition)

    async def set_aside(self, key: TopicIdPartition, state: PartitionState) -> None:
        """Take a damaged log out of use. See `LogRemover.set_aside`."""
        await self._remover.set_aside(key, state)

    async def delete_strays(self, image: Image) -> None:
        """Delete the logs that the image does not assign to this broker."""
        await self._remover.delete_strays(image)

    def _new_partition(self, opened: OpenLogDir, log: Log) -> Partition:
        settings = self._settings
        return Partition(
            log=log,
            topic=log.topic,
            node_id=settings.node_id,
            flusher=opened.writer,
            flush_policy=settings.log.flush_policy,
            high_watermark=opened.directory.state.logs[log.name].high_watermark,
            now=self._now,
            lag_time_max_s=settings.replica.lag_time_max_ms / 1000,
            isr_may_change=self._isr_may_change,
            went_offline=self._went_offline,
            device_failed=self.device_failed,
            space=opened.space,
            backlog=self.backlog,
            has_registry=settings.schema_registry_listener is not None,
        )

    async def _begin_state_file(self, opened: OpenLogDir) -> None:
        if self._is_in_use and opened.directory.state_file is None:
            await opened.begin_state_file()

    # Maintenance

    async def checkpoint_watermarks(self) -> None:
        await self._table.in_each(self._begin_state_file)
        await self._table.in_each(OpenLogDir.save_moved)

    async def checkpoint_recovery_points(self) -> None:
        """Sync dirty logs, then record the offsets at which crash recovery can start."""
        with suppress(StorageError):  # a full disk must not hold up the recovery points
            await self._table.in_each(lambda opened: opened.checkpointer.checkpoint())
        await self.flush_all()
        await self._table.in_each(lambda opened: opened.save(with_segments=True))

    async def checkpoint_log_starts(self) -> None:
        await self._table.in_each(OpenLogDir.save_moved)

    async def save_log_starts(self, partitions: Iterable[Partition]) -> None:
        """Make the log starts of these partitions durable (DeleteRecords), then remove the segments that are entirely
        below them.

        Raises:
            StorageError: a write failed.
        """
        moved: dict[OpenLogDir, list[Partition]] = {}
        for partition in partitions:
            opened = self._dir_of.get(partition.topic_partition)
            if opened is not None:
                moved.setdefault(opened, []).append(partition)
        for opened, here in moved.items():
            try:
                await opened.save(here)
            except DiskFullError:
                # Delete the segments first to free space for the checkpoint. The request is not answered yet.
                await in_slices(self._retention.apply, opened, here)
                await opened.save(here)
            await in_slices(self._retention.apply, opened, here)

    def contents(self) -> list[tuple[LogDirectoryStatistics, tuple[Partition, ...]]]:
        """Each directory with its partitions. May pause."""
        opened = [(each.statistics(), tuple(each.partitions.values())) for each in self._dirs]
        return [*opened, *((_offline(path), ()) for path in self._unusable)]

    def online_partitions(self) -> list[Partition]:
        return [each for opened in self._table.online() for each in opened.partitions.values() if each.offline is None]

    async def save_cleaner_offset(self, partition: Partition) -> None:
        """Note how far the log has been compacted."""
        opened = self._dir_of.get(partition.topic_partition)
        if opened is not None and opened.failed is None:
            await opened.save(with_segments=True)

    async def sync_files(self, partition: Partition) -> None:
        """Sync the segments of one log, even if the journal has their records."""
        opened = self._dir_of.get(partition.topic_partition)
        if opened is not None and opened.failed is None and opened.holds(partition) and partition.offline is None:
            opened.flusher.request(partition)
            await opened.flusher.next_sync([partition])

    async def flush_all(self) -> None:
        def request_in(opened: OpenLogDir) -> None:
            for partition in opened.online():
                if not partition.log.is_saved:
                    opened.flusher.request(partition)

        for opened in self._table.responsive():
            await in_slices(request_in, opened)
            await opened.flusher.next_sync(on_progress=progress_callback())

    async def delete_old_segments(self) -> None:
        """Retention, over whole closed segments below the high watermark."""

        async def delete_in(opened: OpenLogDir) -> None:
            await in_slices(self._retention.apply, opened, list(opened.partitions.values()))
            await opened.save()

        await self._table.in_each(delete_in)

    async def catch_up_retention(self, partition: Partition) -> None:
        """The retention check that a compaction has put off."""
        opened = self._dir_of.get(partition.topic_partition)
        if opened is not None and opened.failed is None:
            await in_slices(self._retention.apply, opened, [partition])
            await opened.save([partition])

    def expiry_cutoff_ms(self) -> int:
        """A producer that has not written after this time is due to expire."""
        return self._clock.now_ms() - self._live.log.producer_id_expiration_ms

    async def expire_producers(self) -> None:
        """Forget idempotent producers that have been idle for `producer.id.expiration.ms`."""
        expiration_ms = self._live.log.producer_id_expiration_ms

        def expire_in(opened: OpenLogDir) -> None:
            for partition in opened.online():
                with background.contained(TaskKind.PRODUCER_EXPIRY, of=partition):
                    partition.log.cleanup.expire_producers(now_ms=self._clock.now_ms(), expiration_ms=expiration_ms)
                runner.progressed()

        for opened in self._table.online():
            await in_slices(expire_in, opened)

    # Shutdown

    async def close(self, *, broker_epoch: BrokerEpoch) -> None:
        """Sync and close everything; a directory where that worked is marked as cleanly closed."""
        self._table.is_closing = True
        try:
            await self._table.in_each(self._begin_state_file)
            await self.history.save_all()
            await self.flush_all()
            await self._table.in_each(lambda opened: opened.close(broker_epoch))
        except StorageError as error:
            _log.error("not closed cleanly: %s", error)
        finally:
            self.release()

    def abandon(self, broker_epoch: BrokerEpoch | None = None) -> None:
        """Leave the directories of a start that has opened no log unchanged, including the clean-shutdown marker.

        `broker_epoch` is that of a registration of this start. With the earlier one, the disk would pass for an old copy.
        """
        for opened in self._dirs:
            if opened.directory.was_clean:
                opened.directory.mark_clean(broker_epoch or opened.directory.previous_broker_epoch)
        self.release()

    def drop(self) -> None:
        """As when the process is killed: close the files as they are; nothing more is written, synced or marked."""
        killed = StorageError("the node was killed")
        for opened in self._dirs:
            for partition in opened.partitions.values():
                partition.log.take_offline(killed)
                partition.log.close()
        self.release()

    def release(self) -> None:
        for opened in self._dirs:
            opened.release()

    # Failures

    def device_failed(self, partition: Partition, error: StorageError) -> None:
        """Take the whole directory offline after a write or sync failed outside the flusher: the device may have lost
        other data too. An error of one file concerns only its partition.
        """
        opened = self._dir_of.get(partition.topic_partition)
        if opened is None or not opened.holds(partition):
            return  # deleted meanwhile, and its files with it
        if isinstance(error, FileError):
            opened.is_there()  # all files may have gone with this one, and then this log is not damaged
            cause = opened.failed or error
            partition.log.take_offline(cause)
            partition.take_offline(cause)
            return
        if opened.failed is None:
            _log.error("%s: %s, the log directory %s goes offline", partition, error, opened.directory.path)
        opened.fail(error)

    def _failed(self, error: StorageError) -> None:
        if not self._table.online():
            self._on_all_failed(error)


def _offline(path: str) -> LogDirectoryStatistics:
    return LogDirectoryStatistics(path=path, is_online=False, size_bytes=0, free_bytes=None, capacity_bytes=None)
