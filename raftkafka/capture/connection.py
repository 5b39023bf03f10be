"""One connection that speaks Kafka's protocol, one request at a time, with the TLS and logins of our own client.

Layer 5. After any failure the connection is closed: its next response could belong to an earlier request.
"""

from __future__ import annotations

import asyncio
import os
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Final

from raftkafka.capture.contents import CaptureError
from raftkafka.client.connection.address import Address
from raftkafka.client.connection.login import Login, next_message
from raftkafka.client.connection.security import ClientSecurity
from raftkafka.model.api.sasl import SaslAuthenticateResponse, SaslHandshakeResponse
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.wire.kafka import client as wire

CLIENT_ID: Final = "rk-capture"
RESPONSE_MAX_BYTES: Final = 256 << 20
_CONNECT_TIMEOUT_S_MAX: Final = 5.0
_SECURITY_HINT: Final = "if it expects TLS or a login, use --command-config"


class BrokerConnection:
    """Connects at the first request, and again after a failure, which includes an expired login."""

    def __init__(self, address: Address, security: ClientSecurity, *, timeout_s: float) -> None:
        self._address = address
        self._security = security
        self._timeout_s = timeout_s
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None
        self._versions: dict[int, tuple[int, int]] = {}
        self._correlation_id = 0

    async def request(self, api: wire.ClientApi, **fields: Any) -> wire.Message:
        """Send a request and return the response.

        Raises:
            ApiError: NETWORK_EXCEPTION, which can be retried, or SASL_AUTHENTICATION_FAILED.
            CaptureError: TLS failed, or the server is not a Kafka broker of a supported version.
        """
        if self._streams is None:
            async with self._guarded(min(self._timeout_s, _CONNECT_TIMEOUT_S_MAX)):
                await self._connect()
            if self._security.login is not None:
                async with self._guarded(self._timeout_s):
                    await self._log_in(self._security.login)
        async with self._guarded(self._timeout_s):
            return await self._exchange(api, **fields)

    def close(self) -> None:
        if self._streams is not None:
            self._streams[1].transport.abort()
            self._streams = None

    @asynccontextmanager
    async def _guarded(self, timeout_s: float) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(timeout_s):
                yield
        except BaseException as error:
            self.close()
            if isinstance(error, OSError | EOFError | ProtocolError):
                raise _explained(self._address, error) from None
            raise

    async def _connect(self) -> None:
        self._streams = await asyncio.open_connection(*self._address, ssl=self._security.tls)
        self._versions = {wire.API_VERSIONS.key: (0, 0)}
        offered = await self._exchange(wire.API_VERSIONS)
        self._versions = {each["key"]: (each["low"], each["high"]) for each in offered["apis"]}

    async def _log_in(self, login: Login) -> None:
        await login.prepare()
        offered = await self._exchange(wire.SASL_HANDSHAKE, mechanism=login.mechanism)
        login.check_offered(SaslHandshakeResponse(**offered))
        exchange = login.exchange()
        message: bytes | None = next(exchange)
        while message is not None:
            response = await self._exchange(wire.SASL_AUTHENTICATE, auth_bytes=message)
            message = next_message(exchange, SaslAuthenticateResponse(**response))

    async def _exchange(self, api: wire.ClientApi, **fields: Any) -> wire.Message:
        assert self._streams is not None
        reader, writer = self._streams
        low, high = self._versions.get(api.key, (0, -1))
        version = min(high, api.high)
        if version < max(low, api.low):
            raise CaptureError(f"{self._address} does not serve {api.name} in versions {api.low} to {api.high}")
        if writer.is_closing():
            raise ConnectionResetError  # uvloop would raise RuntimeError
        self._correlation_id += 1
        writer.write(
            wire.encode_request(api, version, fields, correlation_id=self._correlation_id, client_id=CLIENT_ID)
        )
        size = int.from_bytes(await reader.readexactly(4))
        if size > RESPONSE_MAX_BYTES:
            raise ProtocolError(_SECURITY_HINT if api is wire.API_VERSIONS else f"its response has {size} bytes")
        return wire.decode_response(api, version, await reader.readexactly(size), correlation_id=self._correlation_id)


def _explained(address: Address, error: Exception) -> CaptureError | ApiError:
    match error:
        case ProtocolError():
            return CaptureError(f"{address} does not answer in Kafka's protocol: {error}")
        case ssl.SSLCertVerificationError():
            return CaptureError(f"the certificate of {address} is refused: {error.verify_message}")
        case EOFError() | ssl.SSLEOFError() | ConnectionResetError():
            reason = f"{address} closed the connection; {_SECURITY_HINT}"
        case ssl.SSLError():
            return CaptureError(f"the TLS handshake with {address} failed: {error.reason or error}")
        case TimeoutError():
            reason = f"{address} does not answer"
        case socket.gaierror():
            reason = f"the host name {address.host} cannot be resolved"
        case _:
            number = getattr(error, "errno", None)
            reason = f"cannot connect to {address}: {os.strerror(number) if number else error}"
    return ApiError(ErrorCode.NETWORK_EXCEPTION, reason)
