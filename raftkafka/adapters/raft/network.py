"""This node's Raft links: accepts, dials, replaces and monitors them.

There is one link per pair of nodes: the voter with the higher id dials, and an observer dials every voter. A
peer's new link replaces its old one, which must be stale. If the expected side does not dial for a while, the other
side does, because either node may have been removed from the voters without knowing it. A node's addresses are tried in
turn, because some may be outdated. Invariants: a peer is up exactly while its link is in `_links`; a closed connection
is reported immediately and redialled within 0.2 s.
"""

from __future__ import annotations

import asyncio
import errno
import itertools
import logging
import secrets
from collections.abc import Callable, Collection, Iterable
from functools import partial
from random import Random
from ssl import SSLContext, SSLError
from typing import Final, cast

from raftkafka.adapters.raft.address_check import answers
from raftkafka.adapters.raft.allowances import Allowances
from raftkafka.adapters.raft.complaints import Complaints
from raftkafka.adapters.raft.link import Link
from raftkafka.adapters.raft.messages import Answer, AppendEntries, Message, decode, encode
from raftkafka.adapters.sockets.handshakes import Handshakes
from raftkafka.adapters.sockets.server import Server, listen
from raftkafka.broker.access.audit import Refusals, visitor
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.client.connection.names import connect
from raftkafka.model.api.sasl import CLUSTER_SECRET
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import StartupError
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import RaftVoter
from raftkafka.ports.tls import Tls
from raftkafka.settings.values import Listener
from raftkafka.wire.node_auth import (
    NONCE_BYTES,
    NodeAuthClient,
    NodeAuthServer,
    NodeIdentity,
    address_check_nonce,
    history_nonce,
)

_log = logging.getLogger("raftkafka.raft")

CONNECT_TIMEOUT_S: Final = 1.0
REDIALS: Final = Backoff(first_s=0.02, max_s=0.2)
PEER_DIAL_WAIT_S: Final = 1.0
"""The minimum time to wait for a peer that is expected to dial."""
KEEPALIVE_S: Final = 0.5
TLS_TIMEOUT_S: Final = 3.0
LISTENER: Final = "CONTROLLER"
STRANGERS_MAX: Final = 64
"""The limit on unauthenticated connections."""


_Target = tuple[tuple[RaftVoter, ...], bool]
"""The addresses of a node, and whether to wait for it to dial first."""


