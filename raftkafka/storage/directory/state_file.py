"""Keeps the state of a log directory in two copies of one checksummed file, from feature level 14 on.

A change is first made in memory, then appended to both copies, and then synced. Invariants: either copy alone
has every synced change, so the loss of one costs nothing. A failed sync is never retried. See docs/design/storage.md.

Idle logs cost little. The checkpoint of the high watermarks runs every five seconds, and describes only the logs whose
offsets have moved. The checkpoint of the recovery points describes all logs, once a minute.

Retention must work on a full disk, so it announces a new start with an empty file `<offset>.start` until the state has
it.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final

from raftkafka.model.errors import DiskFullError, FileError, StorageError
from raftkafka.ports.disk import Disk, File
from raftkafka.storage.directory.identity import META_FILE, DirectoryIdentity, encode_identity
from raftkafka.storage.directory.state import DirectoryState, LogName, LogState
from raftkafka.storage.directory.state_format import (
    LOGS_PER_LINE,
    STATE_FILES,
    StoredState,
    encode_line,
    encode_snapshot,
)
from raftkafka.storage.steps import RunsSteps, at_once

_log = logging.getLogger("raftkafka.log")

NEXT_SUFFIX: Final = ".next"
GROWTH_MIN_BYTES: Final = 16 << 10
"""The files are rewritten once they have doubled, and have grown by this much."""


class StateFile:
    """`logs` is read-only. Methods that write raise StorageError. After a DiskFullError, the next write tries again."""

    def __init__(self, disk: Disk, path: str, stored: StoredState) -> None:
        """Nothing is written before `open`."""
        self._disk = disk
        self._path = path
        self._paths = [f"{path}/{name}" for name in STATE_FILES]
        self.logs = stored.logs
        self.directory = self._written_directory = stored.directory
        self.on_unsynced: Callable[[], None] = lambda: None
        """Called after `write_ahead`, so that the owner syncs soon."""
        self._content = stored.content
        self._sequence = self._durable = self._removed_by = stored.sequence
        self._snapshot_bytes = stored.content.index(b'"directory":')
        self._unwritten: dict[LogName, LogState | None] = {}
        """The logs that have changed in memory, each with the state that the files have."""
        self._copies: list[File] = []
        self._next_copies: list[File] = []
        self._backlog: list[bytes] | None = None
        """The lines that are written while a snapshot is encoded."""
        self._has_new_names = False
        self._failure: StorageError | None = None

    @classmethod
    def create(cls, disk: Disk, path: str, directory: DirectoryState, logs: Mapping[LogName, LogState]) -> StateFile:
        """Durably write the first copy. From then on, a start believes no other file."""
        content = encode_snapshot(1, directory, logs)
        disk.write_atomic(f"{path}/{STATE_FILES[0]}", content)
        return cls(disk, path, StoredState(directory, dict(logs), 1, content))

    def open(self) -> None:
        """Make both copies equal and durable, and open them. One is enough: each `save` then tries to restore the other."""
        for path in self._paths:
            with suppress(DiskFullError, FileError):
                self._disk.remove(path + NEXT_SUFFIX)
            try:
                self._copies.append(self._open_copy(path))
            except (DiskFullError, FileError) as error:
                _log.warning("%s: going on with the other copy", error)
        if not self._copies:
            raise StorageError(f"neither {self._paths[0]} nor its copy can be opened for writing")
        self._content = b""
        # A killed process may have left the last lines and the names only in the page cache.
        self._disk.sync_now(self._copies)
        self._disk.sync_dir(self._path)
        self.show_identity()

    def _open_copy(self, path: str) -> File:
        with suppress(FileError):
            if self._disk.read_file(path).startswith(self._content):
                file = self._disk.open(path, in_place=True)
                if file.size > len(self._content):
                    file.truncate(len(self._content))
                return file
        self._disk.write_atomic(path, self._content)
        if self._sequence > 1:
            _log.info("%s was incomplete, and is restored from its other copy", path)
        return self._disk.open(path, in_place=True)

    def close(self) -> None:
        for file in (*self._copies, *self._next_copies):
            file.close()
        self._copies, self._next_copies = [], []
        self.on_unsynced = lambda: None

    # The directory

    @property
    def identity(self) -> DirectoryIdentity:
        return self.directory.identity

    def save_identity(self, identity: DirectoryIdentity) -> None:
        self.directory = self.directory._replace(identity=identity)
        self.sync_now()
        self.show_identity()

    def show_identity(self) -> None:
        """Bring `meta.properties` in line with the state."""
        path, content = f"{self._path}/{META_FILE}", encode_identity(self.identity, has_state_file=True)
        with suppress(FileError):
            if self._disk.read_file(path) == content:
                return
        with suppress(DiskFullError):
            self._disk.write_atomic(path, content)

    # The logs

    def set(self, name: LogName, log: LogState) -> None:
        """Change a log in memory. The change may become durable at any time from now on."""
        before = self.logs.get(name)
        if log != before:
            self._unwritten.setdefault(name, before)
            self.logs[name] = log
            if len(self._unwritten) == LOGS_PER_LINE:
                with suppress(StorageError):  # the next write raises it again
                    self.write()

    def set_now(self, name: LogName, log: LogState) -> None:
        """Durably change a listed log without leaving the event loop. After a DiskFullError, nothing has changed."""
        before = self.logs[name]
        try:
            self.set(name, log)
            self.sync_now()
        except DiskFullError:
            self.set(name, before)
            raise

    async def add(self, name: LogName, log: LogState) -> None:
        """Durably list a log whose directory is durable."""
        self.set(name, log)
        await self.sync()

    def remove(self, name: LogName) -> None:
        if name in self.logs:
            self._unwritten.setdefault(name, self.logs.pop(name))
            self._removed_by = self._sequence + 1

    async def forget(self, name: LogName, run: RunsSteps = at_once) -> None:
        """Durably remove all that is known under this name, so that a new log inherits nothing."""
        self.remove(name)
        if self._removed_by > self._durable:
            await self.sync()

    # Durability

    def write(self) -> None:
        """Append the changes. From then on they survive the end of the process."""
        if self._failure is not None or not self._copies:
            raise StorageError(str(self._failure or f"{self._paths[0]} is closed"))
        directory = None if self.directory == self._written_directory else self.directory
        if directory is None and not self._unwritten:
            return
        changes = [(name, before, self.logs.get(name)) for name, before in self._unwritten.items()]
        line = encode_line(self._sequence + 1, self._durable, directory, changes)
        with self._failing_for_good():
            self._append(line)
        self._sequence += 1
        self._written_directory = self.directory
        self._unwritten.clear()
        if self._backlog is not None:
            self._backlog.append(line)

    def _append(self, line: bytes) -> None:
        """If the disk is full, no file keeps the line."""
        longer: list[File] = []
        for file in (*self._copies, *self._next_copies):
            try:
                file.append((line,))
                longer.append(file)
            except DiskFullError:
                for each in longer:
                    each.truncate(each.size - len(line))
                raise
            except FileError as error:
                if file not in self._copies or len(self._copies) == 1:
                    raise
                _log.warning("%s: going on with the other copy", error)
                self._copies.remove(file)
                file.close()

    def write_ahead(self) -> None:
        """Write the changes if the disk has space, and have them synced in the background."""
        with suppress(DiskFullError):
            self.write()
            self.on_unsynced()

    async def sync(self) -> None:
        """Make all changes durable."""
        self.write()
        if (sequence := self._sequence) > self._durable:
            with self._failing_for_good():
                try:
                    await self._disk.sync([*self._copies, *self._next_copies])
                except FileError as error:
                    self._write_again(error)
                if self._has_new_names:
                    await self._disk.sync_names(self._path)
            self._durable = max(self._durable, sequence)

    def sync_now(self) -> None:
        """Like `sync`, but on the event loop."""
        self.write()
        if self._sequence > self._durable:
            with self._failing_for_good():
                self._disk.sync_now([*self._copies, *self._next_copies])
                if self._has_new_names:
                    self._disk.sync_dir(self._path)
            self._durable = self._sequence

    def _write_again(self, error: FileError) -> None:
        """Another program has removed a copy. If the whole directory is gone, it is not created again."""
        if not self._copies or not self._disk.exists(f"{self._path}/{META_FILE}"):
            raise error
        _log.warning("%s: writing it again", error)
        self.write()
        content = encode_snapshot(self._sequence, self.directory, self.logs)
        paths = [file.path for file in self._copies]
        for path in paths:
            self._disk.write_atomic(path, content)
        self._reopen(paths)

    def _reopen(self, current: Container[str]) -> None:
        """Open the copies that have all lines."""
        while self._copies:
            self._copies.pop().close()
        for path in self._paths:
            if path in current:
                self._copies.append(self._disk.open(path, in_place=True))

    @contextmanager
    def _failing_for_good(self, *, unless: type[StorageError] | tuple[()] = DiskFullError) -> Iterator[None]:
        """After a failure it is unknown what the files hold. That concerns all logs, so it is no FileError."""
        try:
            yield
        except StorageError as error:
            if isinstance(error, unless):
                raise
            self._failure = error
            if isinstance(error, FileError | DiskFullError):
                raise StorageError(str(error)) from error
            raise

    # Rewriting

    async def save(self, run: RunsSteps = at_once) -> None:
        """Sync, and replace files that have grown long with a snapshot. Only one call may run at a time."""
        await self.sync()
        limit = 2 * self._snapshot_bytes + GROWTH_MIN_BYTES
        if len(self._copies) < len(self._paths) or self._copies[0].size > limit:
            with suppress(DiskFullError, FileError):  # the long files remain valid
                await self._rewrite(run)

    async def _rewrite(self, run: RunsSteps) -> None:
        """Changes go on meanwhile, to the old files and to the new ones."""
        self.write()
        backlog = self._backlog = list[bytes]()
        try:
            encode = partial(encode_snapshot, self._sequence, self.directory, dict(self.logs), may_pause=True)
            snapshot = await run(encode)
            self.write()
            for path in self._paths:
                self._disk.remove(path + NEXT_SUFFIX)
                self._next_copies.append(self._disk.open(path + NEXT_SUFFIX, create=True, in_place=True))
                self._next_copies[-1].append((snapshot + b"".join(backlog),))
            await self._disk.sync(list(self._next_copies))
            self.write()
            self._put_in_place()
        finally:
            self._backlog = None
            abandoned, self._next_copies = self._next_copies, []
            for file in abandoned:
                file.close()
                self._disk.remove(file.path)
        self._snapshot_bytes = len(snapshot)
        with self._failing_for_good():
            await self._disk.sync_names(self._path)
        self._has_new_names = False

    def _put_in_place(self) -> None:
        self._has_new_names = True
        current = {file.path for file in self._copies}
        try:
            for file in self._next_copies:
                file.close()
            for path in self._paths:
                with suppress(DiskFullError, FileError):
                    self._disk.rename(path + NEXT_SUFFIX, path)
                    current.add(path)
        finally:
            with self._failing_for_good(unless=()):
                self._reopen(current)
