"""Does for a stopped node what its start would do first: writes the journal's bytes into the segments, and removes it.

Layer 5. Invariants: the journal is removed only after its bytes are synced in their segments, and after any loss is
recorded. A replay that was interrupted can be repeated, also by the node.
"""

from __future__ import annotations

from contextlib import ExitStack, closing
from pathlib import PurePath

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import CorruptionError, DiskFullError, StartupError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import Offset, PartitionIndex, TopicIdPartition
from raftkafka.ports.disk import Disk
from raftkafka.storage.directory.log_directory import LOCK_FILE, META_FILE, LogDirectory
from raftkafka.storage.directory.opening import open_state
from raftkafka.storage.journal.layout import JOURNAL_FILE
from raftkafka.storage.journal.replay import note_replayed, read_journal, replay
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
        if not disk.exists(f"{path}/{JOURNAL_FILE}") and read_journal(disk, path, {}) is None:
            return None  # opening the directory would remove its clean-shutdown marker
        try:
            with closing(_opened(disk, path)) as directory:
                return await _replay(disk, directory)
        except DiskFullError as error:
            raise StartupError(
                f"the disk is too full to replay {path}/{JOURNAL_FILE}: keep this file, make room, and try again"
            ) from error


def _opened(disk: Disk, path: str) -> LogDirectory:
    """Open the directory, whichever broker owns it."""
    with ExitStack() as stack:
        lock = disk.lock(f"{path}/{LOCK_FILE}")
        stack.callback(lock.release)
        directory = LogDirectory(disk, path, lock, stack.enter_context(closing(open_state(disk, path))))
        stack.pop_all()
    return directory


async def _replay(disk: Disk, directory: LogDirectory) -> Replayed | None:
    found, state = directory.discover(), directory.state_file
    paths = {log.topic_partition: log.path for log in found}
    left = read_journal(disk, directory.path, paths, state)
    if left is None:
        return None
    for (topic, partition), listed in directory.state.logs.items():
        key = listed.topic_id and TopicIdPartition(listed.topic_id, PartitionIndex(partition))
        if key in left.pieces and key not in paths:
            raise StartupError(
                f"{directory.path}/{JOURNAL_FILE} has records of {topic}-{partition}, whose directory is missing: "
                "mount it or move it back. If it is lost, start the node instead"
            )
    written, losses = [], [] if left.damage is None else [left.damage]
    for log in found:
        key, is_damaged = log.topic_partition, False
        try:
            written.append(await replay(disk, disk.real_path(log.path), left.pieces.get(key, [])))
        except CorruptionError as error:
            losses.append(str(error))
            is_damaged = True
        note_replayed(state, log.name, left.ends.get(key, Offset(0)), is_damaged=is_damaged)
    if losses:
        directory.admit_loss(losses[0], [] if left.damage is None else left.in_doubt(directory.state.logs))
    await remove_journal(disk, directory.path, state, keeps_file=bool(losses))
    return Replayed(restored_bytes=sum(written), logs=sum(map(bool, written)), losses=tuple(losses))
