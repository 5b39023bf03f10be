"""Tracks whether a node that has started has taken its place again, so that the next node may be restarted.

The node has its place once it has its vote, if it is meant to have one, and has been in the ISR of all its
partitions at one time. Later lag does not count, but a fence starts the wait again. A background task does the work in
slices and only while something is missing, so a probe reads one attribute.

Replicas that a reassignment is adding do not count, because no writer relies on them yet. A partition without a leader
counts only from when it has one. A replica that a storage fault holds up counts for `FAULT_PATIENCE_S`: its log is
offline, its disk is full, or the leader refuses its fetches. After that time the node can become ready, and both the
response to the probe and a warning give the number of such partitions.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Callable, Sized
from dataclasses import dataclass, field
from typing import Final

from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.replication.fetcher import Fetchers
from raftkafka.broker.replication.reconciler import Reconciler
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.ids import NO_NODE, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.node")

FAULT_PATIENCE_S: Final = 300.0
"""Waiting does not repair a disk. This is long enough to halt a rollout until the alerts have fired."""
PAUSE_MIN_S: Final = 0.02
PAUSE_MAX_S: Final = 0.5
ROWS_PER_S: Final = 10_000
"""Long lists of partitions are checked less often: at most at this rate."""
OWN_VOTE_S: Final = 60.0
OTHER_VOTES_S: Final = 3.0
"""The longest waits for the controller to return votes. Its settings may differ from this node's."""
READY: Final = "ready"


@dataclass(slots=True)
class _Missing:
    """The partitions in which this node has not taken its place, by cause."""

    behind: list[TopicIdPartition] = field(default_factory=list)
    leaderless: list[TopicIdPartition] = field(default_factory=list)
    faulty: dict[TopicIdPartition, float] = field(default_factory=dict)
    """With the time at which the fault was first seen."""
    is_fault_recent: bool = False

    def __len__(self) -> int:
        return len(self.behind) + len(self.leaderless) + len(self.faulty)


