"""Replaces the library's serializer: takes, loads, sends and installs snapshots.

Invariants: the library receives only complete snapshots that are newer than its state; once the log has been
cut, a complete snapshot is always available to send; the log is cut only after the snapshot is durable.

A follower answers the last chunk of a snapshot only after it has installed the snapshot. That blocks the event loop for
one fsync, which affects only a node that is already far behind.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final

from raftkafka.adapters.raft.core import RaftNode
from raftkafka.adapters.raft.journal import Journal
from raftkafka.adapters.raft.library import SERIALIZER_STATE, Entry
from raftkafka.adapters.raft.snapshot import SNAPSHOT_MAX_BYTES, Snapshot, SnapshotStore, decode
from raftkafka.adapters.raft.voters import VoterBook
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import CorruptionError, DiskFullError, InvariantViolationError, StorageError
from raftkafka.model.ids import RaftIndex
from raftkafka.model.slices import sliced
from raftkafka.ports.consensus import StateMachine

_log = logging.getLogger("raftkafka.raft")

TOO_LARGE_RETRY_S: Final = 60.0
RETRY_S: Final = 5.0
_PROBLEM: Final = ProblemKey(TaskKind.RAFT_SNAPSHOT)
"""The interval between attempts to write a snapshot to a full disk."""


class LibraryJournal:
    """Adapts the journal to the method names and positions that the library uses.

    `token` returns the bytes to append to the first entry of a term: none, unless this node leads (see `spans`).
    """

    def __init__(
        self, journal: Journal, *, book: VoterBook, commit_index: int, token: Callable[[], bytes] = bytes
    ) -> None:
        self._token = token
        self._journal = journal
        self._book = book
        self._commit_index = commit_index

    def add(self, command: bytes, idx: int, term: int) -> None:
        if self._journal.entries and self._journal.entries[-1][2] != term:
            command += self._token()
        self._journal.append((command, idx, term))
        self._book.appended((command, idx, term))

    def clear(self) -> None:
        self._journal.truncate_from(0)
        self._book.truncated_from(0)

    def deleteEntriesFrom(self, position: int) -> None:  # noqa: N802
        index = self._journal.entries[0][1] + position
        self._journal.truncate_from(index)
        self._book.truncated_from(index)

    def deleteEntriesTo(self, position: int) -> None:  # noqa: N802
        self._journal.cut_to(self._journal.entries[0][1] + position)

    def __getitem__(self, item: Any) -> Any:
        return self._journal.entries[item]

    def __len__(self) -> int:
        return len(self._journal.entries)

    def getRaftCommitIndex(self) -> int:  # noqa: N802
        """The initial commit index: the snapshot is committed, and the leader reports the rest."""
        return self._commit_index

    def setRaftCommitIndex(self, index: int) -> None:  # noqa: N802
        """The commit index need not be stored (Raft, figure 2)."""

    def getCurrentTerm(self) -> int:  # noqa: N802
        return self._journal.term

    def getVotedForNodeId(self) -> int | None:  # noqa: N802
        return self._journal.vote

    def setCurrentTerm(self, term: int, vote: int | None) -> None:  # noqa: N802
        if (term, vote) != (self._journal.term, self._journal.vote):
            self._journal.set_term(term, vote)

    def onOneSecondTimer(self) -> None: ...  # noqa: N802


class _TooLargeError(Exception):
    """No node would read the snapshot. Release 0.3.0 let the metadata grow that far."""


class SnapshotSerializer:
    """`commit_index` returns the library's commit index. `on_failure` stops the node. `on_progress` is
    called when a snapshot is written, or ready to be installed. `admits` has the last word on a leader's snapshot.
    """

    def __init__(
        self,
        *,
        store: SnapshotStore,
        machine: StateMachine,
        book: VoterBook,
        commit_index: Callable[[], int],
        on_failure: Callable[[BaseException], None],
        on_progress: Callable[[], None],
        refuse_bad: bool = True,
        admits: Callable[[Snapshot], bool] = lambda _: True,
    ) -> None:
        self._admits = admits
        self._store = store
        self._machine = machine
        self._book = book
        self._commit_index = commit_index
        self._on_failure = on_failure
        self._on_progress = on_progress
        self._refuse_bad = refuse_bad
        self._to_load: Snapshot | None = None
        self._received: tuple[bytes, Snapshot] | None = None
        self._writing: asyncio.Task[None] | None = None
        self._writing_id = 0
        self._finished: int | None = None
        self._stopping = asyncio.Event()

    def prepare(self, snapshot: Snapshot) -> None:
        """The next `deserialize` loads this one."""
        self._to_load = snapshot

    async def stop(self) -> None:
        self._stopping.set()
        if self._writing is not None:
            await asyncio.wait([self._writing])

    # Taking a snapshot

    def serialize(self, content: tuple[object, Entry, Entry, object], id_: int) -> None:
        _, last, previous, _ = content
        self._writing_id = id_
        self._writing = background.start(
            TaskKind.RAFT_SNAPSHOT,
            partial(self._write, previous, last, self._book.at(last[1]), self._machine.snapshot()),
        )

    async def _write(self, previous: Entry, last: Entry, voters: bytes | None, pieces: Iterable[bytes]) -> None:
        loop = asyncio.get_running_loop()
        began = loop.time()
        try:
            state = await in_slices(_gathered, pieces)
            runner.progressed()
            snapshot = Snapshot(previous=previous, last=last, voters=voters, state=state)
            if await self._write_when_there_is_space(snapshot):
                self._finished = SERIALIZER_STATE.SUCCESS
                took_ms = (loop.time() - began) * 1000
                _log.info("took a snapshot at entry %d, %d bytes, %.0f ms", snapshot.index, len(state), took_ms)
            else:
                self._finished = SERIALIZER_STATE.FAILED
        except _TooLargeError as error:
            # The journal keeps its entries, and the node must run so that an operator can delete something.
            cause = f"no snapshot at entry {last[1]}: {error}; delete topics, configs, ACLs, quotas or znodes"
            # The next attempt is another job, and the problem must last until that one has ended.
            node_problems().note(_PROBLEM, cause, lasts_s=2 * TOO_LARGE_RETRY_S)
            await runner.pause(TOO_LARGE_RETRY_S, wake=self._stopping)
            self._finished = SERIALIZER_STATE.FAILED
        except (StorageError, InvariantViolationError) as error:
            self._finished = SERIALIZER_STATE.FAILED
            self._on_failure(error)
        self._on_progress()

    async def _write_when_there_is_space(self, snapshot: Snapshot) -> bool:
        """Write the snapshot, retrying while the disk is full; the journal keeps its entries meanwhile. Return False if
        the node stops first.
        """
        while True:
            try:
                await self._store.write(snapshot)
            except DiskFullError as error:
                runner.failed(f"the snapshot at entry {snapshot.index} waits for space: {error}", grace_s=0.0)
            else:
                node_problems().solve(_PROBLEM)
                return True
            await runner.pause(RETRY_S, wake=self._stopping)
            if self._stopping.is_set():
                return False

    def checkSerializing(self) -> tuple[int, int | None]:  # noqa: N802
        if self._finished is not None:
            state, self._finished, self._writing = self._finished, None, None
            return state, self._writing_id
        if self._writing is not None:
            return SERIALIZER_STATE.SERIALIZING, self._writing_id
        return SERIALIZER_STATE.NOT_SERIALIZING, None

    # Loading a snapshot

    def deserialize(self) -> tuple[None, Entry, Entry, None]:
        """Restore the state machine. The library swallows exceptions from here, so a failure stops the node first."""
        snapshot, self._to_load = self._to_load, None
        assert snapshot is not None
        try:
            self._book.restored(snapshot.index, snapshot.voters)
            self._machine.restore(RaftIndex(snapshot.index), snapshot.state)
        except BaseException as error:
            self._on_failure(error)
            raise
        return None, snapshot.last, snapshot.previous, None

    # Sending and receiving; `transfer` splits the library's single message into chunks

    def getTransmissionData(self, node: RaftNode) -> tuple[bytes, bool, bool]:  # noqa: N802
        return self._store.read(), True, True

    def is_ready_for(self, content: bytes) -> bool:
        """Whether `setTransmissionData` takes one short step. If not, the state is being decoded in slices."""
        if self._received is None or self._received[0] is not content:
            try:
                self._received = content, decode(content)
            except CorruptionError:
                return True
        snapshot = self._received[1]
        is_refused = self._writing is not None or snapshot.index <= self._commit_index()
        return is_refused or self._machine.prepare_restore(snapshot.state, self._on_progress)

    def setTransmissionData(self, content: bytes) -> bool:  # noqa: N802
        """Install the leader's snapshot. Return False to refuse it; the library then sends the leader no answer."""
        self._received = None
        if self._writing is not None:
            # A local snapshot is being written to the same file. The leader will send its snapshot again.
            return False
        try:
            snapshot = decode(content)
        except CorruptionError as error:
            _log.warning("refusing a snapshot from the leader: %s", error)
            return False
        if self._refuse_bad and snapshot.index <= self._commit_index():
            _log.info("refusing a snapshot at entry %d: it is older than this node", snapshot.index)
            return False
        if not self._admits(snapshot):
            return False
        try:
            self._store.install(content, snapshot)
        except DiskFullError as error:
            _log.warning("refusing the leader's snapshot at entry %d: %s", snapshot.index, error)
            return False
        except StorageError as error:
            self._on_failure(error)
            return False
        _log.info("installing the leader's snapshot at entry %d", snapshot.index)
        self._to_load = snapshot
        return True

    def cancelTransmisstion(self, node: RaftNode) -> None: ...  # noqa: N802


def _gathered(pieces: Iterable[bytes]) -> bytes:
    """Join the pieces of a serialized state.

    Raises:
        _TooLargeError: the state is too large.
    """
    state = bytearray()
    for piece in sliced(pieces):
        state += piece
        if len(state) > SNAPSHOT_MAX_BYTES // 2:
            raise _TooLargeError(f"the metadata exceeds {SNAPSHOT_MAX_BYTES // 2} bytes")
    return bytes(state)