class Network:
    """Implements `link.LinkOwner`. `on_message` and `on_peer` are called on the loop."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        cluster_secret: bytes,
        identity: Callable[[], NodeIdentity],
        random: Random,
        on_message: Callable[[NodeId, Message], None],
        on_peer: Callable[[NodeId, bool], None],
        allowances: Allowances,
        heartbeat_s: float,
        tls: Tls | None = None,
    ) -> None:
        self._allowances = allowances
        self._heartbeat_s = heartbeat_s
        self._node_id = node_id
        self._tls = tls
        self._secret = cluster_secret
        self._identity = identity
        self._wanted: dict[NodeId, _Target] = {}
        self._random = random
        self._on_message = on_message
        self._on_peer = on_peer
        self._links: dict[NodeId, Link] = {}
        self._strangers: set[Link] = set()
        self._dialling: dict[NodeId, tuple[_Target, asyncio.Task[None]]] = {}
        self._ending: set[asyncio.Task[None]] = set()
        self._server: Server | None = None
        self._keepalive: asyncio.TimerHandle | None = None
        self._open = False
        self._complaints = Complaints(_log)
        self._refusals = Refusals()

    async def listen(self, listener: Listener) -> None:
        """Bind the listener. Until `start`, incoming connections are closed immediately.

        Raises:
            StartupError: the port is in use, or the address is not local.
        """
        host, port = listener.host, listener.port
        handshakes = Handshakes(self._tls, timeout_s=TLS_TIMEOUT_S, refused=self._refused_tls) if self._tls else None
        try:
            self._server = await listen(self._accept, host, port, handshakes=handshakes)
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                raise StartupError(f"controller port {port} on {host or '*'} is in use by another program") from error
            raise StartupError(f"cannot listen on controller {host}:{port}: {error.strerror or error}") from error

    @property
    def port(self) -> int | None:
        return None if self._server is None else int(self._server.sockets[0].getsockname()[1])

    def start(self) -> None:
        self._open = True
        self._open_dials()
        self._watch(asyncio.get_running_loop().time())

    def dial(self, voters: Iterable[RaftVoter], *, patiently: Collection[NodeId] = ()) -> None:
        """Keep a connection to each of `voters` and dial no other node; existing links stay open. Nodes in `patiently`
        are dialled only if they have not connected for a while. A node may be listed once for each of its addresses.
        """
        addresses: dict[NodeId, dict[tuple[str, int], RaftVoter]] = {}
        for voter in voters:
            addresses.setdefault(voter.node_id, {}).setdefault((voter.host, voter.port), voter)
        self._wanted = {node_id: (tuple(found.values()), node_id in patiently) for node_id, found in addresses.items()}
        if self._open:
            self._open_dials()

    def _open_dials(self) -> None:
        for node_id, (wanted, task) in list(self._dialling.items()):
            if self._wanted.get(node_id) != wanted:
                del self._dialling[node_id]
                task.cancel()
                self._ending.add(task)
                task.add_done_callback(self._ending.discard)
        for node_id, (addresses, patient) in self._wanted.items():
            if node_id not in self._dialling:
                dial = partial(self._dial, addresses, patient=patient)
                task = background.start(TaskKind.RAFT_DIAL, dial, of=f"node {node_id}")
                self._dialling[node_id] = (addresses, patient), task

    def halt(self) -> None:
        """Send and receive nothing from now on; may be called from anywhere."""
        self._open = False
        if self._keepalive is not None:
            self._keepalive.cancel()
        for _, task in self._dialling.values():
            task.cancel()
        for link in [*self._links.values(), *self._strangers]:
            link.abort()

    async def stop(self) -> None:
        self.halt()
        tasks = [*self._ending, *(task for _, task in self._dialling.values())]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._dialling = {}
        server, self._server = self._server, None
        if server is not None:
            server.close()
            await server.wait_closed()

    def send(self, node_id: NodeId, message: Message) -> bool:
        """Return False if there is no link. True does not guarantee delivery."""
        link = self._links.get(node_id)
        return self._open and link is not None and link.send(encode(message))

    def link_of(self, node_id: NodeId) -> Link | None:
        """The current link to a node. If the link has changed, messages may have been lost."""
        return self._links.get(node_id)

    def directory_of(self, node_id: NodeId) -> bytes:
        """The Raft directory id of a node; empty if the node is not connected or has no id."""
        link = self._links.get(node_id)
        return b"" if link is None else link.directory_id

    def host_of(self, node_id: NodeId) -> str | None:
        """The remote host of the link to a node."""
        link = self._links.get(node_id)
        return None if link is None else link.remote_host

    @property
    def connected(self) -> frozenset[NodeId]:
        return frozenset(self._links)

    # link.LinkOwner

    def link_up(self, link: Link) -> bool:
        peer = link.peer
        self._strangers.discard(link)
        if not self._open or peer is None or peer == self._node_id:
            return False
        old = self._links.pop(peer, None)
        if old is not None:
            old.abort()
            self._allowances.left(peer)
            self._on_peer(peer, False)
        self._links[peer] = link
        self._allowances.heard(peer, link.heard_at, next_within_s=KEEPALIVE_S)
        _log.info("connected to node %d", peer)
        self._on_peer(peer, True)
        return True

    def link_frame(self, link: Link, frame: bytes) -> None:
        if link.peer is None or self._links.get(link.peer) is not link or not self._open:
            return
        message = decode(frame) if frame else None
        is_beat = isinstance(message, AppendEntries | Answer)
        self._allowances.heard(link.peer, link.heard_at, next_within_s=self._heartbeat_s if is_beat else KEEPALIVE_S)
        if message is not None:
            self._on_message(link.peer, message)

    def link_closed(self, link: Link) -> None:
        self._strangers.discard(link)
        if link.peer is not None and self._links.get(link.peer) is link:
            del self._links[link.peer]
            if not link.timed_out:
                self._allowances.left(link.peer)
            if self._open:
                _log.info("lost the connection to node %d", link.peer)
                self._on_peer(link.peer, False)

    # Accepting and dialling

    def _accept(self) -> asyncio.Protocol:
        if not self._open or len(self._strangers) >= STRANGERS_MAX:
            return _Closed()
        link = Link(
            self,
            NodeAuthServer(secret=self._secret, node_id=self._node_id, nonce=self._nonce(), identity=self._identity()),
            self._complaints,
            self._audit,
            slack_s=self._allowances.largest_slack_s(asyncio.get_running_loop().time()),
        )
        self._strangers.add(link)
        return link

    def _nonce(self) -> bytes:
        return history_nonce(self._secret, secrets.token_bytes(NONCE_BYTES))

    def _refused_tls(self, host: str, reason: str) -> None:
        self._complaints.say(host, reason, asyncio.get_running_loop().time())
        self._audit(host, reason, "TLS")

    def _audit(self, host: str, reason: str, mechanism: str = CLUSTER_SECRET) -> None:
        now = asyncio.get_running_loop().time()
        self._refusals.login(visitor(LISTENER, host), now, user="", mechanism=mechanism, reason=reason)

    def _dialled(self, voter: RaftVoter) -> Link:
        proof = self._proof_for(voter, self._nonce())
        link = Link(self, proof, self._complaints, slack_s=self._slack_s(voter.node_id))
        self._strangers.add(link)
        return link

    def _proof_for(self, voter: RaftVoter, nonce: bytes) -> NodeAuthClient:
        return NodeAuthClient(
            secret=self._secret, node_id=self._node_id, nonce=nonce, expected=voter.node_id, identity=self._identity()
        )

    async def answers(self, voter: RaftVoter) -> bool:
        """Whether the voter listens at its address with its directory. Existing links are not affected."""
        nonce = address_check_nonce(self._secret, secrets.token_bytes(NONCE_BYTES))
        return await answers(voter, self._proof_for(voter, nonce), self._client_tls())

    def _client_tls(self) -> SSLContext | None:
        return None if self._tls is None else self._tls.client_context()

    async def _dial(self, addresses: tuple[RaftVoter, ...], *, patient: bool) -> None:
        """Keep a connection to a node until cancelled.

        A node that cannot be reached is no problem of this one: the cluster's health shows the missing voter.
        """
        failures = 0
        tries = itertools.cycle(addresses)
        voter = next(tries)
        while True:
            link = self._links.get(voter.node_id)
            if link is not None:
                # The peer dialled this link. Wait in a way that cannot cancel the future, which other tasks may share.
                await runner.idle(asyncio.wait([link.closed]))
                continue
            if patient:
                await runner.pause(PEER_DIAL_WAIT_S * self._random.uniform(1, 2))
                if voter.node_id in self._links:
                    continue
            try:
                link = await self._connect(voter)
            except (OSError, TimeoutError, UnicodeError) as error:
                if isinstance(error, SSLError):
                    place = f"node {voter.node_id} at {voter.host}:{voter.port}"
                    self._complaints.say(place, f"TLS: {error.reason or error}", asyncio.get_running_loop().time())
                _log.debug("cannot reach voter %d at %s:%d: %s", voter.node_id, voter.host, voter.port, error)
                voter = next(tries)
            else:
                await runner.idle(asyncio.wait([link.closed]))
                if link.peer is not None:
                    failures = 0
                else:
                    voter = next(tries)
            failures += 1
            await runner.pause(REDIALS.delay_s(failures) * self._random.uniform(0.5, 1))

    async def _connect(self, voter: RaftVoter) -> Link:
        link = self._dialled(voter)
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT_S + self._slack_s(voter.node_id)):
                await connect(lambda: link, voter.host, voter.port, tls=self._client_tls(), in_a_hurry=True)
        except Exception, asyncio.CancelledError:
            link.abandon()
            raise
        return link

    def _slack_s(self, peer: NodeId) -> float:
        return self._allowances.slack_s(peer, asyncio.get_running_loop().time())

    def _watch(self, due: float) -> None:
        loop = asyncio.get_running_loop()
        now = loop.time()
        for peer, link in list(self._links.items()):
            # If this timer is late, what arrived since it was due may still be unread.
            link.check_idle(due, self._slack_s(peer))
        if self._open:
            self._keepalive = loop.call_later(KEEPALIVE_S, self._watch, now + KEEPALIVE_S)


class _Closed(asyncio.Protocol):
    """Closes a connection that arrives before the start or exceeds the limit."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        cast(asyncio.Transport, transport).abort()
