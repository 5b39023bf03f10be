"""The log directories of this broker: opens, deletes, checkpoints and cleanly closes their logs.

Layer 3. A directory that fails or disappears stays offline until the process ends, because after a failed sync data may
be lost even if a retry succeeds. The other directories keep working. A full disk is not a failure: its data can be read
(see `disk_space`). Operations on all logs run in slices.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.damaged_copies import DamagedCopies
from raftkafka.broker.logs.flusher import Flusher
from raftkafka.broker.logs.found_logs import FoundLogs, is_wanted
from raftkafka.broker.logs.history_files import HistoryFiles
from raftkafka.broker.logs.journal_upkeep import JournalUpkeep
from raftkafka.broker.logs.journal_writer import JournalWriter, journaled_logs_max
from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.logs.reporting import PassProblems, progress_callback, run_long_step, run_step
from raftkafka.broker.partitions.disk_space import DiskSpace, Health
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.disk_room import roomiest
from raftkafka.model.errors import (
    CorruptionError,
    DiskFullError,
    FileError,
    StartupError,
    StorageError,
    SyncFailedError,
    UnfitSettingsError,
)
from raftkafka.model.features import LOG_STATE, WRITE_JOURNAL
from raftkafka.model.ids import NO_BROKER_EPOCH, BrokerEpoch, DirectoryId, NodeId, TopicIdPartition
from raftkafka.model.settings.values import FlushPolicy, LogSettings
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.disk import Disk
from raftkafka.ports.probe import LogDirectoryStatistics, Probe
from raftkafka.replica.uncommitted import Backlog
from raftkafka.storage.config import LogConfig, log_config
from raftkafka.storage.directory.log_directory import FoundLog, LogDirectory
from raftkafka.storage.journal.replay import Journaled, read_journal
from raftkafka.storage.journal.ring import Journal
from raftkafka.storage.log import Log
from raftkafka.storage.segment.open_segments import OpenSegments

_log = logging.getLogger("raftkafka.log")

SEGMENTS_AT_ONCE: Final = 4
"""Segments that retention deletes between two marks."""
STRAYS_AT_ONCE: Final = 32
"""Logs that are deleted concurrently share the device's commits."""


