"""Shuts down test servers so that no connection outlives the event loop."""

from __future__ import annotations

import asyncio

from raftkafka.testing.accepting import stop_accepting


async def ended(server: asyncio.Server) -> None:
    """Close the server and wait until each connection that it has accepted is gone; the caller closes those."""
    await stop_accepting(server)
    await server.wait_closed()
