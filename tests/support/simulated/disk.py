"""An in-memory disk that can fill up, slow down and corrupt data. Power loss drops, tears or reorders unsynced writes.

`SimDisk` is the hardware and the kernel of one host and outlives its processes. `ProcessDisk` implements `ports.disk`
for one incarnation and, like the real adapter, tracks which directory entries a sync makes durable. It does nothing
once the incarnation is dead.
"""

from __future__ import annotations

import asyncio
import posixpath
import zlib
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from random import Random

from raftkafka.adapters.disk.waits import Waits
from raftkafka.model.errors import DiskFullError, FileError, StartupError, StorageError, SyncFailedError
from raftkafka.ports.disk import Bytes, File, RunRead, Stretch, Wait
from raftkafka.storage.read.runs import verified
from tests.support.simulated.loop import Incarnation
from tests.support.simulated.sync_then import SyncsThen

LOST_BYTES_MIN = 16
PAGE_BYTES = 4096
SECTOR_BYTES = 512

Operation = bytes | int | tuple[int, bytes]
"""An append, a truncation, or a write at a position."""


class Inode:
    """A file: its visible content, its durable content, and the numbered operations that are not synced yet."""

    __slots__ = ("content", "durable", "first", "has_lost_pages", "modified_ms", "pending", "reserved")

    def __init__(self, modified_ms: int = 0) -> None:
        self.modified_ms = modified_ms
        self.content = bytearray()
        self.durable = bytearray()
        self.first = 0
        self.has_lost_pages = False
        self.reserved = 0
        """Writes up to this size succeed on a full disk."""
        self.pending: list[Operation] = []

    @property
    def last(self) -> int:
        return self.first + len(self.pending)

    def sync(self, upto: int | None = None) -> None:
        count = len(self.pending) if upto is None else upto - self.first
        if count > 0:
            for operation in self.pending[:count]:
                _replay(self.durable, operation)
            del self.pending[:count]
            self.first += count

    def fail_sync(self) -> None:
        """The kernel marks the dirty pages clean: reads still return their data, but the disk holds zeros or older bytes."""
        lost = [bytes(len(each)) if isinstance(each, bytes) else each for each in self.pending]
        self.pending = [(each[0] + len(each[1]), b"") if isinstance(each, tuple) else each for each in lost]
        self.sync()
        self.has_lost_pages = True

    def drop_cached(self) -> None:
        """Reread clean pages from the disk; dirty pages stay cached."""
        if self.has_lost_pages:
            self.has_lost_pages = False
            self.content = bytearray(self.durable)
            for operation in self.pending:
                _replay(self.content, operation)

    def lose_power(self, random: Random, mode: str) -> None:
        content = bytearray(self.durable)
        if mode == "all":
            for operation in self.pending:
                _replay(content, operation)
        elif mode != "none" and any(isinstance(each, tuple) for each in self.pending):
            for operation in self.pending:
                _replay_partly(content, operation, random, mode)
        elif mode != "none" and self.pending:
            survivors = random.randint(0, len(self.pending))
            for operation in self.pending[:survivors]:
                _replay(content, operation)
            if survivors < len(self.pending) and isinstance(torn := self.pending[survivors], bytes):
                content += torn[: random.randint(0, len(torn))]
            if mode == "reordered" and len(content) > len(self.durable):
                # Pages reach the disk in any order: a missing page leaves zeros in the unsynced range.
                start = random.randrange(len(self.durable), len(content))
                end = min(len(content), (start // PAGE_BYTES + 1) * PAGE_BYTES)
                # A page reverts to its last written state, so the hole is never just the page's last few bytes.
                start = min(start, max(len(self.durable), end - LOST_BYTES_MIN))
                content[start:end] = bytes(end - start)
            if mode == "holes" and len(content) > len(self.durable):
                start = random.randrange(len(self.durable), len(content))
                end = min(len(content), start + random.randint(1, 64))
                content[start:end] = bytes(end - start)
        self.content = content
        self.durable = bytearray(content)
        self.pending.clear()
        self.has_lost_pages, self.reserved = False, 0


def _replay(content: bytearray, operation: Operation) -> None:
    if isinstance(operation, bytes):
        content += operation
    elif isinstance(operation, tuple):
        position, written = operation
        content += bytes(max(0, position - len(content)))
        content[position : position + len(written)] = written
    else:
        del content[operation:]


def _replay_partly(content: bytearray, operation: Operation, random: Random, mode: str) -> None:
    """A write at a position reaches the disk up to any byte, or as any of its sectors."""
    if not isinstance(operation, tuple):
        if random.random() < 0.5:
            _replay(content, operation)
        return
    position, written = operation
    if mode == "some":
        _replay(content, (position, written[: random.randint(0, len(written))]))
        return
    chance = random.choice((0.5, 0.9))
    for start in range(position - position % SECTOR_BYTES, position + len(written), SECTOR_BYTES):
        if random.random() < chance:
            begin = max(start, position)
            _replay(content, (begin, written[begin - position : start + SECTOR_BYTES - position]))


class Directory:
    """Directory entries: the visible ones, the durable ones, and the unsynced changes (None for a removal)."""

    __slots__ = ("durable", "entries", "pending")

    def __init__(self) -> None:
        self.entries: dict[str, Inode | Directory] = {}
        self.durable: dict[str, Inode | Directory] = {}
        self.pending: list[dict[str, Inode | Directory | None]] = []

    def change(self, changes: dict[str, Inode | Directory | None]) -> None:
        self.pending.append(changes)
        _rename(self.entries, changes)

    def sync(self) -> None:
        if self.pending:
            self.durable = dict(self.entries)
            self.pending.clear()

    def lose_power(self, random: Random, mode: str) -> None:
        entries = dict(self.durable)
        survivors = {"none": 0, "all": len(self.pending)}.get(mode)
        if survivors is None:
            survivors = random.randint(0, len(self.pending))
        for changes in self.pending[:survivors]:
            _rename(entries, changes)
        self.entries, self.durable = entries, dict(entries)
        self.pending.clear()
        for name in sorted(entries):
            entries[name].lose_power(random, mode)


def _rename(entries: dict[str, Inode | Directory], changes: dict[str, Inode | Directory | None]) -> None:
    for name, node in changes.items():
        if node is None:
            entries.pop(name, None)
        else:
            entries[name] = node


class SimDisk:
    """Attributes set the faults: `sync_s` is the duration of a sync (a range in seconds), `sync_failures` the number of
    upcoming syncs that fail, `capacity_bytes` the disk size. `on_last_step` is called after `steps_left` operations
    have begun, to crash the process between two related disk changes."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.root = Directory()
        self.locks: dict[str, Incarnation] = {}
        self.capacity_bytes = 1 << 40
        self.keeps_reservations = True
        """False for a file system that refuses writes into reserved space all the same."""
        self.sync_s = (0.0002, 0.003)
        self.cold_chance = 0.02
        self.sync_failures = 0
        self.is_failing: Callable[[str], bool] = lambda path: True
        self.is_hanging: Callable[[str], bool] = lambda path: False
        """Asynchronous calls on these paths do not end."""
        self.used_bytes = 0
        self.steps_left = 0
        self.on_last_step: Callable[[], None] = lambda: None
        self.now_ms: Callable[[], int] = lambda: 0
        self.on_write: Callable[[str, int], None] = lambda path, count: None
        """Called before a write, also if it does not fit, and with 0 bytes before a reservation. It may raise DiskFullError."""
        self.trace: Callable[[str, int, int], None] = lambda path, count, checksum: None
        """Called for each write that fits."""
        self.on_delete: Callable[[str, bytes], None] = lambda path, deleted: None
        """Called after a process has removed, shortened or replaced a file."""
        self.syncs = 0
        self.failed_syncs = 0

    def lose_power(self, mode: str) -> None:
        """`mode` selects the unsynced writes that survive: "none", "all", "some" (a torn tail), "reordered" pages, or
        "holes" at any byte."""
        self.locks.clear()
        self.root.lose_power(self.random, mode)
        self.used_bytes = _used(self.root)

    def wipe(self, path: str) -> None:
        """Replace the disk at `path` with an empty one."""
        for entries in (self.root.entries, self.root.durable):
            entries.pop(path.strip("/"), None)
        self.root.pending.clear()
        self.used_bytes = _used(self.root)

    def fill(self, *, left_bytes: int) -> None:
        """Another program's file takes the free space, except for `left_bytes`."""
        inode = Inode()
        inode.content = bytearray(max(0, self.capacity_bytes - self.used_bytes - left_bytes))
        inode.durable = inode.content.copy()
        name = f"other-{len(self.root.entries)}"
        self.root.entries[name] = self.root.durable[name] = inode
        self.used_bytes = _used(self.root)

    def lose_directory(self, path: str) -> None:
        """Delete the directory at `path` durably."""
        parent, _, name = path.rpartition("/")
        directory = self.find(parent)
        assert isinstance(directory, Directory)
        directory.sync()
        directory.change({name: None})
        directory.sync()
        self.used_bytes = _used(self.root)

    def files(self) -> list[tuple[str, Inode]]:
        """All files with their paths, sorted."""
        return list(_walk(self.root, ""))

    @staticmethod
    def flip(inode: Inode, position: int, mask: int) -> None:
        """Corrupt one byte, in the cache and on the disk."""
        inode.sync()
        inode.content[position] ^= mask
        inode.durable[position] ^= mask

    # Operations that processes call through ProcessDisk

    def find(self, path: str) -> Inode | Directory | None:
        node: Inode | Directory | None = self.root
        for name in _parts(path):
            node = node.entries.get(name) if isinstance(node, Directory) else None
        return node

    def directory(self, path: str) -> Directory:
        node = self.find(path)
        if not isinstance(node, Directory):
            raise FileError(f"no directory {path}")
        return node

    def inode(self, path: str) -> Inode:
        node = self.find(path)
        if not isinstance(node, Inode):
            raise FileError(f"no file {path}")
        return node

    def step(self) -> None:
        if self.steps_left:
            self.steps_left -= 1
            if self.steps_left == 0:
                self.on_last_step()

    def reserve(self, written: Bytes, path: str, *, is_reserved: bool = False) -> None:
        count = len(written)
        try:
            self.on_write(path, count)
            self.check_space(count, path)
        except DiskFullError:
            if not (is_reserved and self.keeps_reservations):
                raise
        self.used_bytes += count
        self.trace(path, count, zlib.crc32(written))

    def check_space(self, count: int, path: str) -> None:
        if self.used_bytes + count > self.capacity_bytes:
            raise DiskFullError(f"cannot write to {path}: no space left on device")

    def release(self, deleted: bytearray, path: str) -> None:
        self.used_bytes -= len(deleted)
        self.on_delete(path, bytes(deleted))


class SimFile:
    __slots__ = ("_path", "closed", "disk", "inode", "is_new", "process")

    descriptor = -1
    is_removed = False
    keeps_reservations = True

    def __init__(self, disk: ProcessDisk, path: str, inode: Inode, *, is_new: bool) -> None:
        self.disk = disk
        self.inode = inode
        self.closed = False
        self.is_new = is_new
        self._path = path
        self.process = disk.process
        self.process.open_files += 1

    @property
    def path(self) -> str:
        return self._path

    @property
    def size(self) -> int:
        return len(self.inode.content)

    def check(self, step: str = "") -> None:
        self.disk.check(step, self._path)
        if self.closed or not self.process.alive:
            raise StorageError(f"{self._path} is closed")

    def append(self, buffers: Sequence[Bytes]) -> None:
        self.check("append")
        written = b"".join(buffers)
        self.disk.host.reserve(written, self._path, is_reserved=self.size + len(written) <= self.inode.reserved)
        self.inode.modified_ms = self.disk.host.now_ms()
        self.inode.content += written
        self.inode.pending.append(written)

    def write_at(self, position: int, content: Bytes) -> None:
        self.check("write_at")
        assert position <= self.size, self._path
        written = bytes(content)
        if beyond := written[self.size - position :]:
            self.disk.host.reserve(beyond, self._path, is_reserved=position + len(written) <= self.inode.reserved)
        self.inode.modified_ms = self.disk.host.now_ms()
        _replay(self.inode.content, (position, written))
        self.inode.pending.append((position, written))

    def read(self, position: int, count: int) -> bytes:
        assert not self.closed, self._path
        return bytes(self.inode.content[position : position + count])

    def read_cached(self, position: int, count: int) -> bytes | None:
        host = self.disk.host
        if host.cold_chance and host.random.random() < host.cold_chance:
            return None
        return self.read(position, count)

    def truncate(self, size: int) -> None:
        self.check("truncate")
        self.inode.reserved = 0
        if size > self.size:
            self.append([bytes(size - self.size)])
        elif size < self.size:
            deleted = self.inode.content[size:]
            del self.inode.content[size:]
            self.inode.pending.append(size)
            self.disk.host.release(deleted, self._path)

    def preallocate(self, size: int) -> bool:
        """Only segments get a reservation, so that a full disk reaches Raft at once. It takes no space from other files."""
        if self._path.endswith(".log") and size > self.inode.reserved:
            with suppress(DiskFullError):
                self.disk.host.on_write(self._path, 0)
                self.disk.host.check_space(size - self.size, self._path)
                self.inode.reserved = size
        return size <= self.inode.reserved

    def close(self) -> None:
        if not self.closed:
            self.process.open_files -= 1
        self.closed = True


class SimLock:
    def __init__(self, disk: ProcessDisk, path: str) -> None:
        self._disk = disk
        self._path = path

    def release(self) -> None:
        if self._disk.host.locks.get(self._path) is self._disk.process:
            del self._disk.host.locks[self._path]


class DeadProcessError(BaseException):
    """The process died during this step; stack unwinding must have no effect outside the process."""


class _Unstoppable(asyncio.Future[None]):
    """A future that cannot be cancelled: a cancelled waiter sees its cancellation once the future is done."""

    def cancel(self, msg: object = None) -> bool:
        return False


class ProcessDisk(SyncsThen):
    """`ports.disk.Disk` for one incarnation of a process."""

    files_max = 1 << 20
    file_type = SimFile

    def __init__(self, host: SimDisk, process: Incarnation) -> None:
        self.host = host
        self.process = process
        self.under_way = Waits()
        self._unsynced_directories: dict[str, None] = {}

    def waits(self) -> list[Wait]:
        return self.under_way.current()

    def isolate(self, directories: Sequence[str]) -> None:
        """A simulated call needs no thread."""

    async def _device(self, action: str, path: str, work: Awaitable[None]) -> None:
        """Wait for `work`, and then for as long as the path hangs."""
        with self.under_way.during(action, path):
            await work
            while self.host.is_hanging(path):
                await asyncio.sleep(0.1)

    def check(self, step: str = "", path: str = "") -> None:
        """Called before every operation. `step` names those that change the disk."""
        if self.process.alive:
            self.host.step()
        if not self.process.alive:
            raise DeadProcessError(self.process.host)

    def open(self, path: str, *, create: bool = False, in_place: bool = False) -> SimFile:
        self.check("create" if create and not self.exists(path) else "", path)
        parent = self.host.directory(posixpath.dirname(path))
        name = posixpath.basename(path)
        node, is_new = parent.entries.get(name), False
        if node is None and create:
            node, is_new = Inode(self.host.now_ms()), True
            parent.change({name: node})
        if not isinstance(node, Inode):
            raise FileError(f"cannot open {path}: no such file")
        return self.file_type(self, path, node, is_new=is_new)

    def exists(self, path: str) -> bool:
        return self.host.find(path) is not None

    def real_path(self, path: str) -> str:
        return path

    def list_dir(self, path: str) -> list[str]:
        return sorted(self.host.directory(path).entries)

    def make_dir(self, path: str) -> None:
        self.check()
        node: Inode | Directory = self.host.root
        sofar = ""
        for name in _parts(path):
            sofar += "/" + name
            assert isinstance(node, Directory)
            if name not in node.entries:
                node.change({name: Directory()})
                self._unsynced_directories[sofar] = None
            node = node.entries[name]
            if not isinstance(node, Directory):
                raise FileError(f"cannot make the directory {path}: something else has that name")

    def remove(self, path: str) -> None:
        self.check("remove" if self.exists(path) else "", path)
        parent = self.host.directory(posixpath.dirname(path))
        node = parent.entries.get(posixpath.basename(path))
        if isinstance(node, Directory):
            raise FileError(f"cannot remove {path}: it is a directory")
        if node is not None:
            parent.change({posixpath.basename(path): None})
            self.host.release(node.content, path)

    def remove_tree(self, path: str) -> None:
        self.check()
        node = self.host.find(path)
        if isinstance(node, Directory):
            for name in sorted(node.entries):
                self.remove_tree(f"{path}/{name}")
            self.host.directory(posixpath.dirname(path)).change({posixpath.basename(path): None})
        elif node is not None:
            self.remove(path)

    def rename(self, source: str, target: str) -> None:
        self.check("rename", target)
        parent = self.host.directory(posixpath.dirname(source))
        new_parent = self.host.directory(posixpath.dirname(target))
        node = parent.entries.get(posixpath.basename(source))
        if node is None:
            raise FileError(f"cannot rename {source}: no such file")
        old = new_parent.entries.get(posixpath.basename(target))
        if new_parent is parent:
            parent.change({posixpath.basename(source): None, posixpath.basename(target): node})
        else:
            parent.change({posixpath.basename(source): None})
            new_parent.change({posixpath.basename(target): node})
        if isinstance(old, Inode) and old is not node:
            self.host.release(old.content, target)

    def file_size(self, path: str) -> int:
        return len(self.host.inode(path).content)

    def modified_ms(self, path: str) -> int:
        return self.host.inode(path).modified_ms

    def drop_cached(self, path: str) -> None:
        node = self.host.find(path)
        if isinstance(node, Inode):
            self.host.used_bytes -= len(node.content)
            node.drop_cached()
            self.host.used_bytes += len(node.content)

    def free_bytes(self, path: str) -> int:
        return max(0, self.host.capacity_bytes - self.host.used_bytes)

    def total_bytes(self, path: str) -> int:
        return self.host.capacity_bytes

    def read_file(self, path: str) -> bytes:
        self.check()
        return bytes(self.host.inode(path).content)

    def write_atomic(self, path: str, data: Bytes) -> None:
        self.check("write_atomic", path)
        self._fail_perhaps(path)
        self.host.reserve(data, path)
        parent, name = self.host.directory(posixpath.dirname(path)), posixpath.basename(path)
        old = parent.entries.get(name)
        inode = Inode(self.host.now_ms())
        inode.content += data
        inode.durable += data
        parent.change({name: inode})
        parent.sync()
        if isinstance(old, Inode):
            self.host.release(old.content, path)

    async def replace(self, path: str, data: Bytes) -> None:
        self.check()
        await self._device("write", path, asyncio.sleep(self.host.random.uniform(*self.host.sync_s)))
        self.write_atomic(path, data)

    def sync_dir(self, path: str) -> None:
        self.check("sync_dir", path)
        self._fail_perhaps(path)
        self.host.directory(path).sync()

    async def sync_names(self, path: str) -> None:
        self.check()
        await self._device("sync", path, asyncio.sleep(self.host.random.uniform(*self.host.sync_s)))
        self.sync_dir(path)

    def lock(self, path: str) -> SimLock:
        self.check()
        if path in self.host.locks:
            raise StartupError(f"{posixpath.dirname(path)} is in use by another process (it holds {path})")
        self.open(path, create=True).close()
        self.host.locks[path] = self.process
        return SimLock(self, path)

    async def sync(self, files: Sequence[File]) -> None:
        self.check()
        host = self.host
        host.syncs += 1
        held = [(file, file.inode.last) for file in files if isinstance(file, SimFile) and not file.closed]
        directories = self._directories_to_sync([file.path for file, _ in held if file.is_new])
        # Cancelling the caller does not cancel the sync; the caller waits for it, as in the real adapter.
        loop = asyncio.get_running_loop()
        done = _Unstoppable(loop=loop)
        loop.call_later(self.sync_time_s(), done.set_result, None)
        cancelled: asyncio.CancelledError | None = None
        try:
            await self._device("sync", files[0].path if files else "", done)
        except asyncio.CancelledError as error:
            cancelled = error
        for file, upto in held:
            self.check("sync", file.path)
            self._fail_perhaps(file.path, file.inode)
            file.inode.sync(upto)
        for directory in directories:
            node = host.find(directory)
            if isinstance(node, Directory):
                node.sync()
        for file, _ in held:
            file.is_new = False
        for directory in directories:
            self._unsynced_directories.pop(directory, None)
        if cancelled is not None:
            raise cancelled

    def sync_now(self, files: Sequence[File]) -> None:
        for file in files:
            assert isinstance(file, SimFile)
            file.check("sync")
            self._fail_perhaps(file.path, file.inode)
            file.inode.sync()

    def sync_time_s(self) -> float:
        return self.host.random.uniform(*self.host.sync_s)

    async def read_cold(self, file: File, position: int, count: int) -> bytes:
        assert isinstance(file, SimFile)
        file.check()
        await self._device("read", file.path, asyncio.sleep(self.host.random.uniform(0.0002, 0.004)))
        return bytes(file.inode.content[position : position + count])

    async def read_runs(
        self, stretches: Sequence[Stretch], *, as_regions: bool = False
    ) -> list[RunRead | StorageError]:
        """All stretches share the wait of the first. Like a real disk, it reads files that were closed meanwhile."""
        reads: list[RunRead | StorageError] = []
        for file, position, size, rules in stretches:
            assert isinstance(file, SimFile)
            try:
                if reads:
                    chunk = bytes(file.inode.content[position : position + size])
                else:
                    chunk = await self.read_cold(file, position, size)
                reads.append(verified(chunk, rules))
            except StorageError as error:
                reads.append(error)
        return reads

    def read_cached_run(self, stretch: Stretch, *, as_region: bool = False) -> RunRead | None:
        file, position, size, rules = stretch
        chunk = file.read_cached(position, size)
        return None if chunk is None else verified(chunk, rules)

    def _fail_perhaps(self, path: str, inode: Inode | None = None) -> None:
        if self.host.sync_failures and self.host.is_failing(path):
            self.host.sync_failures -= 1
            self.host.failed_syncs += 1
            if inode is not None:
                inode.fail_sync()
            raise SyncFailedError(f"cannot fsync {path}: input/output error")

    def _directories_to_sync(self, paths: list[str]) -> list[str]:
        wanted: dict[str, None] = {}
        for path in paths:
            directory = posixpath.dirname(path)
            wanted[directory] = None
            while directory in self._unsynced_directories:
                directory = posixpath.dirname(directory)
                wanted[directory] = None
        return list(wanted)


def _parts(path: str) -> list[str]:
    assert path.startswith("/"), path
    return [part for part in path.split("/") if part]


def _walk(directory: Directory, prefix: str) -> list[tuple[str, Inode]]:
    found: list[tuple[str, Inode]] = []
    for name in sorted(directory.entries):
        node = directory.entries[name]
        if isinstance(node, Directory):
            found += _walk(node, f"{prefix}/{name}")
        else:
            found.append((f"{prefix}/{name}", node))
    return found


def _used(node: Inode | Directory) -> int:
    return len(node.content) if isinstance(node, Inode) else sum(map(_used, node.entries.values()))
