"""Confirms that this node still leads, without writing to the log (Raft thesis, 6.4).

No I/O of its own. Invariant: a confirmation counts only answers in the leader's term to messages that were
sent after it was requested, so no other leader was elected before the request.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from raftkafka.adapters.raft.voters import Quorum
from raftkafka.model.ids import NodeId


@dataclass(slots=True, kw_only=True)
class _Open:
    term: int
    after_number: int
    voters: set[NodeId]


class Confirmations:
    def __init__(self, quorum: Quorum) -> None:
        self._quorum = quorum
        self._open: dict[asyncio.Future[bool], _Open] = {}

    def request(self, *, term: int, after_number: int, witness: NodeId) -> asyncio.Future[bool]:
        """True once a majority follows this leader, and False if it stops leading. `witness` is known to follow it."""
        future: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._open[future] = _Open(term=term, after_number=after_number, voters=set(self._quorum.own))
        future.add_done_callback(self._open.pop)
        self._count(future, witness)
        return future

    def answered(self, voter: NodeId, *, term: int, number: int) -> None:
        for future, each in self._open.items():
            if term == each.term and number > each.after_number:
                self._count(future, voter)

    def refuse_all(self) -> None:
        for future in self._open:
            if not future.done():
                future.set_result(False)

    def _count(self, future: asyncio.Future[bool], voter: NodeId) -> None:
        voters = self._open[future].voters
        if self._quorum.counts(voter):
            voters.add(voter)
        if not future.done() and self._quorum.is_majority(voters):
            future.set_result(True)