class Rejoining:
    """`state` is whether the node has its place, and one line that says what is missing."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        returns_votes: bool,
        store: MetadataStore,
        consensus: RaftConsensus,
        replicas: ReplicaTable,
        reconciler: Reconciler,
        fetchers: Fetchers,
    ) -> None:
        self._node_id = node_id
        self._returns_votes = returns_votes
        self._store = store
        self._consensus = consensus
        self._replicas = replicas
        self._reconciler = reconciler
        self._fetchers = fetchers
        self._is_started = False
        self._session: object = None
        """Identifies the period in which this broker has been active without a break; None while it is not active."""
        self._task: asyncio.Task[None] | None = None
        self.state = False, "its metadata is not current yet"
        store.subscribe(self._on_change)

    def start(self) -> None:
        """Call this once the image is current."""
        self._is_started = True
        self._follow_session(self._store.image)

    def stop(self) -> None:
        self._is_started = False
        self._wait("it is shutting down")

    def _on_change(self, image: Image, changes: Changes) -> None:
        if self._is_started and self._node_id in changes.brokers:
            self._follow_session(image)

    def _follow_session(self, image: Image) -> None:
        own = image.brokers.get(self._node_id)
        session = (own.epoch, own.unfenced) if own is not None and own.active else None
        if session == self._session:
            return
        self._session = session
        self._wait("it is fenced" if session is None else "checking its replicas")
        if session is not None:
            self._task = background.start(TaskKind.REJOINING, self._run)

    def _wait(self, reason: str) -> None:
        self.state = False, reason
        if self._task is not None:
            self._task.cancel()
            self._task = None

    async def _run(self) -> None:
        missing, pause_s = _Missing(), PAUSE_MIN_S
        is_whole, had_place = True, False
        while True:
            missing = await in_slices(self._check, missing, is_whole=is_whole)
            reason = (None if had_place else self._missing_vote()) or self._missing_replicas(missing)
            if reason is None and not is_whole and not had_place:
                # A replica may have left its ISR again while the others caught up.
                is_whole = True
                continue
            self._report(reason, missing)
            is_whole, had_place = False, had_place or reason is None
            if had_place and not missing:
                return
            await runner.pause(pause_s + len(missing) / ROWS_PER_S)
            pause_s = min(1.5 * pause_s, PAUSE_MAX_S)

    def _report(self, reason: str | None, missing: _Missing) -> None:
        state = reason is None, reason or READY
        if reason is None and missing.faulty:
            state = True, f"{READY}, but a storage fault blocks {_count(missing.faulty)}"
            if state != self.state:
                _log.warning("node %d is %s", self._node_id, state[1])
        self.state = state

    # The vote

    async def wait_for_own_vote(self) -> None:
        """Wait while the controller is due to return this node's vote, and warn if the vote is still missing."""
        await _wait_while(lambda: self._are_votes_returned and self._missing_vote() is not None, OWN_VOTE_S)
        if (reason := self._missing_vote()) is not None:
            _log.warning("node %d serves, but do not recreate another voter yet; it is %s", self._node_id, reason)

    async def wait_for_other_votes(self) -> None:
        """Call this before a stop. A node with a new disk may need this node's vote to get its own."""
        await _wait_while(self._is_needed_for_a_return, OTHER_VOTES_S)

    def _is_needed_for_a_return(self) -> bool:
        consensus = self._consensus
        waiting = [each.node_id for each in self._store.image.upkeep.returning]
        if self._are_votes_returned:
            waiting += [each.node_id for each in consensus.voters() if not each.has_vote]
        return consensus.has_vote and consensus.reaches_majority and any(map(consensus.is_connected, waiting))

    @property
    def _are_votes_returned(self) -> bool:
        is_repair = any(each.is_repaired and not each.has_vote for each in self._consensus.voters())
        return self._returns_votes or is_repair or self._intends_own_return

    @property
    def _intends_own_return(self) -> bool:
        return any(each.node_id == self._node_id for each in self._store.image.upkeep.returning)

    def _missing_vote(self) -> str | None:
        consensus = self._consensus
        if not consensus.has_applied_voters:
            # The image would not show yet that a vote was removed only to be returned.
            return "waiting for a change of the voters to be committed"
        if consensus.has_vote:
            return None
        if self._intends_own_return:
            return "waiting for its vote: the controller is returning it"
        if not consensus.has_lost_vote:
            return None
        if self._are_votes_returned:
            return "waiting for its vote: its Raft files are new, and the controller has not returned the vote yet"
        return "waiting for its vote: its Raft files are new, so it needs `rk cluster remove-voter` and `add-voter`"

    # The replicas

    def _check(self, before: _Missing, *, is_whole: bool) -> _Missing:
        """Check all partitions, or only those that were missing before. May pause."""
        image, own, now = self._store.image, self._node_id, asyncio.get_running_loop().time()
        keys = [*before.behind, *before.leaderless, *before.faulty]
        rows = image.partitions() if is_whole else ((key, image.partition(key)) for key in keys)
        missing = _Missing()
        for key, state in sliced(rows):
            if state is None or own not in state.replicas or own in state.adding:
                continue
            if self._is_faulty(key) or (own not in state.isr and self._fetchers.is_refused(key)):
                since = missing.faulty[key] = before.faulty.get(key, now)
                missing.is_fault_recent |= now - since < FAULT_PATIENCE_S
            elif state.leader == NO_NODE:
                missing.leaderless.append(key)
            elif own not in state.isr or self._reconciler.is_pending(key):
                missing.behind.append(key)
        return missing

    def _is_faulty(self, key: TopicIdPartition) -> bool:
        """Whether this node cannot use its log."""
        held = self._replicas.get(key)
        if held is None:
            return key in self._reconciler.failed
        return held.offline is not None or held.lacks_space

    def _missing_replicas(self, missing: _Missing) -> str | None:
        if missing.behind:
            return f"catching up: not yet in sync in {_count(missing.behind)}"
        if missing.is_fault_recent:
            return f"waiting for the logs of {_count(missing.faulty)}, which this node or the leader cannot use"
        return None


async def _wait_while(condition: Callable[[], bool], timeout_s: float) -> None:
    now = asyncio.get_running_loop().time
    deadline = now() + timeout_s
    while condition() and now() < deadline:
        await sleep(PAUSE_MIN_S)


def _count(keys: Sized) -> str:
    """Topic names are left out, because health checks need no login."""
    return "1 partition" if len(keys) == 1 else f"{len(keys)} partitions"
