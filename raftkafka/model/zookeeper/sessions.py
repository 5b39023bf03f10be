"""The handshake that opens a new session or resumes an existing one."""

from __future__ import annotations

from typing import Final

from raftkafka.model.frozen import frozen

PASSWORD_BYTES: Final = 16
NO_SESSION: Final = 0
NO_PASSWORD: Final = bytes(PASSWORD_BYTES)


@frozen
class ConnectRequest:
    """A `session_id` of NO_SESSION requests a new session. Resuming a session requires its password.

    A client that has seen a later zxid than this node has applied must be refused, or it would see older state.
    """

    timeout_ms: int
    session_id: int = NO_SESSION
    password: bytes = NO_PASSWORD
    last_zxid_seen: int = 0
    read_only: bool = False
    """The client accepts a read-only server."""
    protocol_version: int = 0


@frozen
class ConnectResponse:
    """The session that a client gets. `timeout_ms` is the negotiated timeout. NO_SESSION with no timeout means that the
    session expired; the connection then closes.
    """

    timeout_ms: int
    session_id: int
    password: bytes = NO_PASSWORD
    read_only: bool = False
    protocol_version: int = 0

    @property
    def refused(self) -> bool:
        return self.session_id == NO_SESSION


EXPIRED: Final = ConnectResponse(timeout_ms=0, session_id=NO_SESSION)
