"""The state machine of a share consumer: events go in, and each `step` says what to send. Pure.

It joins the reader's `Demand` to one session for each leader. The caller owns the connections, the timer and the
handlers, and takes a step after each event. Invariant: records of a partition wait only if they come from its leader.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from raftkafka.client.share.demand import Buffer, Demand, Polling, Supply
from raftkafka.client.share.leaders import Ask, Leaders
from raftkafka.client.share.lots import Lot
from raftkafka.client.share.session import Partitions, Sent, ShareSession, Surroundings
from raftkafka.model.api import Response
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NO_NODE, NodeId, TopicIdPartition

_NOTHING: Final = Ask()


class Effects(NamedTuple):
    """Connect to the nodes in `dials`, send the `requests` in order, and take the next step at `due` at the latest."""

    dials: list[NodeId]
    requests: list[Sent]
    due: float


class ShareMachine:
    """The caller sets `demand` for the time of a run, and tells the `sessions` about their connections."""

    def __init__(self, surroundings: Surroundings) -> None:
        self.buffer = Buffer()
        self.polling = Polling(self.buffer, surroundings.settings.max_hold_ms / 1000)
        self.demand: Demand = self.polling
        self.sessions: dict[NodeId, ShareSession] = {}
        self._surroundings = surroundings
        self._leaders = Leaders(surroundings.settings)

    def lots(self) -> Iterator[Lot]:
        for session in self.sessions.values():
            yield from session.holdings.lots

    def is_settled(self) -> bool:
        return all(lot.is_settled for lot in self.lots())

    def read_by(self, demand: Demand) -> None:
        self.buffer.give_back()
        self.demand = demand

    def place(self, placed: dict[NodeId, Partitions], leader_of: Callable[[TopicIdPartition], NodeId]) -> None:
        """Read these partitions at these leaders. The member keeps the records that it holds of other partitions."""
        for node in placed:
            if node not in self.sessions:
                self.sessions[node] = ShareSession(node, self._surroundings)
        for node, session in self.sessions.items():
            session.partitions = placed.get(node, {})
            for lot in session.holdings.lots:
                if leader_of(lot.key) not in (node, NO_NODE):
                    lot.lose(ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the partition has a new leader"))
        self._leaders.replace(list(placed))

    def answered(self, sent: Sent, answer: Response | RaftKafkaError, now: float) -> None:
        session = self.sessions[sent.node]
        is_fetch = sent is session.fetch
        lots = session.answered(sent, answer, now)
        if is_fetch:
            self._leaders.answered(sent.node, now, has_records=bool(lots))
        for lot in lots:
            # The partition may have moved, or the reader may have changed, while the fetch was in flight.
            if lot.key in session.partitions and lot.is_reserved == self.demand.reserves:
                self.demand.receive(lot, now)
            else:
                lot.trim()

    def step(self, now: float, *, is_flushing: bool = False, is_retreating: bool = False) -> Effects:
        """With `is_flushing`, verdicts wait for nothing. With `is_retreating`, no record waits and nothing is fetched."""
        sessions, demand = self.sessions, self.demand
        wish = demand.step(now, Supply(sum([each.asked for each in sessions.values()]), is_retreating, self.is_settled))
        reading = [(node, each) for node, each in sessions.items() if each.partitions] if wish.records else []
        dials = [node for node, each in reading if not each.is_connected and now >= each.not_before]
        idle = [node for node, each in reading if each.fetch is None and each.can_send(now)]
        asks = self._leaders.divide(wish, idle, now)
        due, is_urgent, requests = min(wish.due, self._leaders.due), is_flushing or wish.withdraws, []
        for node, session in sessions.items():
            ask = asks.get(node, _NOTHING)
            due = min(due, session.step(now, ask, wish, reserves=demand.reserves, is_urgent=is_urgent))
            requests += session.outbox
            session.outbox.clear()
        return Effects(dials, requests, due)
