"""Implements `ports.peer.Peers`: sends this node's requests to other nodes over the native protocol.

Invariants: there is one connection per node and purpose, mutually authenticated before the first request;
concurrent callers share one connection attempt; the wait for an unresponsive node is bounded; a request with effects is
never sent twice.

A connection to a host that has restarted, or through a firewall that has forgotten it, fails only when it is used. An idle
connection must therefore answer ApiVersions first, and a read gets a second try if its connection closes.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable
from ssl import SSLContext
from typing import Final

from raftkafka.adapters.peers.connection import PeerConnection
from raftkafka.adapters.peers.patient_timeout import EXTENSION_MAX_S, PatientTimeout, Timeouts
from raftkafka.adapters.peers.sliced_connection import SlicedConnection
from raftkafka.client.connection.connection import (
    Connection,
    ConnectionClosedError,
    ConnectionFailedError,
    NodeCredentials,
    RequestTimedOutError,
)
from raftkafka.model.api import Request, Response
from raftkafka.model.api.broker_lifecycle import BrokerHeartbeat
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import NodeId
from raftkafka.ports.peer import FETCH, LISTS_PARTITIONS, PeerUnavailableError
from raftkafka.ports.tls import Tls
from raftkafka.wire.busy_poll import BusyPoll
from raftkafka.wire.node_auth import tls_mark

RECONNECTS: Final = Backoff(first_s=0.02, max_s=0.5)
IDLE_S: Final = 1.0
"""A connection that has been silent for longer is checked, which costs its request one more round trip."""


@mutable
class _PeerConnection:
    """The connection to one node for one purpose, and its state."""

    connection: Connection | None = None
    address: tuple[str, int] | None = None
    opening: asyncio.Task[Connection] | None = None
    failures: int = 0
    not_before: float = 0.0


class NodePeers:
    """`resolve` gives the inter-broker address of a node in the metadata image, None for an unknown node.

    `slack_s` lengthens every timeout for a node that is slow (docs/design/raft.md). A node that `is_foreign` gets no
    requests. A follower connects only to a leader that Raft `vouches_for`, because a response can truncate its log
    (docs/design/recovery.md).
    """

    def __init__(
        self,
        *,
        node_id: NodeId,
        cluster_secret: bytes,
        resolve: Callable[[NodeId], tuple[str, int] | None],
        client_id: str,
        connect_timeout_s: float = 2.0,
        cluster_id: Callable[[], str] = lambda: "",
        slack_s: Callable[[NodeId], float] = lambda _: 0.0,
        busy_poll: BusyPoll | None = None,
        tls: Tls | None = None,
        is_foreign: Callable[[NodeId], bool] = lambda _: False,
        vouches_for: Callable[[NodeId], bool] = lambda _: True,
    ) -> None:
        self._is_foreign = is_foreign
        self._vouches_for = vouches_for
        self._node_id = node_id
        self._tls = tls
        self._loop = asyncio.get_running_loop()
        self._timeouts = Timeouts(slack_s)
        self._secret = cluster_secret
        self._cluster_id = cluster_id
        self._resolve = resolve
        self._client_id = client_id
        self._connect_timeout_s = connect_timeout_s
        self._busy_poll = busy_poll
        self._connections: dict[tuple[NodeId, str], _PeerConnection] = {}
        self._closed = False

    async def request[Reply: Response](
        self, node_id: NodeId, request: Request[Reply], *, timeout_s: float, purpose: str = "control"
    ) -> Reply:
        """See `ports.peer.Peers.request`. An error in place of a response is raised as ApiError."""
        # Their senders repeat these anyway, and a check would only delay them.
        is_periodic = purpose.startswith(FETCH) or type(request) is BrokerHeartbeat
        checks = not is_periodic
        may_repeat = checks and request.facts.only_reads
        try:
            with PatientTimeout(self._timeouts, node_id, timeout_s):
                while True:
                    connection = self._usable(node_id, purpose, checks=checks) or await self._connect(node_id, purpose)
                    sent_at = self._loop.time()
                    try:
                        return await connection.request(request, timeout_s=timeout_s + EXTENSION_MAX_S)
                    except ConnectionClosedError:
                        if not may_repeat:
                            raise
                        may_repeat = checks = False
                    except asyncio.CancelledError, RequestTimedOutError:
                        self._abort_if_silent(connection, sent_at, timeout_s)
                        raise
        except TimeoutError as error:
            raise PeerUnavailableError(f"node {node_id} did not answer within {timeout_s:g} s") from error
        except (ConnectionFailedError, ConnectionClosedError, RequestTimedOutError) as error:
            raise PeerUnavailableError(f"node {node_id}: {error}") from error

    def _abort_if_silent(self, connection: Connection, sent_at: float, timeout_s: float) -> None:
        """If no byte has arrived since an overdue request, the node may be suspended. Reconnect to find out."""
        # uvloop's clock counts whole milliseconds, so the previous response often has the same time.
        if connection.last_received_at <= sent_at and self._loop.time() - sent_at >= timeout_s / 2:
            connection.abort()

    async def probe(self, node_id: NodeId, *, timeout_s: float, checks_identity: bool = False) -> bool:
        """Return True if the node answers ApiVersions on a new connection in time.

        A successful connect is not enough: the kernel accepts connections for a suspended process.
        """
        address = self._resolve(node_id)
        if address is None or self._is_foreign(node_id):
            return False
        connection: Connection | None = None
        try:
            with PatientTimeout(self._timeouts, node_id, timeout_s):
                longest_s = timeout_s + EXTENSION_MAX_S
                connection = await Connection.open(
                    *address,
                    client_id=self._client_id,
                    connect_timeout_s=longest_s,
                    node_auth=self._credentials(node_id) if checks_identity else None,
                    tls=self._client_tls(),
                    in_a_hurry=True,
                )
                await connection.request(ApiVersions(), timeout_s=longest_s)
        except TimeoutError, ConnectionFailedError, ConnectionClosedError, RequestTimedOutError, ApiError:
            return False
        else:
            return True
        finally:
            if connection is not None:
                connection.abort()

    def _credentials(self, expected: NodeId) -> NodeCredentials:
        return NodeCredentials(
            node_id=self._node_id, secret=self._secret, expected=expected, cluster_id=self._cluster_id()
        )

    def _client_tls(self) -> SSLContext | None:
        if self._tls is None:
            return None
        context: SSLContext = self._tls.client_context()
        context.set_alpn_protocols([tls_mark(self._secret)])  # a probe need not log in
        return context

    async def close(self) -> None:
        self._closed = True
        self._timeouts.close()
        peers, self._connections = list(self._connections.values()), {}
        for peer in peers:
            if peer.opening is not None:
                peer.opening.cancel()
                await asyncio.wait([peer.opening])
            if peer.connection is not None:
                peer.connection.abort()

    def _usable(self, node_id: NodeId, name: str, *, checks: bool) -> Connection | None:
        """The connection, if a request may go out on it at once."""
        peer = self._connections.get((node_id, name))
        if peer is None or (connection := peer.connection) is None or connection.closed or peer.opening is not None:
            return None
        if peer.address != self._resolve(node_id) or self._is_foreign(node_id):
            return None
        if checks and self._loop.time() - connection.last_received_at >= IDLE_S and not connection.in_flight:
            return None
        return connection

    async def _connect(self, node_id: NodeId, name: str) -> Connection:
        if self._closed:
            raise ConnectionClosedError("this node is stopping")
        address = self._resolve(node_id)
        if address is None:
            raise ConnectionFailedError("its address is not known")
        if self._is_foreign(node_id):
            raise ConnectionFailedError("it has another history of the cluster")
        peer = self._connections.setdefault((node_id, name), _PeerConnection())
        if name.startswith(FETCH) and not self._vouches_for(node_id):
            raise ConnectionFailedError("its history is not known yet")
        if peer.opening is None:
            kind = SlicedConnection if name in LISTS_PARTITIONS else PeerConnection
            peer.opening = asyncio.create_task(self._open(peer, kind, node_id, address))
            # Retrieve the exception here too: every caller may time out before the attempt fails.
            peer.opening.add_done_callback(lambda task: task.cancelled() or task.exception())
        # Shield the attempt: one caller's timeout must not cancel it for the others.
        opening = peer.opening
        try:
            return await asyncio.shield(opening)
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if opening.cancelled() and (task is None or not task.cancelling()):
                raise ConnectionClosedError("this node is stopping") from None
            raise

    async def _open(
        self, peer: _PeerConnection, kind: type[Connection], node_id: NodeId, address: tuple[str, int]
    ) -> Connection:
        loop = self._loop
        try:
            if (
                peer.connection is not None
                and peer.address == address
                and await self._answers(peer.connection, node_id)
            ):
                return peer.connection
            await sleep(max(0.0, peer.not_before - loop.time()))
            if peer.connection is not None:
                peer.connection.abort()
                peer.connection = None
            connection = await self._log_in(kind, node_id, *address)
        except ConnectionFailedError:
            peer.failures += 1
            peer.not_before = loop.time() + RECONNECTS.delay_s(peer.failures)
            raise
        else:
            peer.failures = 0
            peer.connection, peer.address = connection, address
            return connection
        finally:
            peer.opening = None

    async def _answers(self, connection: Connection, node_id: NodeId) -> bool:
        timeout_s = self._connect_timeout_s
        try:
            with PatientTimeout(self._timeouts, node_id, timeout_s):
                await connection.request(ApiVersions(), timeout_s=timeout_s + EXTENSION_MAX_S)
        except TimeoutError, ConnectionClosedError, RequestTimedOutError, ApiError:
            return False
        return True

    async def _log_in(self, kind: type[Connection], node_id: NodeId, host: str, port: int) -> Connection:
        try:
            with PatientTimeout(self._timeouts, node_id, self._connect_timeout_s):
                return await kind.open(
                    host,
                    port,
                    client_id=self._client_id,
                    connect_timeout_s=self._connect_timeout_s + EXTENSION_MAX_S,
                    node_auth=self._credentials(node_id),
                    busy_poll=self._busy_poll,
                    tls=self._client_tls(),
                    in_a_hurry=True,
                )
        except TimeoutError as error:
            raise ConnectionFailedError(
                f"cannot connect to {host}:{port}: no answer within {self._connect_timeout_s:g} s"
            ) from error
