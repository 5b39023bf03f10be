"""Describes the voters and observers as this node sees them, for the controller and for operators.

It only reads. Invariant: a node that has shown another history of the cluster never counts as connected.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.adapters.raft.addresses import Addresses
from raftkafka.adapters.raft.directory import is_repaired
from raftkafka.adapters.raft.founding import FIRST_INDEX, FoundingGuard
from raftkafka.adapters.raft.history_guard import HistoryGuard
from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.own_vote import OwnVote
from raftkafka.adapters.raft.parts import Parts
from raftkafka.adapters.raft.voters import Quorum
from raftkafka.broker.membership.own_history import RUNBOOK
from raftkafka.model.ids import NodeId, RaftIndex
from raftkafka.ports.consensus import VoterState

_UNKNOWN: Final = RaftIndex(-1)


class Roster:
    """The nodes that take part in Raft, and whether each is connected and has a vote.

    `parts` returns None before the Raft files are loaded, and after they are closed.
    """

    def __init__(
        self,
        *,
        quorum: Quorum,
        network: Network,
        guard: HistoryGuard,
        addresses: Addresses,
        own_vote: OwnVote,
        parts: Callable[[], Parts | None],
        is_leader: Callable[[], bool],
        founding: FoundingGuard,
    ) -> None:
        self._founding = founding
        self._node_id = quorum.node_id
        self._quorum = quorum
        self._book = quorum.book
        self._network = network
        self._guard = guard
        self._addresses = addresses
        self._own_vote = own_vote
        self._parts = parts
        self._is_leader = is_leader

    def voters(self) -> tuple[VoterState, ...]:
        """All voters, sorted by id. The match indexes of other voters are known only on the leader."""
        states = [self._state_of(node_id) for node_id in self._quorum.others]
        if any(each.node_id == self._node_id for each in self._book.current):
            states.append(self._own_state())
        return tuple(sorted(states, key=lambda state: state.node_id))

    def observers(self) -> tuple[VoterState, ...]:
        """Connected observers, sorted by id. Their match indexes are known only on the leader."""
        parts = self._parts()
        if parts is None:
            return ()
        return tuple([self._state_of(each) for each in parts.transport.observers])

    def is_connected(self, node_id: NodeId) -> bool:
        if node_id == self._node_id:
            return True
        return node_id in self._network.connected and not self._guard.is_foreign(node_id)

    @property
    def reaches_majority(self) -> bool:
        """Whether this node and those connected to it have enough votes for an election."""
        votes = [each for each in self._quorum.others if self.is_connected(each) and self._quorum.counts(each)]
        return self._quorum.is_majority({*votes, *self._quorum.own})

    def why_no_leader(self) -> str:
        """Explain to the operator what an election waits for."""
        parts = self._parts()
        is_empty = parts is not None and parts.core.last_entry()[1] <= FIRST_INDEX
        unfounded = self._founding.obstacle() if is_empty else None
        if self.reaches_majority and unfounded is None:
            return "waiting for the election of a controller"
        others = [voter for voter in self._book.current if voter.node_id != self._node_id]
        missing = [self._addresses.describe(voter) for voter in others if not self.is_connected(voter.node_id)]
        foreign = [str(voter.node_id) for voter in others if self._guard.is_foreign(voter.node_id)]
        replaced = [str(voter.node_id) for voter in self._book.current if self._is_replaced(voter.node_id)]

        reasons = []
        if missing:
            reasons.append(f"missing {', '.join(missing)}")
        if foreign:
            reasons.append(f"with another history of the cluster: {', '.join(foreign)}")
        if replaced:
            reasons.append(f"without a vote, since their Raft files are new: {', '.join(replaced)}")
        if unfounded is not None:
            reasons.append(unfounded)
        elif replaced and not self._may_regain_majority():
            # A leader that outlasts the restart of emptied voters sends them its log, so they do not stay empty.
            reasons.append(f"too few voters have kept their Raft files, see {RUNBOOK}")
        return (
            f"waiting for a majority: connected to {len(others) - len(missing)} of {len(others)} other voters "
            f"({'; '.join(reasons)})"
        )

    def _may_regain_majority(self) -> bool:
        """Whether there would be a majority if all missing voters returned with their disks."""
        intact = [each.node_id for each in self._book.current if not self._is_replaced(each.node_id)]
        return self._quorum.is_majority(intact)

    def _own_state(self) -> VoterState:
        parts = self._parts()
        return VoterState(
            node_id=self._node_id,
            match_index=_UNKNOWN if parts is None else RaftIndex(parts.journal.durable_index),
            connected=True,
            has_vote=self._quorum.is_voter,
            is_repaired=is_repaired(self._own_vote.directory_id),
        )

    def _state_of(self, node_id: NodeId) -> VoterState:
        parts = self._parts()
        match_index = _UNKNOWN
        if parts is not None and self._is_leader():
            match_index = RaftIndex(parts.core.match_index(node_id))
        return VoterState(
            node_id=node_id,
            match_index=match_index,
            connected=self.is_connected(node_id),
            has_vote=self._quorum.counts(node_id) and self.is_connected(node_id),
            is_repaired=is_repaired(self._network.directory_of(node_id)),
        )

    def _is_replaced(self, node_id: NodeId) -> bool:
        """Whether this voter is connected with a different disk than the voter set records."""
        if node_id == self._node_id:
            return self._quorum.is_replaced
        return self.is_connected(node_id) and not self._quorum.counts(node_id)
