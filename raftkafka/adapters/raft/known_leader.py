"""Tells the rest of the node which node leads Raft.

Invariant: this node announces its own leadership only after it has applied its no-op, the first entry of its
term. It then has applied everything that earlier leaders committed, so subscribers can act immediately.
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from raftkafka.adapters.raft.core import RaftCore
from raftkafka.model.ids import NodeId, Term

_log = logging.getLogger("raftkafka.raft")

OnLeaderChange = Callable[[NodeId | None, Term], None]


class KnownLeader:
    """The leader and the term that were last announced.

    `on_lost_or_found` is called, before the subscribers, when there is a leader after none, or none after one.
    """

    def __init__(self, *, node_id: NodeId, on_lost_or_found: Callable[[], None]) -> None:
        self._node_id = node_id
        self._on_lost_or_found = on_lost_or_found
        self._subscribers: list[OnLeaderChange] = []
        self._leader: NodeId | None = None
        self._term = 0

    @property
    def exists(self) -> bool:
        return self._leader is not None

    def subscribe(self, callback: OnLeaderChange) -> None:
        self._subscribers.append(callback)

    def start(self, term: int) -> None:
        """Begin without a leader in the stored term. That is not announced."""
        self._leader = None
        self._term = term

    def update(self, core: RaftCore) -> None:
        """Announce the leader and the term if either has changed. Call this after each turn of the library."""
        leader = core.leader_id()
        if leader == self._node_id and not _has_applied_no_op(core):
            leader = None
        if leader == self._leader and core.term == self._term:
            return

        had_leader = self.exists
        self._leader = leader
        self._term = core.term
        if had_leader != self.exists:
            self._on_lost_or_found()
        _log.info("term %d: %s", core.term, "no leader" if leader is None else f"node {leader} leads")
        for callback in self._subscribers:
            callback(leader, Term(core.term))


def _has_applied_no_op(core: RaftCore) -> bool:
    no_op = core.no_op_index()
    return core.is_leader and no_op is not None and core.applied_index >= no_op
