"""The ZooKeeper-compatible port."""

from __future__ import annotations

import hmac
from collections.abc import Callable
from typing import TYPE_CHECKING

from raftkafka.listeners.zookeeper.server import ZooKeeperLimits, ZooKeeperServer
from raftkafka.model.zookeeper.sessions import PASSWORD_BYTES
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.raft import Raft
from raftkafka.node.parts.security import Security
from raftkafka.services.zookeeper.service import ZooKeeperService

if TYPE_CHECKING:
    from raftkafka.services.zookeeper.guard import ZooKeeperGuard


def build_zookeeper_port(
    given: Given, *, raft: Raft, has_lease: Callable[[], bool], security: Security
) -> tuple[ZooKeeperService, ZooKeeperServer] | None:
    """None if no ZooKeeper listener is configured."""
    settings, store = given.settings, given.store
    wanted = settings.zookeeper
    if wanted.listener is None:
        return None

    def new_session() -> tuple[int, bytes]:
        # Derive the password from the secret, as ZooKeeper does. Clients see numbers from `random` and could predict
        # it.
        session_id = given.random.getrandbits(61) + 1
        return session_id, hmac.digest(given.cluster_secret, b"zookeeper session %d" % session_id, "sha256")[
            :PASSWORD_BYTES
        ]

    def mode() -> str:
        if raft.consensus.is_leader:
            return "leader" if len(store.image.brokers) > 1 else "standalone"
        votes = any(each.node_id == settings.node_id for each in raft.consensus.voters())
        return "follower" if votes else "observer"

    guard = _guard(given, security, wanted.listener.name)
    service = ZooKeeperService(
        node_id=settings.node_id,
        store=store,
        channel=raft.channel,
        settings=wanted,
        mode=mode,
        has_lease=has_lease,
        new_session=new_session,
        timeout_s=given.timeout_s,
        guard=guard,
    )
    server = ZooKeeperServer(
        listener=wanted.listener,
        service=service,
        limits=ZooKeeperLimits(
            connections_max=wanted.connections_max,
            connections_per_ip_max=min(wanted.connections_max, settings.network.connections_per_ip_max),
            handshake_timeout_ms=settings.network.handshake_timeout_ms,
        ),
        probe=given.probe,
        clock=given.clock,
        writable=wanted.writable,
        tls=security.tls.get(wanted.listener.name),
        guard=guard,
        budgets=given.budgets,
        conf=lambda: (
            ("clientPort", server.port),
            ("maxClientCnxns", wanted.connections_max),
            ("minSessionTimeout", wanted.min_session_timeout_ms),
            ("maxSessionTimeout", wanted.max_session_timeout_ms),
            ("serverId", settings.node_id),
        ),
    )
    return service, server


def _guard(given: Given, security: Security, listener: str) -> ZooKeeperGuard | None:
    if security.authorizer is None:
        return None
    from raftkafka.services.zookeeper.guard import ZooKeeperGuard

    return ZooKeeperGuard(authorizer=security.authorizer, passwords=security.passwords({}), listener=listener)
