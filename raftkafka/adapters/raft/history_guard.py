"""Keeps the messages of another history away from Raft (docs/design/recovery.md).

Nodes report their lineages when they connect, and again when they learn of a new term. Invariants: a leader's
report precedes its entries on every link; no entry or snapshot that contradicts `OwnHistory` reaches the journal; a
peer is called foreign only for facts that cannot occur in one history, never for being a stale leader; a node helps
to elect no log that lacks an entry which it knows to be committed, even if its own journal has lost that entry.

- A node follows a leader only if the leader's log has all that the node knows to be committed. A stale leader fails
  this test without being foreign.
- A peer is *foreign* if its committed facts contradict the node's, or if the two have different tokens for one term.
  The node ignores it and sends it no requests.
- A follower of a partition connects to the leader only after that node, or else the controller, has passed the
  comparison.
- A node checks its own snapshot and entries too, which finds directories that do not belong together.
- A single voter sends nothing of its term before the term is durable. Otherwise a crash could give that term two
  tokens.
- A leader of a release before 0.4.0 sends no lineage, so its entries can pass if their terms happen to match.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.journal import Journal
from raftkafka.adapters.raft.library import COMMAND_NO_OP, COMMAND_VOTERS
from raftkafka.adapters.raft.messages import (
    AppendEntries,
    HistoryReport,
    Message,
    PreVoteAnswer,
    PreVoteRequest,
    SnapshotChunk,
    Vote,
    VoteRequest,
)
from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.snapshot import Snapshot
from raftkafka.adapters.raft.spans import lineage_of
from raftkafka.adapters.raft.voters import Quorum
from raftkafka.broker.membership.own_history import RUNBOOK, OwnHistory
from raftkafka.model.errors import ForeignHistoryError
from raftkafka.model.ids import NodeId
from raftkafka.model.lineage import Lineage

_log = logging.getLogger("raftkafka.raft")

IDLE_MAX_S: Final = 60.0
"""An idle leader appends a no-op this often. Otherwise a copy of a quiet cluster would never count as an older one."""
_NEVER: Final = -1


@dataclass(slots=True)
class _Peer:
    """What one link has shown. A node of a release before 0.4.0 sends no reports."""

    sends_reports: bool
    report: HistoryReport | None = None
    has_committed: bool = False
    """Whether its log had all committed entries when the report arrived, as that of a leader must."""
    is_followed: bool = False
    """Whether the facts of the report were added to this node's."""
    is_foreign: bool = False
    judged_at: int = _NEVER
    told: object = None


