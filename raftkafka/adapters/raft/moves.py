"""Tracks voters that have moved: the leader verifies the new address and records it in the log.

Every node announces its address to its peers (like UpdateRaftVoter in KIP-853). Invariants: an address is
recorded only after the voter has answered there with its registered directory; a move never changes which nodes vote.

The announced address comes from `controller.quorum.voters`, or else from `controller.listener`. In the second case the
leader keeps the old address as long as that address works, because the voter may be behind a gateway.

While the name server is slow or down, nodes dial the addresses of its last answer (`client/connection/names.py`), which
is safe because they authenticate each other.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.voter_changes import VoterChanges
from raftkafka.adapters.raft.voters import Quorum
from raftkafka.broker.jobs import runner
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import RaftVoter

LOOK_S: Final = 1.0
RETRY_S: Final = 5.0
"""The delay before an address that did not answer is checked again."""


class Moves:
    """The changes of address that voters announce. `own` is this node's announcement. It includes the directory id if
    the settings say that other nodes reach the voter at this address. Without the id, it is only a bind address,
    possibly behind a gateway; an empty host means all interfaces.
    """

    def __init__(
        self, *, quorum: Quorum, network: Network, changes: VoterChanges, own: Callable[[], RaftVoter | None]
    ) -> None:
        self._quorum = quorum
        self._network = network
        self._changes = changes
        self._own = own
        self._announced: dict[NodeId, RaftVoter] = {}
        self._checked: dict[NodeId, tuple[RaftVoter, RaftVoter, float]] = {}

    def announced(self, voter: RaftVoter) -> None:
        self._announced[voter.node_id] = voter
        self._checked.pop(voter.node_id, None)

    def disconnected(self, node_id: NodeId) -> None:
        self._announced.pop(node_id, None)

    async def follow(self, appended: Callable[[], None]) -> None:
        """While this node leads, keep the addresses in the log current, until cancelled."""
        await runner.pause(LOOK_S)
        await runner.repeat(partial(self._record_one_move, appended), every_s=LOOK_S)

    async def _record_one_move(self, appended: Callable[[], None]) -> None:
        if not self._changes.may_move():
            return
        for voter in self._quorum.book.current:
            found = await self._new_address(voter)
            runner.progressed()
            if found is not None and self._changes.move(found):
                appended()
                return

    async def _new_address(self, voter: RaftVoter) -> RaftVoter | None:
        """Return `voter` with its new address, or None if it has not moved or does not answer there."""
        node_id, now = voter.node_id, asyncio.get_running_loop().time()
        said = self._own() if node_id == self._quorum.node_id else self._announced.get(node_id)
        if said is None or (said.host, said.port) == (voter.host, voter.port) or not self._has_vote(node_id):
            return None
        before, at, until = self._checked.get(node_id, (None, None, 0.0))
        if (before, at) == (said, voter) and now < until:
            return None
        if not said.directory_id and await self._network.answers(voter):
            self._checked[node_id] = said, voter, math.inf
            return None
        for host in self._hosts(said, voter):
            found = replace(voter, host=host, port=said.port)
            if found != voter and await self._network.answers(found):
                return found
        self._checked[node_id] = said, voter, now + RETRY_S
        return None

    async def locate(self, node_id: NodeId, last: RaftVoter | None) -> RaftVoter | None:
        """See `ports.consensus`. As for a move, a bind address is used only if the known address does not answer."""
        known = next((each for each in self._quorum.book.current if each.node_id == node_id), last)
        directory_id = self._network.directory_of(node_id)
        if known is None or not directory_id:
            return None
        said = self._announced.get(node_id, known)
        new, old = [(host, said.port) for host in self._hosts(said, known)], [(known.host, known.port)]
        for host, port in dict.fromkeys(new + old if said.directory_id else old + new):
            found = RaftVoter(node_id=node_id, host=host, port=port, directory_id=directory_id)
            if await self._network.answers(found):
                return found
        return None

    def _has_vote(self, node_id: NodeId) -> bool:
        return self._quorum.is_voter if node_id == self._quorum.node_id else self._quorum.counts(node_id)

    def _hosts(self, said: RaftVoter, voter: RaftVoter) -> Iterator[str]:
        if said.host:
            yield said.host
            return
        yield voter.host
        if (remote := self._network.host_of(voter.node_id)) is not None:
            yield remote
