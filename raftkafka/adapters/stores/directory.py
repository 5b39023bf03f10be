"""An object store in a directory, which all nodes must share. Implements `ports.object_store.ObjectStore`.

It has threads of its own, so a network file system that hangs holds up no log. A write is durable when it returns.
Invariant: a cluster creates the directory only with its first claim. If it is missing later, its file system is probably not
mounted, and objects written below the mount point would vanish with the next mount.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import secrets
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from raftkafka.adapters.stores.probe import probe
from raftkafka.adapters.system.thread_pool import ThreadPool
from raftkafka.model.tiers import Claim
from raftkafka.ports.object_store import BadObjectError, Content, StoreError, Versioned

THREADS: Final = 8
TIMEOUT_S: Final = 30.0
"""A call fails after this long, although its thread may still be working."""
CANCEL_S: Final = 1.0
"""A cancelled call waits this long for its thread, so that a node that has stopped writes no file."""
PAGE_NAMES: Final = 1_000
"""The names in one page of a listing."""
LOCK: Final = ".lock"
"""The file that is locked during a swap, by any node."""
WRITE_ATTEMPTS: Final = 5
NAME_SHOWN_CHARS: Final = 200


class DirectoryStore:
    """Objects as files below `root`, where an object's name is its path. Each method raises StoreError if the disk fails."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._threads = ThreadPool(THREADS, "store")
        self._unfinished: set[Future[Any]] = set()
        self._claim: Callable[[], Claim] | None = None

    def belong_to(self, claim: Callable[[], Claim]) -> None:
        """From now on, create no directory that the cluster with this claim should have already."""
        self._claim = claim

    def describe(self, name: str) -> str:
        """The URL of an object, for messages."""
        return f"file://{self._root / name}"

    async def put(self, name: str, content: Content) -> None:
        """Write a whole object durably. Readers see all of it or nothing."""
        base = self._base_of_put(name)
        await self._in_thread(name, lambda path: _write(path, content, base))

    async def get(self, name: str, span: range | None = None) -> Content:
        """The object, or those of the bytes in `span` that it has. Raises BadObjectError if it is missing."""
        content = await self._in_thread(name, lambda path: _read(path, span))
        if content is None:
            raise BadObjectError(f"the object {self.describe(name)} is missing")
        return content

    async def get_versioned(self, name: str) -> Versioned | None:
        """The object, or None if it is missing. A file has no version, so its content serves as one."""
        return await self._in_thread(name, _read_versioned)

    async def swap(self, name: str, content: bytes, version: object) -> bool:
        """Write the object if it still has `version`, or with None if it is still missing. False otherwise."""
        # Only the first claim creates directories. A takeover does not, because its setting may be a forgotten one.
        base = self._base_of_put(name) if self._used_prefix() else None

        def swap_under_lock(path: Path) -> bool:
            _make_directories(base or self._root, base)
            with (self._root / LOCK).open("a") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                if _read(path) != version:
                    return False
                _write(path, content, base or self._root)
                return True

        return await self._in_thread(name, swap_under_lock)

    async def list(self, directory: str) -> AsyncIterator[Sequence[str]]:
        """The names of all objects below `directory`, in pages. A directory that is missing has none."""
        files, subdirectories = await self._in_thread(directory, _files_and_directories)
        for first in range(0, len(files), PAGE_NAMES):
            yield [f"{directory}/{each}" for each in files[first : first + PAGE_NAMES]]
        for subdirectory in subdirectories:
            async for page in self.list(f"{directory}/{subdirectory}"):
                yield page

    async def delete(self, names: Sequence[str]) -> None:
        """Delete the objects, and the directories that become empty. Missing objects are no error."""
        inside = [name for name in names if _is_inside(name)]  # The others count as missing.
        await self._in_thread("", lambda root: _delete(root, inside))

    async def probe(self) -> None:
        """Try each kind of request, unless the directory is yet to be created by the cluster's first claim."""
        # A node that has just started may not know the claim yet, so a probe never creates the directory.
        if self._claim is not None and not self._used_prefix() and await self._in_thread("", _can_be_created):
            return
        await probe(self)

    def close(self) -> None:
        """End the threads. They are gone on return, unless a call is unfinished: its disk may never answer."""
        self._threads.shutdown(wait=not self._unfinished)

    def _used_prefix(self) -> str:
        """The cluster's directory within the store, or "" if it has not written there yet."""
        if self._claim is None:
            return ""
        claim = self._claim()
        return claim.prefix if claim.previous else ""

    def _base_of_put(self, name: str) -> Path | None:
        """The directory that must exist. The root alone proves nothing, because it may be the empty mount point."""
        if self._claim is None:
            return None
        prefix = self._used_prefix()
        if prefix and name.startswith(f"{prefix}/"):
            return self._root / prefix
        return self._root

    def _path(self, name: str) -> Path:
        """The file of an object. Names also come from the metadata and from other objects, so they may be wrong."""
        if not _is_inside(name):
            raise BadObjectError(f"the object {name[:NAME_SHOWN_CHARS]!r} cannot be in {self.describe('')}")
        return self._root / name

    async def _in_thread[T](self, name: str, work: Callable[[Path], T]) -> T:
        """Call `work` with the path of `name` in one of the store's threads, within the timeout. Raises StoreError."""
        submitted = self._threads.submit(work, self._path(name))
        self._unfinished.add(submitted)
        submitted.add_done_callback(self._unfinished.discard)  # before the callback that wakes the loop
        call = asyncio.wrap_future(submitted)
        try:
            await asyncio.wait([call], timeout=TIMEOUT_S)
            if not call.done():
                raise TimeoutError  # It is an OSError without `strerror`.
            return call.result()
        except OSError as error:
            raise StoreError(f"{self.describe(name)}: {error.strerror or 'no answer in time'}") from None
        except asyncio.CancelledError:
            await asyncio.wait([call], timeout=CANCEL_S)
            raise
        finally:
            call.cancel()


