"""Authenticates one connection: it answers SaslHandshake and SaslAuthenticate in place of the dispatch.

Layer 4. Nodes prove that they know the cluster secret, and clients log in with a mechanism of the listener. Invariants:
`context.node_id` and `context.principal` are set only after the proof. A second login cannot change them (KIP-368).
"""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable
from typing import Final, cast

from raftkafka.model.api.sasl import (
    CLUSTER_SECRET,
    SaslAuthenticate,
    SaslAuthenticateResponse,
    SaslHandshake,
    SaslHandshakeResponse,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode, LoginRefusedError, ProtocolError
from raftkafka.model.ids import NodeId
from raftkafka.ports.logins import Login, Logins, Step
from raftkafka.wire.node_auth import NONCE_BYTES, NodeAuthServer, NodeIdentity

REFUSED: Final = "Authentication failed: invalid credentials"
"""The same text for every cause."""


class ConnectionAuthentication:
    """One per connection. After an answer with `failed` set, the answer is sent and the connection closed.

    `logins` None: clients do not log in at this listener. `lifetime_s` is how long a login counts, 0 for ever.
    """

    def __init__(
        self,
        *,
        context: RequestContext,
        node_id: NodeId,
        cluster_secret: bytes,
        cluster_id: Callable[[], str] = lambda: "",
        logins: Logins | None = None,
        lifetime_s: float = 0.0,
    ) -> None:
        self._context = context
        self._node_id = node_id
        self._secret = cluster_secret
        self._cluster_id = cluster_id
        self._logins = logins
        self._lifetime_s = lifetime_s
        self._server: NodeAuthServer | None = None
        self._challenged = False
        self._login: Login | None = None
        self._mechanism = ""
        self.session_s: float | None = None
        """The lifetime of the current login, or None if it does not expire."""
        self.logged_in = False
        self.failed = False
        self.why = "authentication out of order"

    @property
    def claimed(self) -> str:
        """The user name that a refused client claimed."""
        return "" if self._login is None else self._login.user

    @property
    def mechanism(self) -> str:
        return self._mechanism

    def handshake(self, request: SaslHandshake, *, of_node: bool = True) -> SaslHandshakeResponse:
        """Offers the mechanisms of the listener; to the native protocol also CLUSTER-SECRET-SHA-256 where this cluster has a secret."""
        for_clients = () if self._logins is None else self._logins.mechanisms
        mechanisms = (*for_clients, *((CLUSTER_SECRET,) if self._secret and of_node else ()))
        underway = self._server is not None or self._login is not None
        if underway or self._context.is_node or (of_node is False and self._logins is None):
            self.failed = underway or self._context.is_node
            return SaslHandshakeResponse(error_code=ErrorCode.ILLEGAL_SASL_STATE, mechanisms=mechanisms)
        if request.mechanism not in mechanisms or (self.logged_in and request.mechanism != self._mechanism):
            return SaslHandshakeResponse(error_code=ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms=mechanisms)
        self._mechanism = request.mechanism
        if request.mechanism != CLUSTER_SECRET:
            assert self._logins is not None
            self._login = self._logins.begin(request.mechanism)
            return SaslHandshakeResponse(mechanisms=mechanisms)
        self._server = NodeAuthServer(
            secret=self._secret,
            node_id=self._node_id,
            nonce=secrets.token_bytes(NONCE_BYTES),
            identity=NodeIdentity(cluster_id=self._cluster_id()),
            for_users=True,
        )
        return SaslHandshakeResponse(mechanisms=mechanisms)

    def authenticate(self, request: SaslAuthenticate) -> SaslAuthenticateResponse | Awaitable[SaslAuthenticateResponse]:
        if self._login is not None:
            return self._step(self._login, request.auth_bytes)
        if self._server is None:
            self.failed = True
            return SaslAuthenticateResponse(
                error_code=ErrorCode.ILLEGAL_SASL_STATE, error_message="SaslHandshake comes before SaslAuthenticate"
            )
        return self._prove_node(self._server, request)

    # Nodes

    def _prove_node(self, server: NodeAuthServer, request: SaslAuthenticate) -> SaslAuthenticateResponse:
        """First message: the challenge goes back. Second: the proof is checked and the connection belongs to a node."""
        try:
            if not self._challenged:
                challenge = server.on_first(request.auth_bytes)
                self._challenged = True
                return SaslAuthenticateResponse(auth_bytes=challenge)
            node_id = server.on_proof(request.auth_bytes)
        except ProtocolError as error:
            self.failed = True
            self.why = str(error)
            return SaslAuthenticateResponse(
                error_code=ErrorCode.SASL_AUTHENTICATION_FAILED, error_message="authentication failed"
            )
        self._server = None
        if server.acting is None:
            self._context.node_id = node_id
        else:
            self.logged_in = True
            self._context.principal, self._context.client_host = server.acting.user, server.acting.host
        return SaslAuthenticateResponse()

    # Clients

    def _step(self, login: Login, message: bytes) -> SaslAuthenticateResponse | Awaitable[SaslAuthenticateResponse]:
        try:
            outcome = login.step(message)
        except (LoginRefusedError, ProtocolError) as error:
            return self._refused(error)
        if hasattr(outcome, "__await__"):
            return self._step_later(cast(Awaitable[Step], outcome))
        return self._answered(outcome)

    async def _step_later(self, outcome: Awaitable[Step]) -> SaslAuthenticateResponse:
        try:
            return self._answered(await outcome)
        except (LoginRefusedError, ProtocolError) as error:
            return self._refused(error)

    def _answered(self, step: Step) -> SaslAuthenticateResponse:
        if step.user is None:
            return SaslAuthenticateResponse(auth_bytes=step.answer)
        if self.logged_in and step.user != self._context.principal:
            return self._refused(
                LoginRefusedError(f"logged in as {self._context.principal!r}, and now as another user")
            )
        self._login = None
        self.logged_in = True
        self._context.principal = step.user
        lifetimes = [each for each in (self._lifetime_s, step.lifetime_s) if each]
        self.session_s = min(lifetimes) if lifetimes else None
        return SaslAuthenticateResponse(
            auth_bytes=step.answer, session_lifetime_ms=0 if self.session_s is None else int(self.session_s * 1000)
        )

    def _refused(self, error: Exception) -> SaslAuthenticateResponse:
        self.failed = True
        self.why = str(error)
        return SaslAuthenticateResponse(
            error_code=ErrorCode.SASL_AUTHENTICATION_FAILED,
            error_message=f"{REFUSED} with SASL mechanism {self._mechanism}",
        )
