"""Finds out whether the other voters can do without this node's Raft files (docs/design/recovery.md).

The node connects under a new directory id and only listens, because every node tells its history and its voter
set unasked. Invariant: only voters with their recorded disks count, so nodes with damaged files never vouch for each other.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from contextlib import suppress

from raftkafka.adapters.raft.messages import HistoryReport, Message, VotersHint
from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.voters import VoterSet, decode
from raftkafka.model.errors import CorruptionError, ProtocolError
from raftkafka.model.ids import NodeId
from raftkafka.model.lineage import Lineage
from raftkafka.ports.consensus import RaftVoter
from raftkafka.wire.node_auth import NodeIdentity


class Witnesses:
    """The voters that a node reaches before it runs Raft. `new_network` takes an identity and the two callbacks."""

    def __init__(
        self, new_network: Callable[..., Network], *, node_id: NodeId, identity: NodeIdentity, history: Lineage
    ) -> None:
        self._network = new_network(identity=lambda: identity, on_message=self._message, on_peer=self._peer)
        self._node_id = node_id
        self._history = history
        self._named: VoterSet = ()
        self._foreign: set[NodeId] = set()
        self._hints: dict[NodeId, tuple[int, VoterSet]] = {}
        self._majority = asyncio.Event()

    async def form_majority(self, named: Iterable[RaftVoter], *, timeout_s: float) -> bool:
        """Whether a majority of the voters runs with its files, in this node's history. It has every committed entry."""
        self._named = tuple(named)
        self._network.dial(self._named)
        self._network.start()
        try:
            with suppress(TimeoutError):
                await asyncio.wait_for(self._majority.wait(), timeout_s)
        finally:
            await self._network.stop()
        return self._majority.is_set()

    def _peer(self, node_id: NodeId, _: bool) -> None:
        self._foreign.discard(node_id)
        self._hints.pop(node_id, None)

    def _message(self, node_id: NodeId, message: Message) -> None:
        # On each link, the report precedes the voter set.
        if isinstance(message, HistoryReport) and self._history.contradicts(message.committed):
            self._foreign.add(node_id)
            self._hints.pop(node_id, None)
        elif isinstance(message, VotersHint) and message.index and node_id not in self._foreign:
            try:
                self._hints[node_id] = message.index, decode(message.voters)
            except CorruptionError as error:
                raise ProtocolError(str(error)) from error
            self._count()

    def _count(self) -> None:
        _, voters = max(self._hints.values(), key=lambda hint: hint[0])
        self._network.dial([each for each in (*self._named, *voters) if each.node_id != self._node_id])
        heard = [each for each in voters if each.node_id in self._hints]
        intact = [each for each in heard if each.directory_id == self._network.directory_of(each.node_id)]
        if 2 * len(intact) > len(voters):
            self._majority.set()
