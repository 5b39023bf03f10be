"""Keeps what the next start will know of one log in step with the log's changes.

Invariant: the saved state never claims more than the files hold. So a fact is noted after it has become true,
and is durably withdrawn before it becomes false. Below feature level 14, files of the log itself withdraw the facts.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from raftkafka.model.errors import DiskFullError, FileError
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Disk
from raftkafka.storage.directory.state import LogName, LogState
from raftkafka.storage.directory.state_file import StateFile
from raftkafka.storage.journal import voids
from raftkafka.storage.journal.layout import Head
from raftkafka.storage.segment.segment import base_offsets, file_name

RECOVERY_LIMIT_FILE: Final = "recovery-point-limit"
"""Below level 14, it caps the recovery point of a truncated log until the next checkpoint."""
START_SUFFIX: Final = ".start"
"""An empty file `<offset>.start` says that the segments below were deleted on purpose, until the state has that start.
It needs neither a sync nor a block, so retention works on a full disk."""
IMPORTED_SUFFIX: Final = ".imported"
"""An empty file `<offset>.imported` says that the log was imported up to this offset, so no leader need have it."""


class SavedLog:
    """`file` is set while the log is open and a state file describes it. Methods raise StorageError."""

    def __init__(self, disk: Disk, directory: str, name: LogName, files: Sequence[str] = ()) -> None:
        """`files` is the listing of `directory`."""
        self._disk = disk
        self._directory = directory
        self._name = name
        self._has_recovery_limit = RECOVERY_LIMIT_FILE in files
        self._start_marks = base_offsets(files, START_SUFFIX)
        self.imported_end = max(base_offsets(files, IMPORTED_SUFFIX), default=0)
        self.file: StateFile | None = None

    def forget_import(self) -> None:
        self._disk.remove(f"{self._directory}/{file_name(self.imported_end, IMPORTED_SUFFIX)}")
        self.imported_end = 0

    @property
    def doubt(self) -> str:
        return "" if self.file is None else self.file.logs[self._name].doubt

    def confirm(self) -> None:
        """A leader has found the log complete."""
        if self.file is not None:
            self.file.set(self._name, self.file.logs[self._name]._replace(doubt=""))
            self.file.write_ahead()

    def before_cut(self, base_offset: int, end: int) -> None:
        """The log is about to end at `end`, in the segment `base_offset`. After a DiskFullError, nothing has changed."""
        if self.file is None:
            standing = load_recovery_limit(self._disk, self._directory)
            if standing is None or base_offset < standing:
                self._disk.write_atomic(f"{self._directory}/{RECOVERY_LIMIT_FILE}", b"0\n%d\n" % base_offset)
            self._has_recovery_limit = True
            return
        log = self.file.logs[self._name]
        shorter = log._replace(
            recovery_point=Offset(min(log.recovery_point, base_offset)),
            high_watermark=Offset(min(log.high_watermark, end)),
            cleaned_until=Offset(min(log.cleaned_until, end)),
            durable_end=Offset(min(log.durable_end or 0, end)),
            segments=tuple([each for each in log.segments if each.base_offset < base_offset]),
        )
        self.file.set_now(self._name, shorter)

    async def before_swap(self, start: int, end: int) -> None:
        """Compaction is about to replace the segments between these offsets."""
        if self.file is not None:
            log = self.file.logs[self._name]
            others = tuple([each for each in log.segments if not start <= each.base_offset < end])
            self.file.set(self._name, log._replace(segments=others, is_sparse=True))
            await self.file.sync()

    def before_start(self, offset: int) -> None:
        """The segments below `offset` are about to be removed."""
        if self.file is None or offset in self._start_marks:
            return
        with suppress(DiskFullError):
            self._disk.open(self._mark_path(offset), create=True).close()
            self._drop_start_marks()
            self._start_marks.append(offset)

    def after_restart(self, offset: Offset) -> None:
        """The log is empty and begins at `offset`. A higher start from before would hide its new records."""
        if self.file is not None and offset < (log := self.file.logs[self._name]).start:
            self.file.set(self._name, log._replace(start=offset))
            with suppress(DiskFullError):
                self.file.sync_now()

    def add_void(self, head: Head, void: voids.Void) -> None:
        """Durably keep a replay of the journal out of a range, and drop the voids that concern no live commit."""
        if self.file is None:
            voids.add_void(self._disk, self._directory, head, void)
            return
        log, expected = self.file.logs[self._name], self.file.directory.journal
        if expected is None:
            self.file.sync_now()  # the journal is being removed, and no start may replay it any more
        else:
            earlier = log.voids if log.voided_journal == head.journal_id else ()
            live = [each for each in earlier if each.before_sequence > expected.first_live]
            self.file.set_now(self._name, log._replace(voids=(*live, void), voided_journal=head.journal_id))

    @property
    def awaits_save(self) -> bool:
        return self._has_recovery_limit or bool(self._start_marks)

    def on_saved(self, saved: LogState, current: LogState) -> None:
        """Remove the files that the durable state `saved` has made needless."""
        # A log that was truncated meanwhile still needs its limit: the checkpoint exceeds its end.
        is_covered = current.recovery_point >= saved.recovery_point and current.cleaned_until >= saved.cleaned_until
        with suppress(FileError):  # the next save tries again
            if self._has_recovery_limit and is_covered:
                self._disk.remove(f"{self._directory}/{RECOVERY_LIMIT_FILE}")
                self._has_recovery_limit = False
            if saved.start == current.start:
                self._drop_start_marks()

    def _drop_start_marks(self) -> None:
        while self._start_marks:
            self._disk.remove(self._mark_path(self._start_marks[-1]))
            self._start_marks.pop()

    def _mark_path(self, offset: int) -> str:
        return f"{self._directory}/{file_name(offset, START_SUFFIX)}"


def load_recovery_limit(disk: Disk, directory: str) -> Offset | None:
    """The current limit, or 0 if its file is malformed, because no offset is then known to be safe."""
    path = f"{directory}/{RECOVERY_LIMIT_FILE}"
    if not disk.exists(path):
        return None
    lines = disk.read_file(path).split(b"\n")
    if len(lines) == 3 and lines[0] == b"0" and lines[1].isdigit():
        return Offset(int(lines[1]))
    return Offset(0)
