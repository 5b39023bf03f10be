"""Live updates as a stream of server-sent events."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Final

from starlette.types import ASGIApp

from raftkafka.console.api.routes import Call, EventStream, NoQuery, Routes
from raftkafka.console.streams import Event

QUIET_S: Final = 1.0
"""A stream without events checks this often whether its caller is still logged in."""


ROUTES: Final = Routes()


@ROUTES.add(
    "GET",
    "/events",
    "`stats` of this node each second, `metadata` when topics change, `lag` of groups every five seconds",
    answer=EventStream,
)
async def get_events(call: Call[NoQuery, None]) -> ASGIApp:
    """The `stats` events need DESCRIBE on the cluster."""
    context = call.context

    async def events() -> AsyncIterator[Event | None]:
        with context.live.listening() as queue:
            while True:
                context.lag.look()
                try:
                    async with asyncio.timeout(QUIET_S):
                        event: Event | None = await queue.get()
                except TimeoutError:
                    event = None
                yield event

    return call.stream(events)
