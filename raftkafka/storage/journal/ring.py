"""The journal of one log directory while the node runs: where the next commit goes, and which commits are live.

Invariants: a live commit is never overwritten, and a commit stays live until a durable head says otherwise.
"""

from __future__ import annotations

import logging
from contextlib import ExitStack, closing, suppress
from typing import Final, NamedTuple

from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import DiskFullError
from raftkafka.ports.disk import Disk, File
from raftkafka.storage.directory.folders import keep_damaged
from raftkafka.storage.directory.state import ExpectedJournal
from raftkafka.storage.directory.state_file import StateFile
from raftkafka.storage.journal.layout import (
    COMMIT,
    EXPECTED_FILE,
    JOURNAL_FILE,
    PAGE_BYTES,
    Head,
    commit_header,
    encode_expected,
    encode_head,
)

_log = logging.getLogger("raftkafka.log")

STEP_MAX_BYTES: Final = 1 << 20
SYNCS_AT_ONCE: Final = 4
"""On a volume with a long latency, an append would otherwise wait for the running sync and then for its own."""
DISK_SHARE: Final = 32
"""The file takes at most 1 / DISK_SHARE of its disk."""

_START: Final = PAGE_BYTES
_ZEROS: Final = memoryview(bytes(PAGE_BYTES))


class Mark(NamedTuple):
    """The sequence and the position of the commit that would be written next."""

    sequence: int
    position: int


