"""Waits for a producer that runs in the event loop of another thread."""

from __future__ import annotations

import asyncio
import threading
from asyncio.tasks import sleep
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, Final

_POLL_S: Final = 0.002


async def wait_in_other_loop(
    loop: asyncio.AbstractEventLoop, work: Callable[[], Coroutine[Any, Any, None]], *, is_needed: Callable[[], bool]
) -> None:
    """Wait until `work` has completed in `loop`, or is not needed any more.

    The other thread may stop or close its loop at any time, and the work then never completes. So this polls.
    """
    is_complete = threading.Event()

    async def complete() -> None:
        await work()
        is_complete.set()

    if is_needed():
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(lambda: loop.create_task(complete()))
    while is_needed() and not is_complete.is_set():
        await sleep(_POLL_S)
