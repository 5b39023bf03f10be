"""A connection for threads that have no event loop: one request at a time, and the caller waits."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING, Final, cast

from raftkafka.client.connection.address import Address
from raftkafka.client.connection.connection import ConnectionClosedError, ConnectionFailedError
from raftkafka.client.connection.security import OPEN, ClientSecurity
from raftkafka.model.api import Request, Response
from raftkafka.model.api.sasl import SaslAuthenticate, SaslHandshake
from raftkafka.model.errors import RaftKafkaError
from raftkafka.wire.session import PREFACE, ClientSession

if TYPE_CHECKING:
    from raftkafka.client.connection.login import Login

RESPONSE_MAX_BYTES: Final = 1 << 20
_READ_BYTES: Final = 64 << 10


class BlockingConnection:
    """Every step takes at most `timeout_s`.

    Raises:
        ConnectionFailedError: the broker cannot be reached.
    """

    def __init__(self, address: Address, *, client_id: str, timeout_s: float, security: ClientSecurity = OPEN) -> None:
        self._client_id = client_id
        self._session = ClientSession(response_max_bytes=RESPONSE_MAX_BYTES)
        self._correlation_id = 0
        try:
            self._socket = socket.create_connection(address, timeout=timeout_s)
            try:
                if security.tls is not None:
                    self._socket = security.tls.wrap_socket(self._socket, server_hostname=address.host)
                self._socket.sendall(PREFACE)
                if security.login is not None:
                    self._log_in(security.login)
            except OSError, RaftKafkaError:
                self._socket.close()
                raise
        except (OSError, RaftKafkaError) as error:
            raise ConnectionFailedError(f"cannot connect to {address}: {error}") from error

    def _log_in(self, login: Login) -> None:
        """Reuse the last token, if any: the token provider may need the event loop."""
        from raftkafka.client.connection.login import next_message

        login.check_offered(self.request(SaslHandshake(mechanism=login.mechanism)))
        exchange = login.exchange()
        message: bytes | None = next(exchange)
        while message is not None:
            message = next_message(exchange, self.request(SaslAuthenticate(auth_bytes=message)))

    def request[Reply: Response](self, request: Request[Reply]) -> Reply:
        """Send a request and wait for its response.

        Raises:
            ApiError: the broker returned an error.
            ConnectionClosedError: no response arrived; the outcome is unknown and the connection is unusable.
        """
        self._correlation_id += 1
        received = bytearray()
        try:
            self._socket.sendall(b"".join(self._session.encode_request(self._correlation_id, self._client_id, request)))
            while True:
                more = self._socket.recv(_READ_BYTES)
                if not more:
                    raise ConnectionClosedError("closed before the answer")
                received += more
                answers, _, _ = self._session.receive(memoryview(bytes(received)), stable=True)
                if answers:
                    break
        except OSError as error:
            raise ConnectionClosedError(str(error)) from error
        response = answers[0].response
        if isinstance(response, Exception):
            raise response
        return cast(Reply, response)  # The request's own codec has decoded it.

    def close(self) -> None:
        self._socket.close()
