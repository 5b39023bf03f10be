"""Does for a stopped node what its start would do first: writes the journal's bytes into the segments, and removes it.

Layer 5. Invariants: the journal is removed only after its bytes are synced in their segments, and after any loss is
recorded. A replay that was interrupted can be repeated, also by the node.
"""

from __future__ import annotations

import re
from contextlib import closing
from pathlib import PurePath

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import CorruptionError, DiskFullError, StartupError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import DirectoryId, NodeId, PartitionIndex, TopicIdPartition
from raftkafka.ports.disk import Disk
from raftkafka.storage.directory.log_directory import LOCK_FILE, META_FILE, LogDirectory
from raftkafka.storage.journal.layout import EXPECTED_FILE, JOURNAL_FILE
from raftkafka.storage.journal.replay import read_journal, replay
from raftkafka.storage.journal.ring import remove_journal


@frozen
class Replayed:
    """What the segments lacked. `losses` are the reasons why acknowledged records may still be missing."""

    restored_bytes: int
    logs: int
    losses: tuple[str, ...]


async def replay_journal(path: str) -> Replayed | None:
    """Replay and remove the journal of the log directory at `path`. Without a journal, change nothing and return None.

    Raises:
        StartupError: `path` is no log directory, is in use, is full, or lacks a log that the journal has bytes of.
        StorageError: a disk operation failed.
    """
    with closing(OsDisk(threads=1)) as disk:
        path = disk.real_path(str(PurePath(path)))
        if not disk.exists(f"{path}/{META_FILE}"):
            raise StartupError(f"{path} is not a log directory of a node: {META_FILE} is missing")
        disk.lock(f"{path}/{LOCK_FILE}").release()  # a node may run without a journal
        if not any(disk.exists(f"{path}/{name}") for name in (JOURNAL_FILE, EXPECTED_FILE)):
            return None  # opening the directory would remove its clean-shutdown marker
        try:
            with closing(_opened(disk, path)) as directory:
                return await _replay(disk, directory)
        except DiskFullError as error:
            raise StartupError(
                f"the disk is too full to replay {path}/{JOURNAL_FILE}: keep this file, make room, and try again"
            ) from error


def _opened(disk: Disk, path: str) -> LogDirectory:
    """Open the directory as its owner. If the owner is unreadable, `LogDirectory.open` says so."""
    owner = re.search(rb"^\s*broker\.id\s*=\s*([0-9]+)", disk.read_file(f"{path}/{META_FILE}"), re.MULTILINE)
    broker_id = NodeId(int(owner[1]) if owner else -1)
    return LogDirectory.open(disk, path, cluster_id="", broker_id=broker_id, new_directory_id=DirectoryId(b""))


async def _replay(disk: Disk, directory: LogDirectory) -> Replayed | None:
    paths = {log.topic_partition: log.path for log in directory.discover()}
    left = read_journal(disk, directory.path, paths)
    if left is None:
        return None
    for (topic, partition), listed in directory.inventory.logs.items():
        key = listed.topic_id and TopicIdPartition(listed.topic_id, PartitionIndex(partition))
        if key in left.pieces and key not in paths:
            raise StartupError(
                f"{directory.path}/{JOURNAL_FILE} has records of {topic}-{partition}, whose directory is missing: "
                "mount it or move it back. If it is lost, start the node instead"
            )
    written, losses = [], [] if left.damage is None else [left.damage]
    for key, path in paths.items():
        try:
            written.append(await replay(disk, disk.real_path(path), left.pieces.get(key, [])))
        except CorruptionError as error:
            losses += [] if str(error) in losses else [str(error)]
    if losses:
        directory.admit_loss()
    await remove_journal(disk, directory.path)
    return Replayed(restored_bytes=sum(written), logs=sum(map(bool, written)), losses=tuple(losses))
