"""Opens the log of a replica: chooses its directory, creates or recovers it, and derives its config.

Invariant: a new log inherits nothing from an older log of the same name, in any directory.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import replace

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.logs.directory_table import DirectoryTable
from raftkafka.broker.logs.history_files import HistoryFiles
from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.logs.moved_logs import WITHOUT_JOURNAL
from raftkafka.broker.logs.reporting import run_step
from raftkafka.broker.partitions.partition import Partition
from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.model.disk_room import roomiest
from raftkafka.model.errors import (
    CorruptionError,
    DiskFullError,
    StorageError,
    SyncFailedError,
)
from raftkafka.model.escaping import shell_command
from raftkafka.model.ids import NO_BROKER_EPOCH, TopicIdPartition
from raftkafka.ports.clock import Clock
from raftkafka.ports.disk import Disk
from raftkafka.settings.values import FlushPolicy, LogSettings
from raftkafka.storage.config import LogConfig, log_config
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.log import Log
from raftkafka.storage.segment.open_segments import OpenSegments


class LogOpener:
    """Opens the logs of all of a node's directories."""

    def __init__(
        self,
        table: DirectoryTable,
        *,
        history: HistoryFiles,
        live: LiveSettings,
        disk: Disk,
        clock: Clock,
        now: Callable[[], float],
        begin_state_file: Callable[[OpenLogDir], Awaitable[None]],
        new_partition: Callable[[OpenLogDir, Log], Partition],
    ) -> None:
        """`begin_state_file` gives a new or old directory its state file, before a log is opened in it."""
        self._table = table
        self._history = history
        self._live = live
        self._settings = live.file
        self._disk = disk
        self._clock = clock
        self._now = now
        self._begin_state_file = begin_state_file
        self._new_partition = new_partition
        self._open_segments = OpenSegments(live.file.log.open_segments_max)
        self._last_config: tuple[LogSettings, Mapping[str, str], LogConfig] | None = None
        self.broker_epoch = NO_BROKER_EPOCH
        """The epoch of this node's registration, which is saved with each log that arrives."""
        self.links: dict[str, str] = {}
        """The targets of the partition directories that are symbolic links, each with its log directory."""

    async def open(self, key: TopicIdPartition, topic: Topic) -> Partition:
        """Open the log of a partition, recovering it after an unclean stop; a new one goes to the emptiest directory."""
        opened = self._table.dir_of.get(key) or self._emptiest(topic.partition(key.partition))
        if not opened.is_there():
            raise StorageError(f"the log directory {opened.directory.path} is offline: {opened.failed}")
        if key in opened.damaged:
            raise CorruptionError(str(opened.damaged[key]))
        self._forget_displaced(opened, key, topic.name)
        # Files may exist from here on, so a retry must choose the same directory.
        self._table.dir_of[key] = opened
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
        """Recover the log that was found at the start, or create an empty one."""
        directory = opened.directory
        name = (topic.name, int(key.partition))
        await self._begin_state_file(opened)
        existed = key in opened.found
        if existed:
            if directory.state.logs.get(name, LogState()).doubt == WITHOUT_JOURNAL:
                remedy = shell_command("rk log repair", directory.path)
                raise CorruptionError(
                    f"its last records may be missing: {WITHOUT_JOURNAL}. Add that directory again. If it is lost, "
                    f"stop the node and run {remedy}"
                )
            target = directory.log_path(*name)
            if target != directory.partition_path(*name):
                self.links[target] = directory.path
            await opened.checkpointer.before_open(key)
            path = await directory.reopen(topic.name, key, since=self.broker_epoch)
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
            config=self.config_of(topic),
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
                if saved.durable_end is None and log.log_end_offset == 0:
                    # A crash has interrupted its creation. A start without a durable end may take a torn tail for
                    # damage. A log with records gets its end from the sync that `_open_in` requests.
                    with suppress(DiskFullError):
                        await opened.sync_state()
            else:
                opened.note_final(name)
        except BaseException:
            log.close(to_be_deleted=True)
            raise
        if is_clean or not existed:
            log.allow_journal()
        return log

    async def _create(self, opened: OpenLogDir, key: TopicIdPartition, topic: str) -> str:
        name = (topic, int(key.partition))
        await self._history.save(opened)
        if opened.checkpointer.may_name(key):
            await opened.directory.void_leftover(topic, key, opened.journal)
        await opened.forget(name)  # first, because after a crash the new log counts as found
        await opened.checkpointer.before_create(key)
        journal = opened.journal if opened.checkpointer.may_name(key) else None
        path = await opened.directory.create(topic, key, since=self.broker_epoch, stale_in=journal)
        for each in self._table.online():
            if each is not opened:
                each.strike(name)
                each.copies.forget(key)
        return path

    async def _open_in(self, opened: OpenLogDir, key: TopicIdPartition, topic: Topic) -> Partition:
        log = await self._open_log(opened, key, topic)
        if opened.failed is not None:
            log.take_offline(opened.failed)  # the failure has reached only the logs that were open
        partition = self._new_partition(opened, log)
        if partition.syncs_always:
            partition.appender.cache = opened.sweeper.cache
        opened.partitions[key] = partition
        if not log.is_saved:
            # Recovered bytes may still be in the page cache only.
            opened.flusher.request(partition)
        if log.offline is not None:
            partition.take_offline(log.offline)
        return partition

    def config_of(self, topic: Topic) -> LogConfig:
        """The current config of a topic's logs. The partitions of a topic come in a row, and share one value."""
        last = self._last_config
        settings = self._live.log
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
            self._table.dir_of.pop(other, None)

    def _emptiest(self, state: PartitionState | None) -> OpenLogDir:
        """The directory with the fewest logs among those with free bytes. The controller relies on `roomiest` for moves."""
        # A removed or unmounted directory would be recreated, possibly on another file system.
        online = [opened for opened in self._table.responsive() or self._table.dirs if opened.is_there()]
        if not online:
            raise StorageError("every log directory is offline")
        online = [each for each in online if each.space.refusal is None] or online
        if len(online) > 1:
            disks = [each.room(self._now()) for each in online]
            is_moving = state is not None and self._settings.node_id in state.adding
            with_room = [] if is_moving else [at for at, each in enumerate(disks) if each.room_bytes > 0]
            online = [online[at] for at in with_room or roomiest(disks)]
        return min(online, key=lambda each: len(each.partitions) + each.opening)
