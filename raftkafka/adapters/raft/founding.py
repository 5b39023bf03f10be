"""Decides whether a voter with an empty Raft log may help to found a cluster (docs/design/raft.md).

No I/O. Empty nodes may be a majority of their own `controller.quorum.voters`, although another node of that list
belongs to a cluster. Invariant: a node founds no cluster while the last report of one of its voters shows one.
"""

from __future__ import annotations

import logging
from typing import Final

from raftkafka.adapters.raft.messages import HistoryReport
from raftkafka.adapters.raft.voters import Quorum
from raftkafka.broker.membership.own_history import RUNBOOK
from raftkafka.model.ids import NodeId
from raftkafka.settings.values import Founding

_log = logging.getLogger("raftkafka.raft")

FIRST_INDEX: Final = 1
"""The library begins every log with one entry, so a log that ends here is empty."""
LISTEN_S: Final = 4.0
"""How long a new node waits for silent voters. It dials some of them only after 2 s, and a connection may take 1 s."""


class FoundingGuard:
    """What the other voters have reported since this node started. Times are loop times in seconds."""

    def __init__(self, founding: Founding, quorum: Quorum, objection: str = "") -> None:
        self._founding = founding
        self.objection = objection
        """While this is not empty, the node founds no cluster, and tells the operator this reason."""
        self._quorum = quorum
        self._members: set[NodeId] = set()
        """The voters that belong to a cluster. One that stops is kept, because an operator may restore from it."""
        self._log_ends: dict[NodeId, int] = {}
        """The last index that each voter has reported. An empty node may know of a cluster without having its log."""
        self._listens_since: float | None = None

    @property
    def needs_all(self) -> bool:
        """Whether every voter must agree to a new cluster."""
        return self._founding is Founding.WITH_ALL

    def on_report(self, node_id: NodeId, report: HistoryReport, *, is_empty: bool) -> None:
        """Note what a peer knows to be committed. `is_empty` describes this node's log.

        A node that the list does not name is ignored, so that a stray node cannot keep a new cluster from forming.
        """
        if node_id not in self._quorum.others:
            return
        self._log_ends[node_id] = report.log.last_index
        if report.committed.last_index > FIRST_INDEX and node_id not in self._members:
            self._members.add(node_id)
            if is_empty:
                _log.info("node %d belongs to a cluster, so this node, which has no data, founds no other", node_id)
        elif max(report.committed.last_index, report.log.last_index) <= FIRST_INDEX:
            # It was emptied too, as when containers without volumes are recreated one by one. Nothing is left to wait for.
            self._members.discard(node_id)

    def allows(self, now: float) -> bool:
        """Whether this node may ask for or grant a pre-vote for an empty log."""
        if self._listens_since is None:
            self._listens_since = now
        if self._founding is Founding.NEVER or self.objection or self._members:
            return False
        has_heard_all = all(each in self._log_ends for each in self._quorum.others)
        return has_heard_all or now - self._listens_since >= LISTEN_S

    def obstacle(self) -> str | None:
        """Tell the operator why this node, whose log is empty, founds no cluster. None if it may."""
        if self._members:
            survivor = max(sorted(self._members), key=self._log_ends.__getitem__)
            return (
                f"this node has no data, and waits for the controller of node {survivor}'s cluster; if that "
                f"cluster has lost most of its voters, see {RUNBOOK}"
            )
        if self._founding is Founding.WITH_ALL:
            return "a new cluster needs all voters, each newly installed"
        if self._founding is not Founding.NEVER and not self.objection:
            return None
        # A node that joins is empty too. Only a majority without data points to the disks.
        if self._quorum.is_majority({*self._log_ends, *self._quorum.own}):
            return self.objection or "this node has no data, and founds no second cluster: is its disk mounted?"
        return "this node has no data, and looks for its cluster"