class LogDirs:
    """Implements `reconciler.OpensPartitions`."""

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
        feature_level: Callable[[], int],
    ) -> None:
        """Lock and identify every directory.

        Raises:
            StartupError: a directory is locked, damaged, or belongs to another broker or cluster.
        """
        self._live = live
        self._settings = settings = live.file
        self._disk = disk
        self._clock = clock
        self._probe = probe
        self._now = now
        self._new_id = new_id
        self._isr_may_change = isr_may_change
        self._went_offline = went_offline
        self._on_all_failed = on_all_failed
        self._feature_level = feature_level
        self._journaled_max = journaled_logs_max(disk, len(settings.log_dirs))
        self._dirs: list[OpenLogDir] = []
        self._open_segments = OpenSegments(settings.log.open_segments_max)
        self.backlog = Backlog()
        self._dir_of: dict[TopicIdPartition, OpenLogDir] = {}
        self.found = FoundLogs(node_id=settings.node_id, dirs=self._dirs, dir_of=self._dir_of, new_id=new_id)
        self.history = HistoryFiles(disk, self._dirs)
        self._broker_epoch = NO_BROKER_EPOCH
        self._last_config: tuple[LogSettings, Mapping[str, str], LogConfig] | None = None
        self._unusable: dict[str, StorageError] = {}
        """Log directories that could not be opened; they are offline."""
        self._is_closing = False
        self._undeleted = PassProblems(TaskKind.REPLICA_LOG)
        self.links: dict[str, str] = {}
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
            self._dirs.append(self._open_directory(path, self._settings.node_id))
        except DiskFullError:
            raise
        except StorageError as error:
            self._unusable[path] = error
            _log.error("the log directory %s is offline, it cannot be used: %s", path, error)

    def _open_directory(self, path: str, node_id: NodeId) -> OpenLogDir:
        directory = LogDirectory.open(
            self._disk,
            path,
            cluster_id=self.cluster_id,
            broker_id=node_id,
            new_directory_id=DirectoryId(self._new_id()),
            acknowledges_unsynced=self._settings.log.flush_policy is not FlushPolicy.GROUP,
        )
        self.cluster_id = self.cluster_id or directory.identity.cluster_id
        try:
            found = directory.discover()
            arrived = {log.name for log in found} - directory.state.logs.keys()

            def fail(error: StorageError) -> None:
                opened.fail(error)

            disk, probe = self._disk, self._probe
            flusher = Flusher(disk=disk, probe=probe, on_failure=fail)
            journal = Journal(disk, path, size_max_bytes=self._settings.log.journal_bytes)
            opened = OpenLogDir(
                directory=directory,
                flusher=flusher,
                journal=journal,
                writer=JournalWriter(
                    journal, flusher, disk=disk, probe=probe, logs_max=self._journaled_max, on_failure=fail
                ),
                space=DiskSpace(self._disk, path, changed=self._went_offline),
                on_failure=self._failed,
                found={log.topic_partition: log.topic for log in found},
                lost=directory.take_inventory(found),
                arrived=arrived,
            )
            opened.copies = DamagedCopies(disk, opened)
            opened.upkeep = JournalUpkeep(
                journal,
                self._read_journal(directory, found),
                directory=opened,
                writer=opened.writer,
                flusher=flusher,
                disk=disk,
                is_wanted=self._wants_journal,
                new_id=self._new_id,
            )
            for key, topic in list(opened.found.items()):
                self._dir_of[key] = self.found.newer_copy(key, topic, opened)
        except BaseException:
            directory.close()
            raise
        return opened

    def _read_journal(self, directory: LogDirectory, found: list[FoundLog]) -> Journaled | None:
        left = read_journal(
            self._disk, directory.path, {log.topic_partition: log.path for log in found}, directory.state_file
        )
        if left is not None and left.damage is not None:
            _log.error("%s: if the machine has lost power, records in %s may be missing", left.damage, directory.path)
            directory.admit_loss(left.damage, left.in_doubt(directory.state.logs))
        elif left is not None and left.is_torn:
            _log.warning("the journal of %s ends with a write that a crash has left incomplete", directory.path)
        return left

    def _wants_journal(self) -> bool:
        log = self._settings.log
        return (
            log.flush_policy is FlushPolicy.GROUP
            and min(log.journal_bytes, self._journaled_max) > 0
            and self._feature_level() >= WRITE_JOURNAL
        )

    def image_is_current(self, image: Image) -> None:
        """Called once `image` includes the current registration."""
        self._broker_epoch = image.brokers[self._settings.node_id].epoch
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

    async def open(self, key: TopicIdPartition, topic: Topic) -> Partition:
        """Open the log of a partition, recovering it after an unclean stop; a new one goes to the emptiest directory."""
        opened = self._dir_of.get(key) or self._emptiest(topic.partition(key.partition))
        if not opened.is_there():
            raise StorageError(f"the log directory {opened.directory.path} is offline: {opened.failed}")
        if key in opened.damaged:
            raise CorruptionError(str(opened.damaged[key]))
        self._forget_displaced(opened, key, topic.name)
        # Files may exist from here on, so a retry must choose the same directory.
        self._dir_of[key] = opened
        if key not in opened.found:
            opened.unfinished[key] = topic.name
        opened.opening += 1
        try:
            # A retry must not mistake a failed sync for a completed one.
            with opened.taking_offline(SyncFailedError):
                partition = await self._open_in(opened, key, topic)
        except CorruptionError as error:
            if key in opened.found:
                opened.damaged[key] = CorruptionError(str(error))
                opened.note_final((topic.name, key.partition))
            raise
        finally:
            opened.opening -= 1
        opened.unfinished.pop(key, None)
        return partition

    async def _open_log(self, opened: OpenLogDir, key: TopicIdPartition, topic: Topic) -> Log:
        directory, name = opened.directory, (topic.name, int(key.partition))
        await self._follow_feature_level(opened)
        if existed := key in opened.found:
            if (target := directory.log_path(*name)) != directory.partition_path(*name):
                self.links[target] = directory.path
            await opened.upkeep.before_open(key)
            path = await directory.reopen(topic.name, key, since=self._broker_epoch)
        else:
            path = await self._create(opened, key, topic.name)
        saved = directory.state.logs[name]
        # The clean stop says nothing of a log that was copied here since.
        is_copied = directory.state_file is not None and saved.durable_end is None and not saved.recovery_point
        is_clean = directory.was_clean and existed and not is_copied
        log = await Log.open(
            self._disk,
            path,
            topic_partition=key,
            topic=topic.name,
            config=self._config_of(topic),
            clean=is_clean,
            saved=saved,
            now_ms=self._clock.now_ms(),
            acknowledges_unsynced=self._settings.log.flush_policy is not FlushPolicy.GROUP,
            open_segments=self._open_segments,
            journal=opened.journal,
            run=run_step,
        )
        try:
            if log.corruption is None:
                opened.keep_state_of(log)
            else:
                opened.note_final(name)
            if not existed and opened.upkeep.may_name(key):
                log.void_journal()
        except BaseException:
            log.close(to_be_deleted=True)
            raise
        if is_clean or not existed:
            log.allow_journal()
        return log

    async def _create(self, opened: OpenLogDir, key: TopicIdPartition, topic: str) -> str:
        name = (topic, int(key.partition))
        await self.history.save(opened)
        await opened.forget(name)  # first, because after a crash the new log counts as found
        await opened.upkeep.before_create(key)
        path = await opened.directory.create(topic, key, since=self._broker_epoch)
        for each in self._online():
            if each is not opened:
                each.strike(name)
                each.copies.forget(key)
        return path

    async def _follow_feature_level(self, opened: OpenLogDir) -> None:
        if opened.directory.state_file is None and self._feature_level() >= LOG_STATE:
            await opened.begin_state_file()

    async def _open_in(self, opened: OpenLogDir, key: TopicIdPartition, topic: Topic) -> Partition:
        settings = self._settings
        log = await self._open_log(opened, key, topic)
        partition = Partition(
            log=log,
            topic=topic.name,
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
        log.appender.unsynced = opened.writer.waiting
        opened.partitions[key] = partition
        if not log.is_saved:
            # Recovered bytes may still be in the page cache only.
            opened.flusher.request(partition)
        if log.offline is not None:
            partition.take_offline(log.offline)
        return partition

    def configure(self, partition: Partition, topic: Topic) -> None:
        """Apply the current topic configs and broker settings to the log."""
        config = self._config_of(topic)
        if partition.log.config is not config:
            partition.log.reconfigure(config)

    def _config_of(self, topic: Topic) -> LogConfig:
        """The partitions of a topic come in a row, and share one value."""
        last, settings = self._last_config, self._live.log
        if (
            last is None
            or last[0] is not settings
            or last[1] != topic.configs
            or last[2].is_mirror != topic.is_mirrored
        ):
            config = log_config(settings, topic.configs)
            if topic.is_mirrored:
                config = replace(config, retention_ms=-1, retention_bytes=-1, is_mirror=True)
            last = self._last_config = (settings, topic.configs, config)
        return last[2]

    def _forget_displaced(self, opened: OpenLogDir, key: TopicIdPartition, name: str) -> None:
        """Forget the log of an older topic of this name, which `LogDirectory.create` moves aside. The new log takes its
        path, so that path must not be deleted as a stray.
        """
        other = opened.found_by_name.get((name, int(key.partition)), key)
        if other != key and other in opened.found and other not in opened.partitions:
            del opened.found[other]
            self._dir_of.pop(other, None)

    def _emptiest(self, state: PartitionState | None) -> OpenLogDir:
        """The directory with the fewest logs among those with room. The controller relies on `roomiest` for moves."""
        # A removed or unmounted directory would be recreated, possibly on another file system.
        online = [opened for opened in self._responsive() or self._dirs if opened.is_there()]
        if not online:
            raise StorageError("every log directory is offline")
        online = [each for each in online if each.space.refusal is None] or online
        if len(online) > 1:
            disks = [each.room(self._now()) for each in online]
            is_moving = state is not None and self._settings.node_id in state.adding
            with_room = [] if is_moving else [at for at, each in enumerate(disks) if each.room_bytes > 0]
            online = [online[at] for at in with_room or roomiest(disks)]
        return min(online, key=lambda each: len(each.partitions) + each.opening)

    async def delete(self, partition: Partition) -> None:
        """Remove the log of a partition permanently, or set it aside if it may belong to another history.

        Raises:
            StorageError: the deletion failed. If the directory is offline now, its next start removes what is left.
                Otherwise `delete_strays` removes it.
        """
        opened = self._let_go(partition)
        opened.unfinished[partition.topic_partition] = partition.topic
        await opened.before_removal(partition)
        path = opened.directory.partition_path(partition.topic, partition.topic_partition.partition)
        partition.log.close(to_be_deleted=True)
        with opened.using_device():
            if self.history.is_proven(opened, partition.topic_partition):
                await self._delete_directory(opened, path)
            else:
                self._keep_stray(opened, partition.topic_partition, partition.topic)
        del self._dir_of[partition.topic_partition], opened.unfinished[partition.topic_partition]
        _log.debug("%s: deleted", partition)

    async def _delete_directory(self, opened: OpenLogDir, path: str) -> None:
        discarded = await opened.directory.discard(path, unique=self._new_id())
        await run_long_step(partial(opened.directory.remove, discarded))

    def _let_go(self, partition: Partition) -> OpenLogDir:
        """Forget a partition, but keep its location until the log is removed. A later log of the same name inherits
        nothing.
        """
        opened = self._dir_of[partition.topic_partition]
        opened.partitions.pop(partition.topic_partition, None)
        opened.found.pop(partition.topic_partition, None)
        opened.copies.forget(partition.topic_partition)
        return opened

    async def set_aside(self, key: TopicIdPartition, state: PartitionState) -> None:
        """Take a damaged log out of use, whether it is open or not. The next `open` creates an empty one.

        Its files are kept for inspection, unless the disk has no room for both logs. After a StorageError, call it again.
        """
        opened = self._dir_of[key]
        if (partition := opened.partitions.pop(key, None)) is not None:
            opened.found[key], opened.damaged[key] = partition.topic, CorruptionError(str(partition.offline))
            await opened.before_removal(partition)
            partition.log.close(to_be_deleted=True)
        if key not in opened.found:
            return  # its creation has failed
        topic = opened.found[key]
        with opened.using_device():
            kept = opened.directory.set_aside(opened.directory.partition_path(topic, key.partition))
        del self._dir_of[key], opened.found[key], opened.damaged[key]
        _log.warning(
            "%s-%d: the damaged log is kept in %s, a new one is fetched from the leader", topic, key.partition, kept
        )
        await opened.copies.add(key, kept, state)

    async def delete_strays(self, image: Image) -> None:
        """Delete the logs that the image does not assign to this broker: those found at the start, and unfinished ones."""
        for opened in self._online():
            with suppress(StorageError):
                await opened.upkeep.replay()  # some strays are kept
            strays = await in_slices(self._strays, opened, image)
            for start in range(0, len(strays), STRAYS_AT_ONCE):
                if opened.failed is None:
                    some = strays[start : start + STRAYS_AT_ONCE]
                    deletions = [self._delete_stray(opened, key, topic) for key, topic in some]
                    # Wait for all of them, or a retry would meet a deletion in progress.
                    for error in filter(None, await asyncio.gather(*deletions, return_exceptions=True)):
                        raise error
            if opened.failed is None:
                with suppress(StorageError), opened.using_device():
                    await run_long_step(opened.directory.finish_deletions)
            self.history.settle(opened)
        self._undeleted.end_pass()

    async def _delete_stray(self, opened: OpenLogDir, key: TopicIdPartition, topic: str) -> None:
        opened.found.pop(key, None)
        opened.damaged.pop(key, None)
        opened.copies.forget(key)
        opened.unfinished[key] = topic
        try:
            with opened.using_device():
                await self._clear_away(opened, key, topic)
        except StorageError as error:
            if opened.failed is None:
                cause = f"it cannot be deleted, and a restart of the node tries again: {error}"
                self._undeleted.note(f"the unneeded log of {topic}-{key.partition}", cause)
            return
        del opened.unfinished[key]
        self._dir_of.pop(key, None)
        runner.progressed()

    async def _clear_away(self, opened: OpenLogDir, key: TopicIdPartition, topic: str) -> None:
        if opened.directory.has(topic, key):
            if key in opened.disputed or not self.history.is_proven(opened, key):
                self._keep_stray(opened, key, topic)
                return
            _log.info(
                "%s-%d: deleting the log, the partition is no longer assigned to this broker", topic, key.partition
            )
            await self._delete_directory(opened, opened.directory.partition_path(topic, key.partition))

    @staticmethod
    def _keep_stray(opened: OpenLogDir, key: TopicIdPartition, topic: str) -> None:
        kept = opened.directory.set_aside(opened.directory.partition_path(topic, key.partition))
        _log.warning(
            "%s-%d is not assigned to this broker, but %s: the log is kept in %s; remove it if its records are not needed",
            topic,
            key.partition,
            "its topic id may be damaged" if key in opened.disputed else "may belong to another history of the cluster",
            kept,
        )

    def _strays(self, opened: OpenLogDir, image: Image) -> list[tuple[TopicIdPartition, str]]:
        logs = {**opened.found, **opened.unfinished}
        return [
            (key, topic)
            for key, topic in sliced(logs.items())
            if key not in opened.partitions and not is_wanted(image, key, self._settings.node_id)
        ]

    # Maintenance

    async def checkpoint_watermarks(self) -> None:
        await self._in_each(self._follow_feature_level)
        await self._in_each(OpenLogDir.save)

    async def checkpoint_recovery_points(self) -> None:
        """Sync dirty logs, then record the offsets at which crash recovery can start."""
        with suppress(StorageError):  # a full disk must not hold up the recovery points
            await self._in_each(lambda opened: opened.upkeep.checkpoint())
        await self.flush_all()
        await self._in_each(lambda opened: opened.save(with_segments=True))

    async def checkpoint_log_starts(self) -> None:
        await self._in_each(OpenLogDir.save)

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
                # Delete the segments first to make room for the checkpoint. The request is not answered yet.
                await in_slices(self._delete_segments_of, opened, here)
                await opened.save(here)
            await in_slices(self._delete_segments_of, opened, here)

    def _delete_segments_of(self, opened: OpenLogDir, partitions: Iterable[Partition]) -> None:
        for partition in sliced(partitions):
            gone = 0
            while opened.holds(partition) and partition.offline is None:
                gone += (count := self._delete_some_segments(opened, partition))
                runner.progressed()
                if count < SEGMENTS_AT_ONCE:
                    break
                pause()
            if gone:
                _log.info("%s: %d old segments deleted, starts at %d", partition, gone, partition.log.log_start_offset)

    def contents(self) -> list[tuple[LogDirectoryStatistics, tuple[Partition, ...]]]:
        """Each directory with its partitions. May pause."""
        opened = [(each.statistics(), tuple(each.partitions.values())) for each in self._dirs]
        return [*opened, *((_offline(path), ()) for path in self._unusable)]

    def online_partitions(self) -> list[Partition]:
        return [each for opened in self._online() for each in opened.partitions.values() if each.offline is None]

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

        for opened in self._responsive():
            await in_slices(request_in, opened)
            await opened.flusher.next_sync(on_progress=progress_callback())

    async def delete_old_segments(self) -> None:
        """Retention, over whole closed segments below the high watermark."""

        async def delete_in(opened: OpenLogDir) -> None:
            await in_slices(self._delete_segments_of, opened, list(opened.partitions.values()))
            await opened.save()

        await self._in_each(delete_in)

    async def catch_up_retention(self, partition: Partition) -> None:
        """The retention check that a compaction has put off."""
        opened = self._dir_of.get(partition.topic_partition)
        if opened is not None and opened.failed is None:
            await in_slices(self._delete_segments_of, opened, [partition])
            await opened.save([partition])

    def _delete_some_segments(self, opened: OpenLogDir, partition: Partition) -> int:
        try:
            partition.log.cleanup.prepare_retention(now_ms=self._clock.now_ms(), most=SEGMENTS_AT_ONCE)
            if not opened.holds(partition) or partition.offline is not None:
                return 0
            return partition.log.cleanup.delete_old_segments(
                now_ms=self._clock.now_ms(), high_watermark=partition.high_watermark, most=SEGMENTS_AT_ONCE
            )
        except (CorruptionError, StorageError) as error:
            # Retention reads batches for their timestamps. Damage takes this log offline, not the broker.
            partition.take_offline(error)
        except Exception as error:  # noqa: BLE001 - retention continues in the other logs
            background.report(TaskKind.RETENTION, error, of=partition)
        return 0

    async def expire_producers(self) -> None:
        """Forget idempotent producers that have been idle for `producer.id.expiration.ms`."""
        expiration_ms = self._live.log.producer_id_expiration_ms

        def expire_in(opened: OpenLogDir) -> None:
            for partition in opened.online():
                with background.contained(TaskKind.PRODUCER_EXPIRY, of=partition):
                    partition.log.cleanup.expire_producers(now_ms=self._clock.now_ms(), expiration_ms=expiration_ms)
                runner.progressed()

        for opened in self._online():
            await in_slices(expire_in, opened)

    # Shutdown

    async def close(self, *, broker_epoch: BrokerEpoch) -> None:
        """Sync and close everything; a directory where that worked is marked as cleanly closed."""
        self._is_closing = True
        try:
            await self._in_each(self._follow_feature_level)
            await self.history.save_all()
            await self.flush_all()
            await self._in_each(lambda opened: opened.close(broker_epoch))
        except StorageError as error:
            _log.error("not closed cleanly: %s", error)
        finally:
            self.release()

    def abandon(self) -> None:
        """After a failed start, leave the directories unchanged, including the clean-shutdown marker."""
        for opened in self._dirs:
            if opened.directory.was_clean:
                opened.directory.mark_clean(opened.directory.previous_broker_epoch)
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

    # Internals

    def _online(self) -> list[OpenLogDir]:
        return [opened for opened in self._dirs if opened.failed is None]

    def _responsive(self) -> list[OpenLogDir]:
        """A disk that hangs must not hold up the work on the others. Only a stop waits for it."""
        return [opened for opened in self._online() if self._is_closing or opened.space.health is not Health.HUNG]

    async def _in_each(self, work: Callable[[OpenLogDir], Awaitable[None]]) -> None:
        """Run `work` in every responsive directory, then raise the last storage error, if any."""
        refusal: StorageError | None = None
        for opened in self._responsive():
            try:
                await work(opened)
            except StorageError as error:
                refusal = error
            runner.progressed()
        if refusal is not None:
            raise refusal

    def device_failed(self, partition: Partition, error: StorageError) -> None:
        """Take the whole directory offline after a write or sync failed outside the flusher: the device may have lost
        other data too. An error of one file concerns only its partition.
        """
        opened = self._dir_of.get(partition.topic_partition)
        if opened is None or not opened.holds(partition):
            return  # deleted meanwhile, and its files with it
        if isinstance(error, FileError):
            partition.log.take_offline(error)
            partition.take_offline(error)
            opened.is_there()  # all files may have gone with this one
            return
        if opened.failed is None:
            _log.error("%s: %s, the log directory %s goes offline", partition, error, opened.directory.path)
        opened.fail(error)

    def _failed(self, error: StorageError) -> None:
        if not self._online():
            self._on_all_failed(error)


def _offline(path: str) -> LogDirectoryStatistics:
    return LogDirectoryStatistics(path=path, is_online=False, size_bytes=0, free_bytes=None, capacity_bytes=None)