class HistoryGuard:
    """Keeps other histories out. `landmarks_in` reads the state of a snapshot. `attach` completes the construction."""

    def __init__(
        self, *, history: OwnHistory, landmarks_in: Callable[[bytes], Lineage], network: Network, quorum: Quorum
    ) -> None:
        self.history = history
        self._landmarks_in = landmarks_in
        self._network = network
        self._quorum = quorum
        self._peers: dict[NodeId, _Peer] = {}
        self._told_all: object = None
        self._idle_since = (0, 0.0)
        self._core: RaftCore
        self._journal: Journal

    def attach(self, core: RaftCore, journal: Journal) -> None:
        self._core = core
        self._journal = journal

    def peer_changed(self, node_id: NodeId) -> None:
        link = self._network.link_of(node_id)
        if link is None:
            self._peers.pop(node_id, None)
        else:
            self._peers[node_id] = _Peer(sends_reports=link.compares_histories)
            self.tell(node_id)

    # Reporting

    def _news(self) -> object:
        """Changes whenever the peers need a new report."""
        return self.history.edition, self._core.last_entry()[2]

    def tell(self, node_id: NodeId) -> bool:
        """Send a report unless the peer has a current one. False if this node must not send entries yet."""
        core, peer = self._core, self._peers.get(node_id)
        if core.is_leader and not core.has_other_voters() and self._journal.durable_index < (core.no_op_index() or 0):
            # A single voter is elected before its term is durable. After a crash, it would begin that term again.
            return False
        if peer is not None and peer.sends_reports and peer.told != (news := self._news()):
            peer.told = news
            report = HistoryReport(committed=self.history.lineage, log=lineage_of(self._journal.entries))
            self._network.send(node_id, report)
        return True

    def tell_all(self) -> None:
        if self._told_all != (news := self._news()) and all(map(self.tell, self._peers)):
            self._told_all = news

    def mark_time(self, now: float) -> bool:
        """As leader, append a no-op if the log has not grown for IDLE_MAX_S. True if it has appended one."""
        core, (index, since) = self._core, self._idle_since
        if index != core.last_entry()[1]:
            self._idle_since = core.last_entry()[1], now
        elif now - since >= IDLE_MAX_S and core.is_leader and self._peers and core.commit_index == index:
            core.append_own(bytes([COMMAND_NO_OP]), lambda result, reason: None)
            return True
        return False

    # Judging

    def admits(self, node_id: NodeId, message: Message) -> bool:
        """Whether Raft may see this message."""
        peer = self._peers[node_id]
        if isinstance(message, HistoryReport):
            own = self.history.lineage
            peer.report, peer.judged_at, peer.is_followed = message, _NEVER, False
            peer.has_committed = message.log.last_index >= own.last_index and not own.contradicts(message.log)
        if peer.report is not None and peer.judged_at != self.history.edition:
            peer.judged_at = self.history.edition
            self._judge(node_id, peer.report.committed, peer.report.log)
        if peer.is_foreign or isinstance(message, HistoryReport):
            return False
        if not isinstance(message, AppendEntries | SnapshotChunk):
            return not self._elects_a_short_log(message)
        may_lead = self._may_follow(peer, message) if peer.sends_reports else self._fits(node_id, message)
        # Raft answers an earlier term without looking at the entries.
        return message.term < self._core.term or (may_lead and message.term >= self.history.lineage.last_term)

    def _elects_a_short_log(self, message: Message) -> bool:
        """Raft compares a candidate only with the journal, which may have been cut short or be an older copy."""
        committed = self.history.lineage.last_term, self.history.lineage.last_index
        _, last_index, last_term = self._core.last_entry()
        if (last_term, last_index) >= committed:
            return False
        if isinstance(message, VoteRequest | PreVoteRequest):
            return (message.last_term, message.last_index) < committed
        return isinstance(message, Vote | PreVoteAnswer)

    def _may_follow(self, peer: _Peer, message: AppendEntries | SnapshotChunk) -> bool:
        if peer.report is None or not peer.has_committed or peer.report.log.last_term != message.term:
            return False
        if not peer.is_followed and message.term >= self._core.term:
            # This fills the gap that a snapshot leaves.
            peer.is_followed = True
            self.history.add(peer.report.committed)
        return True

    def _fits(self, node_id: NodeId, message: AppendEntries | SnapshotChunk) -> bool:
        """Judge a leader that sends no reports by its entries."""
        if isinstance(message, SnapshotChunk):
            return True
        if self._leads_with_a_new_disk(node_id, message):
            if not self._has_majority_left():
                self._call_foreign(node_id)
            return False
        own, index, term = self.history.lineage, message.previous_index, message.previous_term
        if index >= own.last_index and term == own.last_term:
            return True
        claimed = lineage_of([(b"", index, term), *message.entries])
        self._judge(node_id, claimed.up_to(message.commit_index), claimed)
        return not self.is_foreign(node_id) and not own.contradicts(claimed)

    def _leads_with_a_new_disk(self, node_id: NodeId, message: AppendEntries) -> bool:
        """Whether the entries continue this log into the leader's term without giving the leader's disk a vote."""
        quorum, terms = self._quorum, [message.previous_term, *(each[2] for each in message.entries[-1:])]
        return (
            node_id in quorum.others
            and not quorum.counts(node_id)
            and quorum.book.index <= message.previous_index
            and self._core.term_at(message.previous_index) == message.previous_term
            and message.term in terms
            and not any(command[0] == COMMAND_VOTERS and term < message.term for command, _, term in message.entries)
        )

    def facts_of(self, snapshot: Snapshot) -> Lineage:
        return lineage_of([snapshot.previous, snapshot.last]).joined(self._landmarks_in(snapshot.state))

    def admits_snapshot(self, snapshot: Snapshot) -> bool:
        """Whether the leader's snapshot may replace this node's."""
        leader, facts = self._core.leader_id(), self.facts_of(snapshot)
        assert leader is not None
        self._judge(leader, facts, facts)
        if self.is_foreign(leader):
            return False
        self.history.add(facts)
        return True

    def _judge(self, node_id: NodeId, committed: Lineage, log: Lineage) -> None:
        own, own_log = self.history.lineage, lineage_of(self._journal.entries)
        if own.contradicts(committed) or own_log.repeats_a_term_of(committed.joined(log)):
            self._call_foreign(node_id)

    def _call_foreign(self, node_id: NodeId) -> None:
        if not self.is_foreign(node_id):
            self._peers[node_id].is_foreign = True
            _log.error("node %d has another history of the cluster, so this node ignores it; see %s", node_id, RUNBOOK)

    # Verdicts

    def is_foreign(self, node_id: NodeId) -> bool:
        peer = self._peers.get(node_id)
        return peer is not None and peer.is_foreign

    def is_cleared(self, node_id: NodeId | None) -> bool:
        """Whether the node is connected, and has shown all that it can of a history that fits."""
        peer = None if node_id is None else self._peers.get(node_id)
        return peer is not None and not peer.is_foreign and (peer.report is not None or not peer.sends_reports)

    def _lost_voters(self) -> list[NodeId]:
        linked = [each for each in self._quorum.others if each in self._peers]
        return [each for each in linked if self.is_foreign(each) or not self._quorum.counts(each)]

    def _has_majority_left(self) -> bool:
        quorum = self._quorum
        return quorum.is_majority({quorum.node_id, *quorum.others}.difference(self._lost_voters()))

    def check_majority(self) -> None:
        """Raises ForeignHistoryError if too few voters are left in this node's history to elect a leader."""
        quorum, leader = self._quorum, self._core.leader_id()
        if self.is_cleared(leader) or not any(map(self.is_foreign, quorum.others)) or self._has_majority_left():
            return
        lost = self._lost_voters()
        raise ForeignHistoryError(
            f"node {quorum.node_id} refuses to join: its voters ({', '.join(map(str, lost))}) have another history of "
            "the cluster, as after a start with empty directories or older copies. Nothing was deleted here, and this "
            "node may hold the only copy of its topics. To keep them, start those voters with their original "
            "directories, or stop them and run `rk rebuild begin` on this node. To give them up, move this node's "
            f"directories away. See {RUNBOOK}"
        )
