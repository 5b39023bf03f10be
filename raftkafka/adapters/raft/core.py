"""Wraps pysyncobj's Raft: overrides some of its private methods and exposes its private state.

Only this module and the list in `library` name private attributes of pysyncobj. Invariant: this node commits
no entry before it is durable locally (the library would count its own copy immediately).
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable
from itertools import takewhile
from random import Random
from typing import Any, Final

from raftkafka.adapters.raft import library
from raftkafka.model.ids import NodeId

APPLIED_PER_TICK: Final = 32
SENT_PER_MESSAGE: Final = 512
"""Entries in one message: a few milliseconds of work for either side."""

Outcome = Callable[[object, int], None]
"""Called with the result of apply and a FAIL_REASON."""


class RaftNode(library.Node):
    """The library's representation of a voter. The hash is stable, so sets of nodes iterate in a fixed order."""

    def __init__(self, node_id: NodeId) -> None:
        super().__init__(node_id)

    def __hash__(self) -> int:
        return hash(int(self._id))


class RaftCore(library.SyncObj):
    """The library's Raft, with an injected clock, random source, log, snapshots and state machine.

    `apply` takes the index and the entry bytes (with the type byte) and returns the result. It is called only
    after `is_ready` has agreed. `durable_index` returns how
    far the local log is synced. `is_committable` tells whether a majority of the current voters has an entry. The
    library's constructor reads every attribute of the object, so values that are not yet set then are methods, not
    properties.
    """

    def __init__(
        self,
        *,
        node_id: NodeId,
        others: Iterable[NodeId],
        conf: library.SyncObjConf,
        transport: library.Transport,
        random: Random,
        apply: Callable[[int, bytes], object],
        is_ready: Callable[[int, bytes], bool],
        durable_index: Callable[[], int],
        is_committable: Callable[[int], bool],
    ) -> None:
        self._core_random = random
        self._core_apply = apply
        self._core_is_ready = is_ready
        self._core_applying = False
        self._core_durable_index = durable_index
        self._core_is_committable = is_committable
        self._core_counting = False
        self._core_slack_s = 0.0
        self._core_fallback_s = conf.leaderFallbackTimeout
        nodes = [RaftNode(other) for other in others]
        super().__init__(RaftNode(node_id), nodes, conf, transport=transport, nodeClass=RaftNode)
        # The library looks for a dump with os.path; ours is loaded by `load_snapshot`.
        self._SyncObj__needLoadDumpFile = False

    # Overrides of the library's private methods

    def _SyncObj__generateRaftTimeout(self) -> float:  # noqa: N802
        conf = self.conf
        return (
            float(self._core_random.uniform(conf.raftMinTimeout, conf.raftMaxTimeout + self._core_slack_s / 2))
            + self._core_slack_s
        )

    def _SyncObj__parseChangeClusterRequest(self, command: bytes) -> None:  # noqa: N802
        """Ignore the entry: this package handles voter changes, and informs the library through `use_peers`."""

    def _SyncObj__doApplyCommand(self, command: bytes) -> object:  # noqa: N802
        return self._core_apply(self.applied_index + 1, command)

    def _onTick(self, timeToWait: float = 0.0) -> None:  # noqa: N802, N803
        self._core_counting = True
        super()._onTick(timeToWait)

    def _SyncObj__applyLogEntries(self) -> bool:  # noqa: N802
        self._core_counting = False
        self._core_applying = True
        try:
            return bool(super()._SyncObj__applyLogEntries())
        finally:
            self._core_applying = False

    def _SyncObj__sendAppendEntries(self) -> None:  # noqa: N802
        # The library sends a follower's whole backlog, unless that takes longer than this period. With a period that
        # is over at once, each follower gets one message, and its answer asks for the next.
        conf = self.conf
        period_s, conf.appendEntriesPeriod = conf.appendEntriesPeriod, -1.0
        try:
            super()._SyncObj__sendAppendEntries()
        finally:
            conf.appendEntriesPeriod = period_s
            self._SyncObj__newAppendEntriesTime = library.monotonic() + period_s

    def _SyncObj__getEntries(  # noqa: N802
        self,
        fromIDx: int,  # noqa: N803
        count: int | None = None,
        maxSizeBytes: int | None = None,  # noqa: N803
    ) -> Iterable[library.Entry]:
        if self._core_applying:
            # The library applies each entry before it takes the next, so `is_ready` sees the state before its entry.
            self._core_applying = False
            due = super()._SyncObj__getEntries(fromIDx, min(count or 0, APPLIED_PER_TICK))
            return takewhile(lambda entry: self._core_is_ready(entry[1], entry[0]), due)
        # Between the start of a tick and apply, the library requests a single entry only to count its replicas, and
        # does not commit the entry if it is withheld. Withhold it unless it is durable locally and a majority of the
        # current voters has it; the library's own count always includes this node.
        counted = self._core_counting and count == 1
        if counted and (fromIDx > self._core_durable_index() or not self._core_is_committable(fromIDx)):
            return []
        if maxSizeBytes is not None:
            count = SENT_PER_MESSAGE  # otherwise the library would copy the rest of the log
        entries: list[library.Entry] = super()._SyncObj__getEntries(fromIDx, count, maxSizeBytes)
        return entries

    # Accessors for the fixes

    @property
    def term(self) -> int:
        return int(self._SyncObj__raftCurrentTerm)

    @property
    def commit_index(self) -> int:
        return int(self.raftCommitIndex)

    @property
    def applied_index(self) -> int:
        return int(self.raftLastApplied)

    @property
    def is_leader(self) -> bool:
        return bool(self._isLeader())

    def own_id(self) -> NodeId:
        return NodeId(self.selfNode.id)

    def leader_id(self) -> NodeId | None:
        node = self._getLeader()
        return None if node is None else NodeId(node.id)

    def log(self) -> Any:
        """The journal, as a sequence of entries."""
        return self._SyncObj__raftLog

    def last_entry(self) -> library.Entry:
        entry: library.Entry = self._SyncObj__raftLog[-1]
        return entry

    def first_index(self) -> int:
        return int(self._SyncObj__raftLog[0][1])

    def term_at(self, index: int) -> int | None:
        """The term of the entry at `index`, or None if the log does not contain it."""
        log = self._SyncObj__raftLog
        position = index - log[0][1]
        return int(log[position][2]) if 0 <= position < len(log) else None

    def no_op_index(self) -> int | None:
        """The index of the no-op that this node appended when it was last elected."""
        index = self._SyncObj__noopIDx
        return None if index is None else int(index)

    def match_index(self, node_id: NodeId) -> int:
        return int(self._SyncObj__raftMatchIndex.get(RaftNode(node_id), -1))

    def peer_up(self, node_id: NodeId) -> None:
        """Forget the peer's earlier acknowledgements, because it may have lost its disk. It will repeat them."""
        self._SyncObj__connectedNodes.add(RaftNode(node_id))
        if RaftNode(node_id) in self._SyncObj__raftMatchIndex:
            self._SyncObj__raftMatchIndex[RaftNode(node_id)] = 0

    def peer_down(self, node_id: NodeId) -> None:
        self._SyncObj__connectedNodes.discard(RaftNode(node_id))

    def ignore_answer(self, node_id: NodeId) -> None:
        """Disregard the answer of a voter whose vote does not count, so that a leader without a majority steps down."""
        self._SyncObj__lastResponseTime[RaftNode(node_id)] = -math.inf

    def use_peers(self, voters: Collection[NodeId], observers: Collection[NodeId]) -> None:
        """Set the nodes that a leader sends entries to: the other voters and the connected observers ("readonly" nodes
        in the library). Remaining peers keep their replication state.
        """
        self._SyncObj__otherNodes = {RaftNode(each) for each in voters}
        self._SyncObj__readonlyNodes = {RaftNode(each) for each in observers}
        peers = [RaftNode(each) for each in (*voters, *observers)]
        for book in (self._SyncObj__raftNextIndex, self._SyncObj__raftMatchIndex, self._SyncObj__lastResponseTime):
            for gone in [node for node in book if node not in peers]:
                del book[gone]
        for node in peers:
            if node not in self._SyncObj__raftNextIndex:
                self._SyncObj__raftNextIndex[node] = self.last_entry()[1] + 1
                self._SyncObj__raftMatchIndex[node] = 0
            if node not in self._SyncObj__lastResponseTime:
                self._SyncObj__lastResponseTime[node] = library.monotonic()

    def append_own(self, command: bytes, outcome: Outcome) -> int:
        """As leader, append an entry in the same loop turn that checked its conditions, and return its index."""
        index = self.last_entry()[1] + 1
        self._SyncObj__raftLog.add(command, index, self.term)
        self._SyncObj__commandsWaitingCommit[index].append((self.term, outcome))
        return index

    def has_other_voters(self) -> bool:
        return bool(self._SyncObj__otherNodes)

    def step_down(self) -> None:
        """Give up leadership without changing the term."""
        self._SyncObj__setState(library.FOLLOWER)
        self._SyncObj__raftLeader = None

    def next_index(self, node_id: NodeId) -> int:
        return int(self._SyncObj__raftNextIndex[RaftNode(node_id)])

    def set_next_index(self, node_id: NodeId, index: int) -> None:
        self._SyncObj__raftNextIndex[RaftNode(node_id)] = index

    def raise_commit_index(self, index: int) -> None:
        self._SyncObj__raftCommitIndex = max(self.commit_index, index)

    def next_due(self) -> float:
        """The loop time of the next heartbeat or, on a follower, of the election timeout."""
        due = self._SyncObj__newAppendEntriesTime if self._isLeader() else self._SyncObj__raftElectionDeadline
        return float(due)

    def election_deadline(self) -> float:
        return float(self._SyncObj__raftElectionDeadline)

    def set_election_deadline(self, deadline: float) -> None:
        """In seconds of the loop's clock."""
        self._SyncObj__raftElectionDeadline = deadline

    def tick_at(self, now: float) -> None:
        """Tick the library, which starts an election only if one was due at `now`.

        It reads the clock again. A deadline that has passed since `now` would start an election without a pre-vote.
        """
        deadline = self.election_deadline()
        if deadline >= now:
            self.set_election_deadline(math.inf)
        try:
            self.doTick(0.0)
        finally:
            if self.election_deadline() == math.inf:
                self.set_election_deadline(deadline)

    def next_election_timeout(self) -> float:
        return self._SyncObj__generateRaftTimeout()

    def use_slack(self, slack_s: float) -> None:
        """Lengthen the election timeouts that start from now on, and a leader's wait for a majority."""
        self._core_slack_s = slack_s
        self.conf.leaderFallbackTimeout = self._core_fallback_s + slack_s

    def excuse_silence(self, seconds: float) -> None:
        """This node did not run for so long. What the others sent meanwhile may still be unread."""
        if self._SyncObj__raftElectionDeadline > 0:
            self._SyncObj__raftElectionDeadline += seconds
        heard = self._SyncObj__lastResponseTime
        for node in heard:
            heard[node] = min(heard[node] + seconds, library.monotonic())

    def forget_leader(self) -> None:
        self._SyncObj__raftLeader = None

    def adopt_term(self, term: int) -> None:
        """Become a follower in a higher term, with no known leader."""
        self._SyncObj__setCurrentTerm(term, None)
        self._SyncObj__setState(library.FOLLOWER)
        self._SyncObj__raftLeader = None

    # Operations for the driver and the node

    def submit(self, payload: bytes, kind: int, outcome: Outcome) -> None:
        self._applyCommand(payload, outcome, kind)

    def receive(self, node_id: NodeId, message: dict[str, object]) -> None:
        self._SyncObj__onMessageReceived(RaftNode(node_id), message)

    def send_append_entries(self) -> None:
        self._SyncObj__sendAppendEntries()

    def use_serializer(self, serializer: object) -> None:
        self._SyncObj__serializer = serializer

    def load_snapshot(self) -> None:
        self._SyncObj__loadDumpFile(clearJournal=False)

    def request_snapshot(self) -> None:
        self._SyncObj__forceLogCompaction = True

    def refuse_forwarded(self, request_id: int | None) -> None:
        """Fail a command that the library tried to forward to the leader."""
        outcome = self._SyncObj__commandsWaitingReply.pop(request_id, None)
        if outcome is not None:
            outcome(None, library.FAIL_REASON.NOT_LEADER)

    def skipped_outcomes(self) -> list[Outcome]:
        """Remove and return the callbacks of entries that a snapshot skipped. The library would never call them."""
        waiting = self._SyncObj__commandsWaitingCommit
        skipped = [index for index in waiting if index <= self.applied_index]
        return [outcome for index in sorted(skipped) for _, outcome in waiting.pop(index)]