class Journal:
    """It takes commits between `create` and `remove`. The file grows on its first lap, up to `size_max_bytes`."""

    def __init__(self, disk: Disk, directory: str, *, size_max_bytes: int) -> None:
        self._disk = disk
        self._directory = directory
        self._size_max_bytes = size_max_bytes
        self.path = f"{directory}/{JOURNAL_FILE}"
        self.state: StateFile | None = None
        """The state of the directory, from feature level 14 on. It records how far the journal has come."""
        self.file: File | None = None
        self.handles: list[File] = []
        """The file, opened once for each concurrent sync. The kernel reports a failed write once per open file."""
        self.head: Head | None = None
        """None if no commit can be replayed. If only `file` is None, the journal is closed, or that of an earlier process."""
        self.next_sequence = 1
        self.step_bytes = 0
        """The most bytes of one commit, and what the file grows by."""
        self.is_full = False
        """Whether the last call of `room` has found none."""
        self._expected_bytes = self._end = 0
        """The size at which the ring wraps."""
        self._oldest = self._next = _START
        self._pages = _ZEROS
        """The next write, which begins with the page of `_next`. A part of a page might make the kernel read it first."""

    async def create(self, journal_id: bytes) -> None:
        """Begin an empty journal. Raises StorageError."""
        assert self.head is None
        head = Head(journal_id, self.next_sequence)
        if self.state is not None and self.state.directory.journal is not None:
            await self.remove()  # an earlier attempt has failed, and the state must not outlast its file
        await self._disk.replace(self.path, encode_head(head))
        self._expected_bytes = 0
        if self.state is not None:
            self.state.directory = self.state.directory._replace(journal=ExpectedJournal(*head))
            await self.state.sync()
        await self.expect(PAGE_BYTES)
        with ExitStack() as stack:
            self.handles = [
                stack.enter_context(closing(self._disk.open(self.path, in_place=True))) for _ in range(SYNCS_AT_ONCE)
            ]
            stack.pop_all()
        self.file, self.head = self.handles[0], head
        self.step_bytes = _page_start(min(STEP_MAX_BYTES, max(PAGE_BYTES, self._size_limit() // 8)))
        self._end, self._oldest, self._next = self._size_limit(), _START, _START
        self._pages = memoryview(bytearray(self.step_bytes + PAGE_BYTES))

    async def expect(self, size_bytes: int) -> None:
        """The file has durably reached this size, so a start must report one that is shorter. Raises StorageError."""
        if self.state is None and size_bytes > self._expected_bytes:
            await self._disk.replace(f"{self._directory}/{EXPECTED_FILE}", encode_expected(size_bytes))
            self._expected_bytes = size_bytes

    def note_durable(self, below: int, size_bytes: int) -> None:
        """Let the state say that the commits below a sequence are durable, in a file of this size."""
        if self.state is not None and self.head is not None and self.file is not None:
            self.state.directory = self.state.directory._replace(journal=ExpectedJournal(*self.head, below, size_bytes))

    async def remove(self, *, keeps_file: bool = False) -> None:
        """See `remove_journal`."""
        self.close()
        await remove_journal(self._disk, self._directory, self.state, keeps_file=keeps_file)
        self.head = None

    def close(self) -> None:
        for each in self.handles:
            each.close()
        self.file, self.handles = None, []

    # Commits

    def room(self, *, is_syncing: bool) -> memoryview | None:
        """The buffer for the entries of the next commit, or None if the journal cannot take one. Raises StorageError."""
        if self.file is None:
            return None
        if is_syncing:
            self._next += -self._next % PAGE_BYTES  # a page cannot go to the device twice at once
        self.is_full = not self._finds_room(self.file)
        start = self._next % PAGE_BYTES
        return None if self.is_full else self._pages[start + COMMIT.size : start + self.step_bytes]

    def _finds_room(self, file: File) -> bool:
        if self._next >= self._oldest:
            if self._next + self.step_bytes <= file.size or self._grow(file):
                return True
            if _START + self.step_bytes + PAGE_BYTES >= _page_start(self._oldest):
                return False
            self._next = _START
        return self._next + self.step_bytes + PAGE_BYTES < _page_start(self._oldest)

    def _grow(self, file: File) -> bool:
        """Write zeros ahead. A sync that overwrites them changes no metadata, which makes it about twice as fast."""
        disk, path = self._disk, self._directory
        self._end = file.size
        if file.size + self.step_bytes > self._size_limit():
            return False
        if DiskRoom(disk.total_bytes(path), disk.free_bytes(path), 0).room_bytes >= self.step_bytes:
            with suppress(DiskFullError):
                file.append((bytes(self.step_bytes),))
                self._end = self._size_limit()
                return True
        return False

    def _size_limit(self) -> int:
        return min(self._size_max_bytes, self._disk.total_bytes(self._directory) // DISK_SHARE)

    def write(self, size_bytes: int, *, unsynced_from: int) -> None:
        """Write the commit `next_sequence`, whose entries are at the start of `room`.

        Raises:
            DiskFullError: there is no such commit. Some file systems need space even to overwrite.
            StorageError: the device failed.
        """
        assert self.file is not None
        assert self.head is not None
        pages, start = self._pages, self._next % PAGE_BYTES
        end = start + COMMIT.size + size_bytes
        entries, zeros = pages[start + COMMIT.size : end], -end % PAGE_BYTES
        pages[start : start + COMMIT.size] = commit_header(
            self.head.journal_id, self.next_sequence, unsynced_from, entries
        )
        pages[end : end + zeros] = _ZEROS[:zeros]
        self.file.write_at(self._next - start, pages[: end + zeros])
        if end >= PAGE_BYTES:
            pages[: end % PAGE_BYTES] = pages[_page_start(end) : end]
        self._next += end - start
        self.next_sequence += 1

    @property
    def takes_commits(self) -> bool:
        """False if even a checkpoint would make no room."""
        return self.file is not None and (self.file.size > _START or not self.is_full)

    @property
    def used_bytes(self) -> int:
        """The size of the live part of the ring."""
        used = self._next - self._oldest
        return used if used >= 0 else used + self._end

    @property
    def used_share(self) -> float:
        return self.used_bytes / max(1, self._end)

    # Checkpoints

    def mark(self) -> Mark:
        return Mark(self.next_sequence, self._next)

    def write_head(self, mark: Mark) -> None:
        """The bytes of all commits before `mark` are synced in their segments. Raises as `write`."""
        assert self.file is not None
        assert self.head is not None
        self.file.write_at(0, encode_head(Head(self.head.journal_id, mark.sequence)))

    def release(self, mark: Mark) -> None:
        """The head of `mark` is durable, so the space before it can be reused."""
        if self.head is None:
            return  # a stop has cancelled the checkpoint, and has removed the journal during the sync of the head
        self.head, self._oldest, self.is_full = Head(self.head.journal_id, mark.sequence), mark.position, False
        if mark.sequence == self.next_sequence:  # so the file of a quiet node stays small
            self._oldest = self._next = _START

    # Changes of segments

    def is_live(self, sequence: int) -> bool:
        """Whether a crash could replay this commit. Any commit of an earlier process counts."""
        return self.head is not None and (self.file is None or sequence >= self.head.first_live)


async def remove_journal(disk: Disk, directory: str, state: StateFile | None, *, keeps_file: bool = False) -> None:
    """Durably end the journal, once its bytes are synced in their segments. Raises StorageError.

    With `keeps_file`, some of them could not be, and the file only gets another name.
    """
    path = f"{directory}/{JOURNAL_FILE}"
    if keeps_file and disk.exists(path):
        if state is not None:
            await state.sync()
        kept = keep_damaged(disk, path)
        await disk.sync_names(directory)
        _log.warning("%s could not be applied completely, and is kept as %s", path, kept)
    # Stop expecting the file first, so that a crash in between does not look like a lost journal.
    if state is None:
        disk.remove(f"{directory}/{EXPECTED_FILE}")
        await disk.sync_names(directory)
    else:
        state.directory = state.directory._replace(journal=None)
        await state.sync()
    disk.remove(path)
    await disk.sync_names(directory)


def _page_start(position: int) -> int:
    return position - position % PAGE_BYTES
