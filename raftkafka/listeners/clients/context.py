"""The interface between a client connection and the rest of its node."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Protocol

from raftkafka.broker.access.audit import Refusals
from raftkafka.broker.responses.pending import Outcome
from raftkafka.listeners.budgets import ConnectionBudgets
from raftkafka.listeners.clients.arrivals import Arrivals
from raftkafka.listeners.clients.driver.node import DrivenNode
from raftkafka.listeners.clients.driver.round import Round
from raftkafka.listeners.clients.hold import Gate
from raftkafka.listeners.listening_socket import ListeningSocket
from raftkafka.model.api import Request
from raftkafka.model.context import RequestContext
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.model.limited_log import LimitedLog
from raftkafka.ports.logins import Logins
from raftkafka.ports.probe import Probe
from raftkafka.ports.sender import Sender
from raftkafka.settings.values import NetworkSettings
from raftkafka.wire.busy_poll import BusyPoll
from raftkafka.wire.kafka.api import TopicNames


class Dispatch(Protocol):
    """The broker as the listeners see it. It must not keep views of a Produce request after it returns.

    It runs in the slices of the connection, so it may pause at marks. An `ApiError`, raised or pending, becomes an error response.
    """

    def __call__(self, context: RequestContext, request: Request) -> Outcome: ...


@frozen
class ConnectionContext:
    """The state that all connections of a listener share."""

    listener: str
    dispatch: Dispatch
    settings: NetworkSettings
    node_id: NodeId
    cluster_secret: bytes
    cluster_id: Callable[[], str]
    probe: Probe
    authentication_required: bool
    socket: ListeningSocket[Any]
    names: TopicNames | None
    """For Kafka's protocol, which names topics; None where only the native protocol is spoken."""
    budgets: ConnectionBudgets
    complaints: LimitedLog
    busy_poll: BusyPoll | None
    principal_of: Callable[[asyncio.Transport], str | None] | None
    """With TLS: the user that the certificate of a client names; None refuses the connection."""
    logins: Logins | None
    """None where clients do not log in."""
    refusals: Refusals
    names_for: Callable[[RequestContext], TopicNames] | None
    """Restricts `names` to the topics that a client may see. None without an authorizer."""
    arrivals: Arrivals | None
    on_closed: Callable[[RequestContext, str], None] | None
    """Called with the reason for which the node closed the connection, or with an empty string."""
    driven: DrivenNode | None
    """None where every request must reach the dispatch."""
    rounds: tuple[Round, ...]
    """With `driven`: the round of the clients, and that of the nodes."""
    gate: Gate | None
    """None where no request waits for the node."""
    sender: Sender | None
    """None where the transports send all responses."""

    @property
    def first_request_max_bytes(self) -> int:
        """The largest request before a login, where one is needed."""
        settings = self.settings
        if self.logins is not None:
            own = self.logins.settings.receive_max_bytes
            return min(settings.sasl_receive_max_bytes if own is None else own, settings.request_max_bytes)
        if self.authentication_required:
            return settings.unauthenticated_request_max_bytes
        return settings.request_max_bytes

    def session_max_s(self, mechanism: str) -> float | None:
        """How long a login with this mechanism lasts at most. None sets no limit, which the settings write as 0."""
        if self.logins is None or mechanism not in self.logins.settings.mechanisms:
            return None
        limit_ms = dict(self.logins.settings.reauth_max_ms).get(mechanism, self.settings.reauth_max_ms)
        return limit_ms / 1000 if limit_ms > 0 else None
