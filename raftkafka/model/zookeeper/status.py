"""The server status that four-letter words report."""

from __future__ import annotations

from raftkafka.model.frozen import frozen


@frozen
class TreeStatus:
    """The status of the node and its tree. `mode` is `leader`, `follower`, `observer` or `standalone`.

    `serving` is False while the node has no quorum or has not caught up; clients must then connect elsewhere.
    """

    serving: bool
    mode: str
    zxid: int
    znodes: int
    ephemerals: int
    data_bytes: int
    watches: int
    watching: int
    """Connections that have watches."""
    watched: int
    """Paths that are watched."""
    sessions: int
    server_id: int


@frozen
class SessionStatus:
    """A session that is connected to this node, or any session that owns ephemeral nodes."""

    session_id: int
    timeout_ms: int
    ephemerals: tuple[str, ...] = ()
    watches: tuple[str, ...] = ()


@frozen
class TrafficStatus:
    """Frames since the start or the last `srst`/`crst`; times from a request's last byte to its answer."""

    received: int
    sent: int
    outstanding: int
    latency_min_ms: float
    latency_avg_ms: float
    latency_max_ms: float
    latency_last_ms: float = 0.0


@frozen
class ConnectionStatus:
    """The state and counters of one ZooKeeper connection. `session_id` is 0 until the session is established.
    `established_ms` is Unix time; `answered_ms` uses a separate clock.
    """

    address: str
    reading: bool
    session_id: int
    timeout_ms: int
    last_operation: str
    last_xid: int
    last_zxid: int
    established_ms: int
    answered_ms: int
    traffic: TrafficStatus
