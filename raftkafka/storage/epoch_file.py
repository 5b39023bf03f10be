"""The `leader-epoch-checkpoint` file of one log. From feature level 14 on, the state file has the epochs instead.

A new file is written beside the old one, included in the log's next group sync and then renamed. Leader
changes, which affect many partitions at once, therefore need no sync on the event loop. Invariant: the recovery point
does not pass `unsaved_from` until the later epochs are durable. Recovery rebuilds the epochs after the recovery point
from the batches.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from raftkafka.model.errors import CorruptionError, DiskFullError, FileError
from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.ports.disk import Disk, File
from raftkafka.storage.replica.epochs import EpochEntry, EpochHistory

EPOCHS_FILE: Final = "leader-epoch-checkpoint"
NEXT_SUFFIX: Final = ".next"


class EpochFile:
    """Keeps the file consistent with `history`. All changes to `history` go through this class."""

    def __init__(self, disk: Disk, directory: str, history: EpochHistory, *, unsaved_from: int | None = None) -> None:
        """`unsaved_from` is the first offset at which the file differs from `history`."""
        self.history = history
        self.unsaved_from = unsaved_from
        self._disk = disk
        self._path = f"{directory}/{EPOCHS_FILE}"
        self._syncing: File | None = None
        self._unsaved_since = unsaved_from
        self._is_retired = False
        self._entries: tuple[EpochEntry, ...] | None = None

    def retire(self) -> None:
        """Write the file no more, because the state of the log has `entries`."""
        self.close()
        self._is_retired = True
        self.unsaved_from = self._unsaved_since = None

    @property
    def entries(self) -> tuple[EpochEntry, ...]:
        """The history as a value. It is kept, because every sync of the log asks for it."""
        if self._entries is None:
            self._entries = self.history.entries()
        return self._entries

    def assign(self, epoch: LeaderEpoch, start_offset: int) -> None:
        if self.history.assign(epoch, Offset(start_offset)):
            self._changed_at(start_offset)

    def truncate_from_start(self, offset: Offset) -> None:
        """Follow a new log start. A stale file is harmless, because its extra epochs end before the log begins."""
        if self.history.truncate_from_start(offset):
            self._changed_at(offset)

    def _changed_at(self, offset: int) -> None:
        self._entries = None
        if self._is_retired:
            return
        self.unsaved_from = offset if self.unsaved_from is None else min(self.unsaved_from, offset)
        self._unsaved_since = offset if self._unsaved_since is None else min(self._unsaved_since, offset)

    def begin_sync(self) -> list[File]:
        """Write unsaved epochs to a new file, and return it to be synced with the log's files."""
        if self.unsaved_from is None:
            return []
        self._abandon()
        try:
            self._syncing = self._disk.open(self._path + NEXT_SUFFIX, create=True)
            self._syncing.truncate(0)
            self._syncing.append((self.history.encode(),))
        except DiskFullError:
            # Do not fail the sync of the records. The recovery point waits until there is space.
            self._abandon()
            return []
        self._unsaved_since = None
        return [self._syncing]

    def end_sync(self, files: Sequence[File]) -> None:
        """Replace the old file with the new one after `files` were synced."""
        if self._syncing is None or self._syncing not in files:
            return
        self._syncing.close()
        self._syncing = None
        self._disk.rename(self._path + NEXT_SUFFIX, self._path)
        self.unsaved_from = self._unsaved_since

    def save(self, end: int) -> None:
        """Durably write the file if it is outdated below the log end.

        An epoch without records needs no sync, because recovery drops it.
        """
        if self.unsaved_from is not None and self.unsaved_from < end:
            self._replace(self.history)

    def cut(self, log_end_offset: Offset) -> None:
        """Before a truncation, durably remove the epochs after the new log end.

        Raises:
            DiskFullError: no epoch was removed.
        """
        shorter = self.history.copy()
        if shorter.truncate_from_end(log_end_offset):
            self._replace(shorter)
            self.history.truncate_from_end(log_end_offset)

    def clear(self) -> None:
        """Like `cut`, but remove all epochs."""
        self._replace(EpochHistory())
        self.history.clear()

    def _replace(self, history: EpochHistory) -> None:
        self._entries = None
        if self._is_retired:
            return
        self._abandon()
        self._disk.write_atomic(self._path, history.encode())
        self.unsaved_from = self._unsaved_since = None

    def close(self) -> None:
        if self._syncing is not None:
            self._syncing.close()
            self._syncing = None

    def _abandon(self) -> None:
        """Drop a new file that no sync has confirmed."""
        if self._syncing is not None:
            self.close()
            self._disk.remove(self._path + NEXT_SUFFIX)


def load_epochs(disk: Disk, directory: str, names: Sequence[str]) -> EpochHistory | None:
    """Load the epochs from the newest complete file. Return None if they must be rebuilt from the batches.

    `names` is the directory listing. A complete new file wins, because it was about to replace the old one.
    """
    path = f"{directory}/{EPOCHS_FILE}"
    if EPOCHS_FILE + NEXT_SUFFIX in names:
        newer = _decode(disk, path + NEXT_SUFFIX)
        if newer is not None:
            disk.rename(path + NEXT_SUFFIX, path)
            return newer
        disk.remove(path + NEXT_SUFFIX)
    return _decode(disk, path) if EPOCHS_FILE in names else None


def _decode(disk: Disk, path: str) -> EpochHistory | None:
    try:
        return EpochHistory.decode(disk.read_file(path))
    except CorruptionError, FileError:
        return None
