"""One client listener and its connections."""

from __future__ import annotations

import logging
from collections.abc import Callable, Container
from typing import Final

from raftkafka.broker.access.audit import Refusals
from raftkafka.broker.turns import turns
from raftkafka.listeners.admission import Admission
from raftkafka.listeners.budgets import ConnectionBudgets
from raftkafka.listeners.clients.arrivals import Arrivals
from raftkafka.listeners.clients.connection import ServerConnection
from raftkafka.listeners.clients.context import ConnectionContext, Dispatch
from raftkafka.listeners.clients.driver.node import DrivenNode
from raftkafka.listeners.clients.driver.round import Round
from raftkafka.listeners.clients.hold import Gate
from raftkafka.listeners.complaints import complaint_log
from raftkafka.listeners.listening_socket import ListeningSocket
from raftkafka.model.cluster_secret import accepted
from raftkafka.model.context import RequestContext
from raftkafka.model.ids import NodeId
from raftkafka.ports.logins import Logins
from raftkafka.ports.probe import Probe
from raftkafka.ports.sender import Sender
from raftkafka.ports.tls import Tls
from raftkafka.settings.values import Listener, NetworkSettings
from raftkafka.wire.busy_poll import BusyPoll
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.node_auth import tls_mark

_LOG: Final = logging.getLogger("raftkafka.network")


class BrokerServer:
    """A listener for Kafka's protocol and the native one. Other nodes connect to the one that `serves_nodes`.

    `authentication_required`: before a node has proved itself, only ApiVersions and SASL are answered.
    """

    def __init__(
        self,
        *,
        listener: Listener,
        dispatch: Dispatch,
        settings: NetworkSettings,
        node_id: NodeId,
        cluster_secret: bytes,
        probe: Probe,
        cluster_id: Callable[[], str] = lambda: "",
        authentication_required: bool = False,
        serves_nodes: bool = False,
        budgets: ConnectionBudgets | None = None,
        busy_poll: BusyPoll | None = None,
        names: TopicNames | None = None,
        tls: Tls | None = None,
        logins: Logins | None = None,
        names_for: Callable[[RequestContext], TopicNames] | None = None,
        arrivals: Arrivals | None = None,
        on_closed: Callable[[RequestContext, str], None] | None = None,
        driven: DrivenNode | None = None,
        gate: Gate | None = None,
        sender: Sender | None = None,
    ) -> None:
        self._arrivals = arrivals
        self._tls = tls
        self._marks = [tls_mark(each).encode() for each in accepted(cluster_secret)] if serves_nodes else []
        self._handshake_timeout_s = settings.handshake_timeout_ms / 1000
        budgets = budgets or ConnectionBudgets(buffer_bytes=settings.receive_ring_bytes)
        overrides = settings.connections_per_ip_overrides
        self._admission = admission = Admission(
            settings, budgets.clients, budgets.sockets, overrides=overrides, serves_nodes=serves_nodes
        )
        self._socket = ListeningSocket[ServerConnection](listener=listener, admission=admission, log=_LOG)
        rounds: tuple[Round, ...] = ()
        if driven is not None:
            rounds = tuple([Round(driven, probe, busy_poll, each) for each in (turns(), turns().reserved)])
        self._connection_context = ConnectionContext(
            listener=listener.name,
            dispatch=dispatch,
            settings=settings,
            node_id=node_id,
            cluster_secret=cluster_secret,
            cluster_id=cluster_id,
            probe=probe,
            authentication_required=authentication_required or logins is not None,
            socket=self._socket,
            names=names,
            budgets=budgets,
            complaints=complaint_log(_LOG),
            busy_poll=busy_poll,
            principal_of=None if tls is None else tls.principal_of,
            logins=logins,
            refusals=Refusals(),
            names_for=names_for,
            on_closed=on_closed,
            driven=driven,
            rounds=rounds,
            gate=gate,
            sender=sender,
            arrivals=arrivals,
        )

    async def start(self) -> None:
        """Listen.

        Raises:
            StartupError: the port is in use, or the address is not ours.
        """
        await self._socket.open(
            lambda: ServerConnection(self._connection_context),
            tls=self._tls,
            handshake_timeout_s=self._handshake_timeout_s,
            marks=self._marks,
            **({} if self._arrivals is None else {"delay_s": self._arrivals.delay_s}),
        )

    def set_limits(self, settings: NetworkSettings) -> None:
        """Admit new connections by these limits."""
        self._admission.configure(settings, settings.connections_per_ip_overrides)

    def close_excess(self) -> None:
        """Apply the limits to the clients that connected before the node had read its stored limits."""
        self._admission.close_excess(lambda address: self._arrivals is not None and self._arrivals.is_barred(address))

    def end_deleted_logins(self, users: Container[str]) -> None:
        """Close the connections of those among these users that are deleted."""
        for connection in self._socket:
            connection.end_deleted_login(users)

    def lift_throttles(self, has_higher_quota: Callable[[RequestContext], bool]) -> None:
        """End the waits that an earlier quota has caused."""
        for connection in self._socket:
            connection.lift_throttle(has_higher_quota)

    @property
    def port(self) -> int:
        """The bound port, even if the listener asked for port 0."""
        return self._socket.port

    @property
    def connections(self) -> int:
        return len(self._socket)

    @property
    def held_bytes(self) -> int:
        """The total that connections with large buffers have reported; see `held_bytes.HeldBytes`."""
        return self._connection_context.budgets.held.total

    async def stop(self) -> None:
        """Stop listening, send what is ready, close all connections; returns within about a second."""
        await self._socket.close()
