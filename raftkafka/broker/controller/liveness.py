"""Which brokers have sent a heartbeat within their session timeout, as the controller knows it. Pure; `now` is the loop's clock in seconds.

This state is not replicated. A new controller starts a full session for every broker, as Kafka's does: fencing a broker late is harmless,
fencing it by the clock of another node is not.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from raftkafka.model.ids import NodeId


class BrokerLiveness:
    """`slack_s` lengthens the session of a slow broker. No session is shorter than `timeout_s`, the length of a lease."""

    def __init__(self, *, timeout_s: float, slack_s: Callable[[NodeId], float] = lambda _: 0.0) -> None:
        self._slack_s = slack_s
        self._timeout_s = timeout_s
        self._heard: dict[NodeId, float] = {}

    def begin(self, nodes: Iterable[NodeId], now: float) -> None:
        """Start a full session for each node when this controller takes over."""
        self._heard = dict.fromkeys(nodes, now)

    def touch(self, node_id: NodeId, now: float) -> None:
        self._heard[node_id] = now

    def forget(self, node_id: NodeId) -> None:
        self._heard.pop(node_id, None)

    def expired(self, now: float) -> list[NodeId]:
        """Nodes whose session has expired. A node stays listed until it is forgotten or sends a heartbeat."""
        return [
            node_id for node_id, heard in self._heard.items() if now - heard > self._timeout_s + self._slack_s(node_id)
        ]
