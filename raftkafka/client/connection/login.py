"""The client side of SASL: one message exchange per mechanism."""

from __future__ import annotations

import asyncio
import inspect
import secrets
import threading
from collections.abc import Awaitable, Callable, Generator
from typing import TYPE_CHECKING, Final

from raftkafka.client.connection.unreachable import named
from raftkafka.client.types import AuthenticationFailedError, TokenProvider
from raftkafka.model.api.sasl import SaslAuthenticateResponse, SaslHandshakeResponse
from raftkafka.model.errors import ConfigurationError, ErrorCode, LoginRefusedError
from raftkafka.model.rights import SCRAM_MECHANISMS
from raftkafka.security.scram import ScramClient
from raftkafka.settings.sasl import MECHANISMS, OAUTHBEARER, PLAIN

if TYPE_CHECKING:
    from raftkafka.client.connection.issued_token import IssuedToken
    from raftkafka.client.connection.tokens import Issuer

DEFAULT_MECHANISM: Final = "SCRAM-SHA-512"
RENEWED_AT: Final = 0.85
"""A login is renewed after this fraction of its lifetime, as in Kafka's clients (KIP-368)."""
_TOKEN_WAIT: Final = 0.8
"""The share of its timeout that a login waits for an issuer. The error then names the issuer, and not the broker."""
_NONCE_BYTES: Final = 18

Exchange = Generator[bytes, bytes]
"""Yields the client's messages and receives the broker's replies."""


class Login:
    """Raises ConfigurationError if the mechanism is unknown or its credentials are missing."""

    def __init__(
        self, *, mechanism: str, user: str | None, password: str | None, token: TokenProvider | None = None
    ) -> None:
        if mechanism not in MECHANISMS:
            raise ConfigurationError(f"sasl_mechanism must be one of {', '.join(MECHANISMS)}, not {mechanism}")
        if mechanism == OAUTHBEARER:
            if token is None:
                raise ConfigurationError("OAUTHBEARER needs sasl_oauth_token_provider")
        elif user is None or password is None:
            raise ConfigurationError(f"{mechanism} needs sasl_plain_username and sasl_plain_password")
        self.mechanism = mechanism
        self._user = user or ""
        self._password = password or ""
        self._provider = token
        self._issuer = None if token is None else _as_issuer(token)
        self._token = ""
        self._issued: IssuedToken | None = None

    async def prepare(self, *, retry_s: float = 0, timeout_s: float = 10) -> None:
        """Get a token, where one is needed. The failed requests to an issuer are repeated for `retry_s`.

        Raises ConfigurationError if the provider fails, and keeps the last token. An issuer's error is a NoTokenError.
        """
        if self._provider is None:
            return
        if self._issuer is not None:
            self._issued = await self._issuer.token(retry_s=retry_s, timeout_s=_TOKEN_WAIT * timeout_s)
            self._token = self._issued.text
            return
        try:
            given = self._provider()
            token: object = await given if inspect.isawaitable(given) else given
        except ConfigurationError:
            raise
        except SystemExit as error:
            # In another thread, it would end only that thread, and with it the client.
            if threading.current_thread() is threading.main_thread():
                raise
            raise ConfigurationError(f"the token provider raised {named(error)}") from error
        except (Exception, asyncio.CancelledError) as error:
            # The provider may have awaited a future that another task has cancelled.
            if not isinstance(error, Exception) and (task := asyncio.current_task()) and task.cancelling():
                raise
            raise ConfigurationError(f"the token provider raised {named(error)}") from error
        if not isinstance(token, str) or not token:
            kind = "an empty string" if isinstance(token, str) else type(token).__name__  # the value may be a secret
            raise ConfigurationError(f"the token provider must return the token as a str, but returned {kind}")
        self._token = token

    async def authenticate(self, send: Callable[[bytes], Awaitable[SaslAuthenticateResponse]]) -> int:
        """Exchange the messages of one login. Return how many milliseconds its session lasts, or 0 for no limit.

        Raises AuthenticationFailedError, ProtocolError, or NoTokenError if a shared token has gone stale.
        """
        issuer, token, exchange = self._issuer, self._issued, self.exchange()
        message: bytes | None = next(exchange)
        lifetime_ms = 0
        while message is not None:
            answer = await send(message)
            if issuer and token and answer.error_code is ErrorCode.SASL_AUTHENTICATION_FAILED:
                issuer.refused(token)
            message = next_message(exchange, answer)
            lifetime_ms = answer.session_lifetime_ms or 0
        if issuer and token:
            issuer.accepted(token, lifetime_ms / 1000)
        return lifetime_ms

    def exchange(self) -> Exchange:
        if self.mechanism == PLAIN:
            yield f"\0{self._user}\0{self._password}".encode()
        elif self.mechanism == OAUTHBEARER:
            refusal = yield f"n,,\x01auth=Bearer {self._token}\x01\x01".encode()
            if refusal:
                yield b"\x01"  # acknowledge the broker's error message (RFC 7628)
        else:
            scram = ScramClient(
                SCRAM_MECHANISMS[self.mechanism],
                user=self._user,
                password=self._password,
                nonce=secrets.token_urlsafe(_NONCE_BYTES),
            )
            challenge = yield scram.first()
            scram.check((yield scram.final(challenge)))

    def check_offered(self, answer: SaslHandshakeResponse) -> None:
        """Raises AuthenticationFailedError."""
        if answer.error_code is ErrorCode.UNSUPPORTED_SASL_MECHANISM:
            offered = ", ".join([each for each in answer.mechanisms if each in MECHANISMS])
            text = (
                f"the broker offers {offered}, not {self.mechanism}" if offered else "this listener does not use SASL"
            )
            raise AuthenticationFailedError(text)
        if answer.error_code is not ErrorCode.NONE:
            raise AuthenticationFailedError(f"the broker does not accept a login now ({answer.error_code.name})")


def _as_issuer(provider: TokenProvider) -> Issuer | None:
    """A program's own provider decides itself when it asks for a new token."""
    from raftkafka.client.connection.tokens import Issuer

    return provider if isinstance(provider, Issuer) else None


def next_message(exchange: Exchange, answer: SaslAuthenticateResponse) -> bytes | None:
    """What to send after this answer; None once the client has logged in. Raises AuthenticationFailedError, ProtocolError."""
    if answer.error_code is not ErrorCode.NONE:
        raise AuthenticationFailedError(answer.error_message or answer.error_code.name)
    try:
        return exchange.send(answer.auth_bytes)
    except StopIteration:
        return None
    except LoginRefusedError as error:
        raise AuthenticationFailedError(str(error)) from error
