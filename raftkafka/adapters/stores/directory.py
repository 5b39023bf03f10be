"""An object store in a directory, which all nodes must share. Implements `ports.object_store.ObjectStore`.

Layer 4. It has threads of its own, so a network file system that hangs holds up no log. A write is durable when it returns.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import secrets
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar

from raftkafka.adapters.stores.probe import probe
from raftkafka.adapters.system.thread_pool import ThreadPool
from raftkafka.ports.object_store import BadObjectError, Content, StoreError, Versioned

THREADS: Final = 8
TIMEOUT_S: Final = 30.0
CANCEL_S: Final = 1.0
"""A cancelled call waits this long for its thread, so that a node that has stopped writes no file."""
PAGE_NAMES: Final = 1_000
LOCK: Final = ".lock"
ATTEMPTS: Final = 5
NAME_SHOWN_CHARS: Final = 200

_T = TypeVar("_T")


class DirectoryStore:
    def __init__(self, root: Path) -> None:
        self._root = root
        self._threads = ThreadPool(THREADS, "store")

    def describe(self, name: str) -> str:
        return f"file://{self._root / name}"

    def _path(self, name: str) -> Path:
        """Names also come from the metadata and from other objects, so they may be wrong."""
        if not _is_inside(name):
            raise BadObjectError(f"the object {name[:NAME_SHOWN_CHARS]!r} cannot be in {self.describe('')}")
        return self._root / name

    async def _run(self, name: str, work: Callable[[Path], _T]) -> _T:
        job = asyncio.get_running_loop().run_in_executor(self._threads, work, self._path(name))
        try:
            await asyncio.wait([job], timeout=TIMEOUT_S)
            if not job.done():
                raise TimeoutError
            return job.result()
        except OSError as error:
            raise StoreError(f"{self.describe(name)}: {error.strerror or 'no answer in time'}") from None
        except asyncio.CancelledError:
            await asyncio.wait([job], timeout=CANCEL_S)
            raise
        finally:
            job.cancel()

    async def put(self, name: str, content: Content) -> None:
        await self._run(name, lambda path: _write(path, content))

    async def get(self, name: str, span: range | None = None) -> Content:
        content = await self._run(name, lambda path: _read(path, span))
        if content is None:
            raise BadObjectError(f"the object {self.describe(name)} is missing")
        return content

    async def get_versioned(self, name: str) -> Versioned | None:
        content = await self._run(name, _read)
        return None if content is None else Versioned(content, content)

    async def swap(self, name: str, content: bytes, version: object) -> bool:
        def swap(path: Path) -> bool:
            _make(self._root)
            with (self._root / LOCK).open("a") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                if is_current := _read(path) == version:
                    _write(path, content)
                return is_current

        return await self._run(name, swap)

    async def list(self, directory: str) -> AsyncIterator[Sequence[str]]:
        files, directories = await self._run(directory, _entries)
        for at in range(0, len(files), PAGE_NAMES):
            yield [f"{directory}/{each}" for each in files[at : at + PAGE_NAMES]]
        for each in directories:
            async for page in self.list(f"{directory}/{each}"):
                yield page

    async def delete(self, names: Sequence[str]) -> None:
        names = list(filter(_is_inside, names))  # the others are missing

        def delete(root: Path) -> None:
            for name in names:
                (root / name).unlink(missing_ok=True)
            for directory in {Path(name).parent for name in names}:
                with suppress(OSError):
                    for each in (directory, *directory.parents)[:-1]:
                        (root / each).rmdir()

        await self._run("", delete)

    async def probe(self) -> None:
        await probe(self)

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)


def _is_inside(name: str) -> bool:
    """Whether the name is a path that stays within the store's directory."""
    return "\0" not in name and not name.startswith("/") and ".." not in name.split("/")


def _entries(path: Path) -> tuple[list[str], list[str]]:
    """The names of the files, and of the directories."""
    found: tuple[list[str], list[str]] = [], []
    with suppress(FileNotFoundError), os.scandir(path) as entries:
        for each in entries:
            found[each.is_dir()].append(each.name)
    return found


def _read(path: Path, span: range | None = None) -> bytes | None:
    with suppress(FileNotFoundError), path.open("rb", buffering=0) as file:
        return file.readall() if span is None else os.pread(file.fileno(), len(span), span.start)
    return None


def _write(path: Path, content: Content) -> None:
    """A delete removes empty directories, also one that was just made for this object."""
    for _ in range(ATTEMPTS - 1):
        with suppress(FileNotFoundError, FileExistsError):
            return _write_once(path, content)
    return _write_once(path, content)


def _write_once(path: Path, content: Content) -> None:
    """The temporary name has the object's stem, so a sweep removes what a crash has left."""
    _make(path.parent)
    unfinished = path.with_suffix(f".tmp{secrets.token_hex(4)}")
    try:
        with open(unfinished, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        unfinished.replace(path)
    finally:
        unfinished.unlink(missing_ok=True)
    _sync(path.parent)


def _make(directory: Path) -> None:
    if not directory.is_dir():
        _make(directory.parent)
        directory.mkdir(mode=0o700, exist_ok=True)
        _sync(directory.parent)


def _sync(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
