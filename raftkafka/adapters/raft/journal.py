"""The Raft journal: stores entries, term and vote in append-only segments, and reports when they are durable.

All methods run on the event loop. Syncs run in a thread, one at a time, and each covers everything written
before it began. Invariants: nothing is rewritten in place; `durable_index` and the callbacks of `after_durable` never
run ahead of a sync; a failed write or sync is fatal and never retried.

A full disk is not a failure. RESERVE_BYTES are preallocated beyond the end of the segment, so commands that free space
(retention, deletions) can still commit. When the reserve is used up, records wait in memory unacknowledged, and the
write is retried until there is space.

After a crash, damage to the final records can look like a torn write. These records are truncated, but a majority still
has them.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from itertools import chain
from typing import Final

from raftkafka.adapters.raft import journal_records as records
from raftkafka.adapters.raft.journal_load import load, segment_name
from raftkafka.adapters.raft.library import Entry
from raftkafka.adapters.raft.synced_end import SyncedEnd
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.errors import DiskFullError, StartupError, StorageError
from raftkafka.ports.disk import Disk, File
from raftkafka.ports.probe import Probe

_log = logging.getLogger("raftkafka.raft")

FLUSH_BYTES: Final = 1 << 20
"""Pending records are written at the end of the loop turn, or as soon as they reach this size."""

RESERVE_BYTES: Final = 1 << 20
"""Space preallocated beyond the end of the segment, enough for thousands of commands. Renewed when half is used."""

RETRY_S: Final = 0.5
"""The interval between attempts to write to a full disk."""

LATE_S: Final = 1.0
"""While any disk of the node hangs, a sync that takes this long is assumed to hang too."""

WAITING_MAX_BYTES: Final = 64 << 20
"""The limit on records that wait for space on a full disk. Exceeding it is fatal."""

WAITERS_MAX: Final = 10_000
"""The limit on callbacks that wait for the disk. They send Raft messages, so dropping the oldest is like packet loss."""


class Journal:
    """`on_durable` is called after every sync. `on_failure` is called once, when a disk operation fails."""

    def __init__(
        self,
        disk: Disk,
        directory: str,
        *,
        probe: Probe,
        on_durable: Callable[[], None],
        on_failure: Callable[[BaseException], None],
    ) -> None:
        self._disk = disk
        self._directory = directory
        self._probe = probe
        self._on_durable = on_durable
        self._on_failure = on_failure
        self.entries: list[Entry] = []
        self.term = 0
        self.vote: int | None = None
        self.durable_index = 0
        self._file: File | None = None
        self._segment = 0
        self._position = 0  # position of the next record
        self._synced = 0  # the file is durable up to this position
        self._synced_end = SyncedEnd(disk, directory)
        self._pending: list[bytes] = []
        self._pending_bytes = 0
        self._written = 0  # records since the start of this process
        self._filed = 0  # how many of them are in the file
        self._filed_end = 0  # where the last one of those ends
        self._durable = 0  # how many a sync has covered
        self._unsynced_entries: deque[tuple[int, int]] = deque()
        self._waiters: deque[tuple[int, Callable[[], None]]] = deque()
        self._obsolete: list[str] = []
        self._sync_task: asyncio.Task[None] | None = None
        self._sync_began_at: float | None = None
        self._failed = False
        self._retry: asyncio.TimerHandle | None = None
        self.refusal: DiskFullError | None = None
        """Set while records wait in memory because the disk is full and the reserve is used up."""
        self.is_new = False
        """There was no journal before this start."""

    # Lifecycle

    async def open(self) -> None:
        """Load the journal, truncate a torn tail, and sync the rest, which may not be durable after a crash.

        Raises:
            StartupError: the journal is damaged.
            StorageError: a disk operation failed.
        """
        loaded = load(self._disk, self._directory)
        self.entries, self.term, self.vote = loaded.entries, loaded.term, loaded.vote
        self._segment = loaded.segment
        if loaded.segment == 0:
            self.is_new = True
            for name in loaded.obsolete:
                self._disk.remove(f"{self._directory}/{name}")
            try:
                self._begin_segment()
            except DiskFullError as error:
                raise StartupError(f"Raft cannot start from {self._directory}: {error}") from error
        else:
            self._file = self._disk.open(f"{self._directory}/{segment_name(loaded.segment)}")
            if self._file.size > loaded.end:
                self._file.truncate(loaded.end)
            self._position = self._filed_end = loaded.end
            self._obsolete = loaded.obsolete
        assert self._file is not None
        await self._disk.sync([self._file])
        self._disk.sync_dir(self._directory)
        self._note_durable(self._file, self._filed, self._filed_end, self._obsolete)
        self.durable_index = self.entries[-1][1] if self.entries else 0

    async def close(self) -> None:
        """Write and sync the pending records. On a full disk, sync only the records already written."""
        if self._retry is not None:
            self._retry.cancel()
        if self._sync_task is not None:
            await self._sync_task
        if self._file is None:
            return
        if not self._failed:
            self.kick()
            if self._sync_task is not None:
                await self._sync_task
        self._file.close()
        self._file = None
        self._synced_end.close()

    # Changes: visible in memory immediately, written by `kick`, durable after its sync

    def append(self, entry: Entry) -> None:
        self.entries.append(entry)
        self._write(records.entry(entry))
        self._unsynced_entries.append((self._written, entry[1]))

    def truncate_from(self, index: int) -> None:
        """Drop entries from `index` on."""
        if self.entries and index <= self.entries[-1][1]:
            del self.entries[max(0, index - self.entries[0][1]) :]
            self._write(records.truncate(index))
            self.durable_index = min(self.durable_index, index - 1)
            self._unsynced_entries = deque(each for each in self._unsynced_entries if each[1] < index)

    def set_term(self, term: int, vote: int | None) -> None:
        self.term, self.vote = term, vote
        self._write(records.term_and_vote(term, vote))

    def cut_to(self, index: int) -> None:
        """Drop the entries below `index`, which a durable snapshot covers, by starting a new segment.

        On a full disk the old segment stays in use, and the next start drops the entries again.
        """
        if self.entries and index > self.entries[0][1]:
            del self.entries[: index - self.entries[0][1]]
            self._begin_segment()

    # Durability

    @property
    def bytes_in_segment(self) -> int:
        return self._position

    @property
    def is_durable(self) -> bool:
        """Whether all changes are durable."""
        return self._durable >= self._written

    @property
    def is_late(self) -> bool:
        """Whether a sync has been under way for LATE_S."""
        began_at = self._sync_began_at
        return began_at is not None and asyncio.get_running_loop().time() - began_at >= LATE_S

    def after_durable(self, callback: Callable[[], None]) -> None:
        """Call `callback` when all changes so far are durable; immediately if they already are."""
        if self.is_durable and not self._failed:
            callback()
        else:
            self._waiters.append((self._written, callback))
            if len(self._waiters) > WAITERS_MAX:
                self._waiters.popleft()

    def check(self) -> None:
        """Check that the segment still exists, because writes to an open file succeed even after it is removed.

        Raises:
            StorageError: the directory was removed or unmounted, or its device does not respond.
        """
        if self._file is not None and not self._disk.exists(self._file.path):
            raise StorageError(
                f"{self._file.path} is gone: its directory was removed or unmounted, or its device has failed"
            )

    def kick(self) -> None:
        """Write the pending records and start a sync. Call this at the end of each turn that changed the journal."""
        if self._failed or self.is_durable:
            return
        self._flush()
        if self._sync_task is None and not self._failed and self._filed > self._durable:
            self._sync_task = background.start(TaskKind.RAFT_SYNC, self._sync)

    async def _sync(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            while not self._failed and not self.is_durable:
                self._flush()
                if self._filed <= self._durable:
                    return  # the disk is full; a successful retry starts the next sync
                assert self._file is not None
                file, written, position, obsolete = self._file, self._filed, self._filed_end, self._obsolete
                started = self._sync_began_at = loop.time()
                await self._disk.sync([file])
                self.check()
                self._probe.raft_sync(loop.time() - started)
                self._note_durable(file, written, position, obsolete)
                runner.progressed()
        except StorageError as error:
            self._fail(error)
        finally:
            self._sync_task = self._sync_began_at = None

    def _note_durable(self, file: File, written: int, position: int, obsolete: list[str]) -> None:
        """Record the completion of a sync that started with these values."""
        self._durable = max(self._durable, written)
        if file is self._file:
            self._synced = max(self._synced, position)
            self._synced_end.note(self._segment, self._synced)
            self._remove(obsolete)
        while self._unsynced_entries and self._unsynced_entries[0][0] <= self._durable:
            self.durable_index = max(self.durable_index, self._unsynced_entries.popleft()[1])
        while self._waiters and self._waiters[0][0] <= self._durable:
            self._waiters.popleft()[1]()
        if self.is_durable:
            # The mark needs no sync of its own. It lets recovery distinguish damage to durable records from a torn
            # write.
            self._pending.append(self._frame(records.mark()))
            self._flush()
            self._reserve()
        self._on_durable()

    def _remove(self, names: list[str]) -> None:
        for name in names:
            self._disk.remove(f"{self._directory}/{name}")
        if names:
            self._obsolete = [name for name in self._obsolete if name not in names]

    # Segment files

    def _begin_segment(self) -> None:
        """Start a new segment that contains the whole journal. On a full disk, keep using the old segment.

        Raises:
            StorageError: the write failed or the disk is full, and there is no old segment.
        """
        number = self._segment + 1
        path = f"{self._directory}/{segment_name(number)}"
        self._disk.remove(path)
        file: File | None = None
        try:
            file = self._disk.open(path, create=True)
            count, position = self._write_whole(file, number)
        except DiskFullError:
            if file is not None:
                file.close()
                self._disk.remove(path)
            if self._file is None:
                raise
            return
        except StorageError as error:
            if file is not None:
                file.close()
            if self._file is None:
                raise
            self._fail(error)
            return
        if self._file is not None:
            self._obsolete = [*self._obsolete, segment_name(self._segment)]
            self._file.close()
        self._file, self._segment = file, number
        # Drop the old segment's pending records: the new segment includes their changes.
        self._pending, self._pending_bytes, self._position, self._synced = [], 0, position, 0
        self._written += count
        self._filed, self._filed_end = self._written, position

    def _write_whole(self, file: File, number: int) -> tuple[int, int]:
        """Write the whole journal at the start of segment `number`. Return the record count and the end position."""
        payloads = chain(
            (records.base(), records.term_and_vote(self.term, self.vote)),
            map(records.entry, self.entries),
            (records.complete(),),
        )
        count = position = waiting = 0
        framed: list[bytes] = []
        for payload in payloads:
            framed.append(records.frame(payload, segment=number, position=position, synced=0))
            count += 1
            position += len(framed[-1])
            waiting += len(framed[-1])
            if waiting >= FLUSH_BYTES:
                file.append([b"".join(framed)])
                framed, waiting = [], 0
        if framed:
            file.append([b"".join(framed)])
        return count, position

    def _reserve(self) -> None:
        """Keep between half and all of RESERVE_BYTES allocated. If allocation fails, the next sync retries."""
        if self._file is not None and not self._failed:
            half = RESERVE_BYTES // 2
            self._file.preallocate((self._position // half + 2) * half)

    def _frame(self, payload: bytes) -> bytes:
        framed = records.frame(payload, segment=self._segment, position=self._position, synced=self._synced)
        self._position += len(framed)
        return framed

    def _write(self, payload: bytes) -> None:
        framed = self._frame(payload)
        self._pending.append(framed)
        self._pending_bytes += len(framed)
        self._written += 1
        if self._pending_bytes >= FLUSH_BYTES:
            self._flush()
        if self.refusal is not None and self._pending_bytes > WAITING_MAX_BYTES:
            self._fail(self.refusal)

    def _flush(self) -> None:
        if not self._pending or self._failed or self.refusal is not None:
            return
        assert self._file is not None
        waiting = b"".join(self._pending)
        try:
            self._file.append([waiting])
        except DiskFullError as error:
            self._pending = [waiting]
            self._wait_for_space(error)
        except StorageError as error:
            self._fail(error)
        else:
            self._pending, self._pending_bytes = [], 0
            self._filed, self._filed_end = self._written, self._position

    def _wait_for_space(self, error: DiskFullError) -> None:
        if self._retry is None:
            _log.error("Raft's disk is full, so Raft on this node waits: %s", error)
        self.refusal = error
        self._retry = asyncio.get_running_loop().call_later(RETRY_S, self._try_again)

    def _try_again(self) -> None:
        self.refusal = None
        self._flush()
        if self.refusal is None and not self._failed:
            self._retry = None
            _log.info("Raft's disk has space again, Raft on this node resumes: %s", self._directory)
            self._reserve()
            self.kick()

    def _fail(self, error: BaseException) -> None:
        if not self._failed:
            self._failed = True
            self._on_failure(error)
