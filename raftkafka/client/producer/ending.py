"""How long a producer that is ending waits for its records. Layer 3."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from raftkafka.client import losses


async def flush_to_end(flush: Callable[[], Awaitable[None]], pending: Callable[[], int], *, is_orderly: bool) -> None:
    """Wait until no record is pending. A program that does not end in good order waits only while there is progress.

    A cancellation may be a signal that has arrived by chance, so the first one only shortens the wait.
    """
    if not is_orderly:
        await _while_progressing(flush, pending)
        return
    try:
        await flush()
    except asyncio.CancelledError:
        await _while_progressing(flush, pending)
        raise


async def _while_progressing(flush: Callable[[], Awaitable[None]], pending: Callable[[], int]) -> None:
    while before := pending():
        with suppress(TimeoutError):
            async with asyncio.timeout(losses.ENDING_TIMEOUT_S):
                await flush()
                return
        if pending() >= before:
            return
