"""Server-sent event streams, limited in number and duration.

Each open stream costs a connection and work, so streams beyond the limit are refused. A client that stops reading is
disconnected; a slow client delays only its own stream. A stream ends with the login that opened it. Format:
https://html.spec.whatwg.org/multipage/server-sent-events.html.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from http import HTTPStatus
from typing import Final

from starlette.types import Receive, Scope, Send

from raftkafka.console.api.errors import HttpError
from raftkafka.model.errors import ApiError
from raftkafka.ports.access import CONNECTION, Connection

STREAMS_MAX: Final = 64
STREAM_S: Final = 3_600.0
"""The lifetime of a stream. Browsers reconnect automatically."""
SILENCE_S: Final = 15.0
"""The keep-alive interval, which detects dead connections."""
STUCK_S: Final = 30.0

Event = tuple[str, object]
"""Name and JSON."""


class Streams:
    """Counts the open streams."""

    def __init__(self) -> None:
        self.open = 0

    def of(self, events: Callable[[], AsyncIterator[Event | None]], goes_on: Callable[[], bool]) -> EventStream:
        """Return a response that streams `events` while the client is connected. A None event marks an idle interval.

        The stream ends before the next event once `goes_on` returns False, and after an event `refused` if a broker
        refuses its source.

        Raises:
            HttpError: STREAMS_MAX streams are already open.
        """
        if self.open >= STREAMS_MAX:
            raise HttpError(
                HTTPStatus.TOO_MANY_REQUESTS,
                "TOO_MANY_STREAMS",
                f"there are {STREAMS_MAX} event streams already",
                {"retry-after": "10", "connection": "close"},
            )
        return EventStream(self, events, goes_on)


class EventStream:
    """An ASGI response. It takes its slot when it starts, in the loop iteration that created it."""

    def __init__(
        self, streams: Streams, events: Callable[[], AsyncIterator[Event | None]], goes_on: Callable[[], bool]
    ) -> None:
        self._goes_on = goes_on
        self._streams = streams
        self._events = events

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        self._streams.open += 1
        loop = asyncio.get_running_loop()
        ends, said = loop.time() + STREAM_S, loop.time()
        headers = [(b"content-type", b"text/event-stream"), (b"cache-control", b"no-store"), (b"connection", b"close")]

        async def say(text: str) -> None:
            async with asyncio.timeout(STUCK_S):
                await send({"type": "http.response.body", "body": text.encode(), "more_body": True})

        events = _until_refused(self._events())
        try:
            await send({"type": "http.response.start", "status": 200, "headers": headers})
            await say("retry: 2000\n\n")
            async for event in events:
                if not self._goes_on():
                    break
                now = loop.time()
                if event is not None:
                    name, content = event
                    await say(
                        f"event: {name}\ndata: {json.dumps(content, ensure_ascii=False, separators=(',', ':'))}\n\n"
                    )
                    said = now
                elif now - said >= SILENCE_S:
                    await say(": still here\n\n")
                    said = now
                if now >= ends:
                    break
            await send({"type": "http.response.body", "body": b"", "more_body": False})
        except TimeoutError:
            # The client has stopped reading: drop the unsent data. The listener cancels this task once the connection
            # closes.
            connection: Connection = scope["state"][CONNECTION]
            connection.cut()
            await asyncio.sleep(STUCK_S)
        finally:
            self._streams.open -= 1
            await events.aclose()


async def _until_refused(events: AsyncIterator[Event | None]) -> AsyncGenerator[Event | None]:
    try:
        async for event in events:
            yield event
    except ApiError as error:
        yield "refused", {"code": error.code.name, "message": error.message}
    finally:
        aclose = getattr(events, "aclose", None)
        if aclose is not None:
            await aclose()
