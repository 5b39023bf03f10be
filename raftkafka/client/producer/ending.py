"""How long a producer that is ending waits for its records."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from raftkafka.client import losses


async def flush_to_end(
    flush: Callable[[], Awaitable[None]], pending: Callable[[], int], *, is_orderly: bool, limit_s: float
) -> None:
    """Wait until no record is pending. A program that does not end in good order waits only while there is progress.

    A cancellation may be a signal that has arrived by chance, so the first one only shortens the wait. Records expire
    within `limit_s` by themselves, unless the exception of a signal handler has interrupted the sender.
    """
    if not is_orderly:
        await _while_progressing(flush, pending)
        return
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(limit_s):
                await flush()
    except asyncio.CancelledError:
        await _while_progressing(flush, pending)
        raise


async def _while_progressing(flush: Callable[[], Awaitable[None]], pending: Callable[[], int]) -> None:
    if not (left := pending()):
        return
    flushing = asyncio.ensure_future(flush())
    try:
        while not (await asyncio.wait([flushing], timeout=losses.ENDING_TIMEOUT_S))[0] and pending() < left:
            left = pending()
    finally:
        flushing.cancel()