def _is_inside(name: str) -> bool:
    """Whether the name is a path that stays within the store's directory."""
    return "\0" not in name and not name.startswith("/") and ".." not in name.split("/")


def _files_and_directories(path: Path) -> tuple[list[str], list[str]]:
    """The names of the files in a directory, and of its subdirectories."""
    files: list[str] = []
    directories: list[str] = []
    with suppress(FileNotFoundError), os.scandir(path) as entries:
        for entry in entries:
            if entry.is_dir():
                directories.append(entry.name)
            else:
                files.append(entry.name)
    return files, directories


def _read(path: Path, span: range | None = None) -> bytes | None:
    """A file, or its bytes in `span`. None if it is missing."""
    try:
        with path.open("rb", buffering=0) as file:
            if span is None:
                return file.readall()
            return os.pread(file.fileno(), len(span), span.start)
    except FileNotFoundError:
        return None


def _read_versioned(path: Path) -> Versioned | None:
    """None if the file is missing. On a network file system, its time comes from the server."""
    try:
        with path.open("rb", buffering=0) as file:
            content = file.readall()
            modified_ms = os.fstat(file.fileno()).st_mtime_ns // 1_000_000
    except FileNotFoundError:
        return None
    return Versioned(content=content, version=content, modified_ms=modified_ms)


def _write(path: Path, content: Content, base: Path | None) -> None:
    """Write a file, in several attempts. A deletion removes empty directories, also one that was just made for this file."""
    for _ in range(WRITE_ATTEMPTS - 1):
        with suppress(FileNotFoundError, FileExistsError):
            _write_once(path, content, base)
            return
    _write_once(path, content, base)


def _write_once(path: Path, content: Content, base: Path | None) -> None:
    """Write and sync a temporary file, and rename it."""
    _make_directories(path.parent, base)
    # The name differs from the object's only in its suffix, so garbage collection removes what a crash has left.
    unfinished = path.with_suffix(f".tmp{secrets.token_hex(4)}")
    try:
        with open(unfinished, "xb", opener=_open_private) as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        unfinished.replace(path)
    finally:
        unfinished.unlink(missing_ok=True)
    _sync_directory(path.parent)


def _open_private(name: str, flags: int) -> int:
    """Objects have records, so only the node's user may read them."""
    return os.open(name, flags, 0o600)


def _delete(root: Path, names: Sequence[str]) -> None:
    for name in names:
        (root / name).unlink(missing_ok=True)
    for directory in {Path(name).parent for name in names}:
        below_root = (directory, *directory.parents)[:-1]
        with suppress(OSError):  # The first directory that is not empty ends the loop.
            for each in below_root:
                (root / each).rmdir()


def _can_be_created(directory: Path) -> bool:
    """Whether the directory is missing, and the node may create it."""
    nearest = next(each for each in (directory, *directory.absolute().parents) if os.path.lexists(each))
    return nearest != directory and nearest.is_dir() and os.access(nearest, os.W_OK | os.X_OK)


def _make_directories(directory: Path, base: Path | None) -> None:
    """Create a directory and its missing parents, but not `base`. Raises StoreError if that is missing."""
    if directory.is_dir():
        return
    if directory == base:
        raise StoreError(
            f"the object store's directory {base} is missing, and is not created again; mount its file system, which all "
            "nodes must share; only if its objects are permanently lost, create it by hand, for the node's user"
        )
    _make_directories(directory.parent, base)
    _make_directory(directory)


def _make_directory(directory: Path) -> None:
    """Create a directory durably."""
    directory.mkdir(mode=0o700, exist_ok=True)
    _sync_directory(directory.parent)


def _sync_directory(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
