"""One connection that speaks Kafka's protocol, one request at a time, with the TLS and logins of our own client.

After any failure the connection is closed: its next response could belong to an earlier request.
"""

from __future__ import annotations

import asyncio
import os
import socket
import ssl
from asyncio.tasks import sleep
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial
from math import inf
from typing import Any, Final, Protocol

from raftkafka.adapters.source.frames import Frames, OversizedError
from raftkafka.client.connection import names
from raftkafka.client.connection.address import Address
from raftkafka.client.connection.login import Login
from raftkafka.client.connection.refused_certificates import why_refused
from raftkafka.client.connection.security import ClientSecurity
from raftkafka.client.types import NoTokenError
from raftkafka.model.api.sasl import SaslAuthenticateResponse, SaslHandshakeResponse
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode, ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.wire.kafka import client as wire

_CONNECT_TIMEOUT_S_MAX: Final = 5.0
_THROTTLE_S_MAX: Final = 60.0
_LIFETIME_USED: Final = 0.8
_TOKEN_RETRY: Final = 0.7
"""The share of the timeout in which a token issuer is retried. The check of a link makes only one attempt to log in."""


class Runs(Protocol):
    """Calls a function that has marks. A node passes its scheduler (docs/design/event-loop.md)."""

    def __call__[T](self, work: Callable[[], T], /) -> Awaitable[T]: ...


async def _at_once[T](work: Callable[[], T], /) -> T:
    return work()


@frozen
class Options:
    """`security_option` is what the user passes to give TLS and login settings."""

    security: ClientSecurity
    client_id: str
    timeout_s: float
    security_option: str
    run: Runs = _at_once


class UnusableServerError(ApiError):
    """TLS has failed, or the server is not a Kafka broker that serves this request. Retrying does not help."""


class HungUpError(ApiError):
    """The broker has closed the connection. The code is NETWORK_EXCEPTION."""


class IssuerDownError(ApiError):
    """There is no token now, so no other broker needs to be tried. The code is NETWORK_EXCEPTION."""


