"""One connection to the HTTP listener: uvicorn's protocol with our limits.

A client that sends or reads too slowly is disconnected at a deadline. Closing a connection cancels the task of
its request, so no work continues for a client that has left.

uvicorn documents no way to serve a connection that it has not accepted, or to limit it. So this module alone imports
its protocol class, and pyproject.toml bounds its version.
"""

from __future__ import annotations

import asyncio
import json
import logging
import sys
from collections.abc import Callable
from http import HTTPStatus
from typing import TYPE_CHECKING, cast

import h11
from uvicorn.protocols.http.h11_impl import H11Protocol  # noqa: TID251
from uvicorn.server import ServerState  # noqa: TID251

from raftkafka.listeners.http.headers import SECURITY_HEADERS
from raftkafka.listeners.http.limits import HttpLimits
from raftkafka.ports.access import CONNECTION

if TYPE_CHECKING:
    from uvicorn import Config

__all__ = ["HttpConnection", "Refusal", "ServerState", "error_body", "plain_headers"]

_quiet = logging.getLogger("raftkafka.http")
"""uvicorn logs a warning for each malformed request, which would let any client fill the log."""
_quiet.setLevel(logging.ERROR)


class HttpConnection(H11Protocol):
    """The application finds its connection under `CONNECTION` in the state of the scope."""

    def __init__(self, config: Config, state: ServerState, limits: HttpLimits) -> None:
        super().__init__(config, state, {CONNECTION: self})
        self.logger = _quiet
        self.access_log = False
        self.task: asyncio.Task[None] | None = None
        self._limits = limits
        self._deadline: asyncio.TimerHandle | None = None
        self._discarded = 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(cast(asyncio.Transport, transport))
        self._cut_after(self._limits.head_s)

    def connection_lost(self, exc: Exception | None) -> None:
        self._disarm()
        super().connection_lost(exc)
        if self.timeout_keep_alive_task is not None:  # uvicorn leaves it running after an error
            self.timeout_keep_alive_task.cancel()
        if self.task is not None:
            self.task.cancel()
        # These refer back to this connection.
        self.app_state = {}
        self.cycle = self.scope = None  # type: ignore[assignment]

    def data_received(self, data: bytes) -> None:
        if self.cycle is not None and self.cycle.response_complete and self.conn.their_state is h11.SEND_BODY:
            self._discarded += len(data)
            if self._discarded > self._limits.discard_max_bytes:
                self.cut()
                return
        super().data_received(data)

    def begun(self, task: asyncio.Task[None]) -> None:
        """The head of a request has arrived, and `task` answers it."""
        self.task = task
        self._discarded = 0
        self._cut_after(self._limits.exchange_s)

    def endless(self) -> None:
        """Mark the response as a stream, which has no deadline and lasts until either side closes it."""
        self._disarm()

    def on_response_complete(self) -> None:
        super().on_response_complete()
        if not self.transport.is_closing():
            self._cut_after(self._limits.head_s)

    def send_400_response(self, msg: str) -> None:
        """Called while h11's exception is being handled. That exception is more specific than `msg`."""
        error = sys.exc_info()[1]
        if self.conn.our_state not in {h11.IDLE, h11.SEND_RESPONSE} or (
            self.cycle is not None and (not self.cycle.response_complete)
        ):
            # A response has already started, so no error response can be sent.
            self.cut()
            return
        hint = error.error_status_hint if isinstance(error, h11.RemoteProtocolError) else HTTPStatus.BAD_REQUEST
        status = HTTPStatus(hint)
        body = error_body(status.name, str(error) or msg)
        response = h11.Response(status_code=status, headers=plain_headers(body), reason=status.phrase)
        for event in (response, h11.Data(data=body), h11.EndOfMessage()):
            self.transport.write(self.conn.send(event) or b"")
        self.transport.close()

    def cut(self) -> None:
        self._disarm()
        self.transport.abort()

    def _cut_after(self, seconds: float) -> None:
        self._disarm()
        self._deadline = self.loop.call_later(seconds, self.cut)

    def _disarm(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None


class Refusal(asyncio.Protocol):
    """Answers a connection above the limit with an immediate 503. `ended` is called when it closes."""

    def __init__(self, after_s: float, ended: Callable[[Refusal], None]) -> None:
        self._after_s = after_s
        self._ended = ended
        self._transport: asyncio.Transport | None = None
        self._deadline: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = stream = cast(asyncio.Transport, transport)
        body = error_body("TOO_MANY_CONNECTIONS", "this listener has reached its connection limit")
        head = b"".join(b"%s: %s\r\n" % each for each in plain_headers(body))
        stream.write(b"HTTP/1.1 503 Service Unavailable\r\n" + head + b"\r\n" + body)
        if stream.can_write_eof():
            stream.write_eof()
        # Read and discard input for a moment: a reset would destroy the response.
        self._deadline = asyncio.get_running_loop().call_later(self._after_s, stream.abort)

    def connection_lost(self, exc: Exception | None) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
        self._ended(self)

    def cut(self) -> None:
        if self._transport is not None:
            self._transport.abort()


def error_body(code: str, message: str) -> bytes:
    return json.dumps({"error": {"code": code, "message": message}}, ensure_ascii=False).encode()


def plain_headers(body: bytes) -> list[tuple[bytes, bytes]]:
    """The headers of a response that is sent without a parsed request."""
    return [
        (b"content-type", b"application/json"),
        (b"content-length", b"%d" % len(body)),
        (b"connection", b"close"),
        *SECURITY_HEADERS,
    ]
