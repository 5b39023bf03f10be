"""Closes a server without leaking the connections that it has just accepted."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from typing import Final

_SETUP_TURNS: Final = 2
"""asyncio creates the transport one loop iteration after `accept`, and calls `connection_made` in the next."""


async def stop_accepting(server: asyncio.Server) -> None:
    """Close `server`. On return, every accepted connection has reached its protocol, which must close it.

    asyncio's own loop fails to create the transport if the server closes right after `accept`, and leaves the socket
    open until the next garbage collection. uvloop's server does not have this fault and closes at once.
    """
    try:
        if isinstance(server, asyncio.Server):
            for listening in server.sockets:
                server.get_loop().remove_reader(listening.fileno())
            for _ in range(_SETUP_TURNS):
                await sleep(0)
    finally:
        server.close()
