"""Puts a locked log directory to use: lists its logs, reads its journal, and builds the objects that sync them.

No log is opened or replayed yet, because only the cluster's metadata says which of them are still needed.
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from raftkafka.broker.logs.cache_sweeper import CacheSweeper
from raftkafka.broker.logs.damaged_copies import DamagedCopies
from raftkafka.broker.logs.flusher import Flusher
from raftkafka.broker.logs.journal_checkpointer import JournalCheckpointer
from raftkafka.broker.logs.journal_writer import JournalWriter
from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.model.errors import (
    StorageError,
)
from raftkafka.model.frozen import frozen
from raftkafka.ports.disk import Disk
from raftkafka.ports.probe import Probe
from raftkafka.storage.directory.log_directory import FoundLog, LogDirectory
from raftkafka.storage.journal.replay import Journaled, read_journal
from raftkafka.storage.journal.ring import Journal

_log = logging.getLogger("raftkafka.log")


@frozen
class DirectoryOpener:
    """Builds the `OpenLogDir` of each of a node's log directories."""

    disk: Disk
    probe: Probe
    journal_bytes: int
    journaled_logs_max: int
    """The most logs of one directory that may rely on its journal."""
    cache_bytes: int
    """The most memory of one directory's write cache."""
    wants_journal: Callable[[], bool]
    new_id: Callable[[], bytes]
    on_space_change: Callable[[], None]
    """Called when a disk fills up, and when it has space again."""
    on_failure: Callable[[StorageError], None]
    """Called when a directory goes offline."""

    def open(self, directory: LogDirectory) -> OpenLogDir:
        """Take stock of `directory`. If this raises, the caller closes the directory."""
        found = directory.discover()
        arrived = {log.name for log in found} - directory.state.logs.keys()

        def fail(error: StorageError) -> None:
            opened.fail(error)

        flusher = Flusher(disk=self.disk, probe=self.probe, on_failure=fail)
        journal = Journal(self.disk, directory.path, size_max_bytes=self.journal_bytes)
        writer = JournalWriter(
            journal, flusher, disk=self.disk, probe=self.probe, logs_max=self.journaled_logs_max, on_failure=fail
        )
        opened = OpenLogDir(
            directory=directory,
            flusher=flusher,
            journal=journal,
            writer=writer,
            sweeper=CacheSweeper(self.disk, directory.path, max_bytes=self.cache_bytes, on_failure=fail),
            space=DiskSpace(self.disk, directory.path, changed=self.on_space_change),
            on_failure=self.on_failure,
            found={log.topic_partition: log.topic for log in found},
            lost=directory.take_inventory(found),
            arrived=arrived,
        )
        opened.copies = DamagedCopies(self.disk, opened)
        opened.checkpointer = JournalCheckpointer(
            journal,
            self._read_journal(directory, found),
            directory=opened,
            writer=writer,
            flusher=flusher,
            disk=self.disk,
            is_wanted=self.wants_journal,
            new_id=self.new_id,
        )
        return opened

    def _read_journal(self, directory: LogDirectory, found: list[FoundLog]) -> Journaled | None:
        """What an earlier process has left in the journal, if anything."""
        paths = {log.topic_partition: log.path for log in found}
        left = read_journal(self.disk, directory.path, paths, directory.state_file)
        if left is None:
            return None
        if left.damage is not None:
            _log.error("%s: the last records in %s may be missing", left.damage, directory.path)
            directory.admit_loss(left.damage, left.in_doubt(directory.state.logs))
        elif left.is_torn:
            _log.warning("the journal of %s ends with a write that a crash has left incomplete", directory.path)
        return left