class BrokerConnection:
    """Connects at the first request, and again after a failure or before its login expires. Callers take turns."""

    def __init__(self, address: Address, options: Options, *, keeps_buffer: bool = False) -> None:
        self.address = address
        self._options = options
        self._keeps_buffer = keeps_buffer
        self._open: tuple[asyncio.Transport, Frames] | None = None
        self._versions: dict[int, tuple[int, int]] = {}
        self._correlation_id = 0
        self._turn = asyncio.Lock()
        self._quiet_until = 0.0
        self._login_ends = inf
        self._has_served = self._is_closed = False

    async def serves(self, api: wire.ClientApi) -> bool:
        """Whether the broker has a version of `api` that this client can use. Raises as `request`."""
        async with self._turn:
            await self._ensure_open()
        return self._version_of(api) is not None

    async def request(self, api: wire.ClientApi, **fields: Any) -> wire.Message:
        """Send a request and return the response. It first waits as long as the broker's quota has asked for.

        Raises:
            ApiError: NETWORK_EXCEPTION, which can be retried; SASL_AUTHENTICATION_FAILED; UnusableServerError.
        """
        now = asyncio.get_running_loop().time
        async with self._turn:
            if self._quiet_until > now():
                await sleep(self._quiet_until - now())
            await self._ensure_open()
            if self._version_of(api) is None:
                raise _not_served(self.address, api)
            async with self._guarded(self._options.timeout_s):
                response = await self._exchange(api, **fields)
        self._has_served = True
        self._quiet_until = now() + min((response.get("throttle_time_ms") or 0) / 1000, _THROTTLE_S_MAX)
        return response

    def close(self) -> None:
        """Later requests fail."""
        self._is_closed = True
        self._disconnect()

    def _disconnect(self) -> None:
        if self._open is not None:
            self._open[0].abort()
            self._open = None

    async def _ensure_open(self) -> None:
        now = asyncio.get_running_loop().time()
        if self._open is not None and self._open[1].failure is None and now < self._login_ends:
            return
        self._disconnect()
        async with self._guarded(min(self._options.timeout_s, _CONNECT_TIMEOUT_S_MAX)):
            await self._connect()
        if (login := self._options.security.login) is not None:
            async with self._guarded(self._options.timeout_s):
                lifetime_ms = await self._log_in(login)
            self._login_ends = now + _LIFETIME_USED * lifetime_ms / 1000 if lifetime_ms > 0 else inf

    @asynccontextmanager
    async def _guarded(self, timeout_s: float) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(timeout_s):
                yield
        except BaseException as error:
            self._disconnect()
            if isinstance(error, OSError | EOFError | ProtocolError | UnicodeError | ConfigurationError):
                raise self._explained(error) from None
            raise

    async def _connect(self) -> None:
        if not 0 < self.address.port < 1 << 16 or not self.address.host.isprintable():
            raise ProtocolError("that is no address")
        if not self._is_closed:
            frames = partial(Frames, keeps_buffer=self._keeps_buffer)
            self._open = await names.connect(frames, *self.address, tls=self._options.security.tls)
        self._versions = {wire.API_VERSIONS.key: (0, 0)}
        try:
            offered = await self._exchange(wire.API_VERSIONS)
        except OversizedError:
            raise ProtocolError(self._security_hint) from None
        if offered.get("error_code"):
            # The list beside an error is empty or has only ApiVersions, so every other API would look unsupported.
            raise ProtocolError("it refuses ApiVersions")
        self._versions = {each["key"]: (each["low"], each["high"]) for each in offered["apis"]}

    async def _log_in(self, login: Login) -> int:
        """Return how many milliseconds the login lasts, or 0 for no limit."""
        timeout_s = self._options.timeout_s
        await login.prepare(retry_s=_TOKEN_RETRY * timeout_s, timeout_s=timeout_s)
        offered = await self._exchange(wire.SASL_HANDSHAKE, mechanism=login.mechanism)
        if offered["error_code"] is ErrorCode.ILLEGAL_SASL_STATE:
            raise UnusableServerError(ErrorCode.SASL_AUTHENTICATION_FAILED, f"{self.address} does not use SASL")
        login.check_offered(SaslHandshakeResponse(**offered))
        return await login.authenticate(self._authenticate)

    async def _authenticate(self, message: bytes) -> SaslAuthenticateResponse:
        return SaslAuthenticateResponse(**await self._exchange(wire.SASL_AUTHENTICATE, auth_bytes=message))

    def _version_of(self, api: wire.ClientApi) -> int | None:
        low, high = self._versions.get(api.key, (0, -1))
        version = min(high, api.high)
        return version if version >= max(low, api.low) else None

    async def _exchange(self, api: wire.ClientApi, **fields: Any) -> wire.Message:
        version, options = self._version_of(api), self._options
        if version is None:
            raise _not_served(self.address, api)
        self._correlation_id += 1
        number = self._correlation_id
        request = await options.run(
            partial(wire.encode_request, api, version, fields, correlation_id=number, client_id=options.client_id)
        )
        if self._is_closed or self._open is None or self._open[0].is_closing():
            raise ConnectionResetError  # uvloop would raise RuntimeError
        transport, frames = self._open
        frame = frames.next_frame()
        transport.write(request)
        return await options.run(partial(wire.decode_response, api, version, await frame, correlation_id=number))

    @property
    def _security_hint(self) -> str:
        if self._options.security.tls is not None:
            return f"check that it expects TLS, and the login and client certificate of {self._options.security_option}"
        return f"if it expects TLS or a login, use {self._options.security_option}"

    def _explained(self, error: Exception) -> ApiError:
        address, kind = self.address, UnusableServerError
        match error:
            case NoTokenError(is_final=False):
                return IssuerDownError(ErrorCode.NETWORK_EXCEPTION, str(error))
            case ConfigurationError():
                return kind(ErrorCode.SASL_AUTHENTICATION_FAILED, str(error))
            case OversizedError():
                return kind(ErrorCode.MESSAGE_TOO_LARGE, f"{address} cannot be read: {error}")
            case ProtocolError():
                return kind(ErrorCode.INVALID_REQUEST, f"{address} does not answer in Kafka's protocol: {error}")
            case ssl.SSLCertVerificationError():
                text = f"the certificate of {address} is refused: {why_refused(error)}"
                return kind(ErrorCode.SASL_AUTHENTICATION_FAILED, text)
            case EOFError() | ssl.SSLEOFError() | ConnectionResetError():
                text = f"{address} closed the connection" + ("" if self._has_served else f"; {self._security_hint}")
                return HungUpError(ErrorCode.NETWORK_EXCEPTION, text)
            case ssl.SSLError():
                text = f"the TLS handshake with {address} failed: {error.reason or error}"
                return kind(ErrorCode.SASL_AUTHENTICATION_FAILED, text)
            case TimeoutError():
                reason = f"{address} does not answer"
            case socket.gaierror() | UnicodeError():
                reason = f"the host name {address.host} cannot be resolved"
            case _:
                number = getattr(error, "errno", None)
                reason = f"cannot connect to {address}: {os.strerror(number) if number else error}"
        return ApiError(ErrorCode.NETWORK_EXCEPTION, reason)


def _not_served(address: Address, api: wire.ClientApi) -> ApiError:
    text = f"{address} does not serve {api.name} in versions {api.low} to {api.high}"
    return UnusableServerError(ErrorCode.UNSUPPORTED_VERSION, text)
