"""Running a command's coroutine, on uvloop as the broker does."""

from __future__ import annotations

import asyncio
import logging
import os
import select
import signal
import socket
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from typing import Any, Final

import uvloop

from raftkafka.adapters.system.log_format import stderr_handler
from raftkafka.client.connection import names
from raftkafka.client.connection.address import Address, parse_bootstrap
from raftkafka.operations.terminal.output import say

STDOUT: Final = 1

_SLOW_S: Final = 2.0
_PROBE_S: Final = 0.5
_READER_LOOK_S: Final = 0.25


def run[Result](
    main: Coroutine[Any, Any, Result], *, log_format: str = "rk: %(message)s", until_reader_leaves: bool = False
) -> Result:
    """Run the coroutine and return its result. Client warnings go to stderr.

    Ctrl-C and SIGTERM cancel it and raise `KeyboardInterrupt`. With `until_reader_leaves`, a closed stdout (`| head
    -1`) cancels it and raises `BrokenPipeError`, even if there is nothing to write.
    """
    logging.basicConfig(handlers=[stderr_handler(log_format)], level=logging.WARNING)
    before = signal.getsignal(signal.SIGTERM)
    try:
        with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
            return runner.run(_until_asked_to_end(main, until_reader_leaves=until_reader_leaves))
    finally:
        # The loop has reset the handler to the default.
        signal.signal(signal.SIGTERM, before)


async def _until_asked_to_end[Result](main: Coroutine[Any, Any, Result], *, until_reader_leaves: bool) -> Result:
    """Treat SIGTERM like Ctrl-C: shut down cleanly, so that a consumer commits and leaves its group."""
    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    assert task is not None
    reason: BaseException | None = None
    timer: asyncio.TimerHandle | None = None

    def end(why: BaseException) -> None:
        nonlocal reason
        reason = reason or why
        task.cancel()

    def look_for_reader() -> None:
        nonlocal timer
        if reader_has_left():
            end(BrokenPipeError())
        else:
            timer = loop.call_later(_READER_LOOK_S, look_for_reader)

    loop.add_signal_handler(signal.SIGTERM, end, KeyboardInterrupt())
    if until_reader_leaves:
        look_for_reader()
    try:
        return await main
    except asyncio.CancelledError:
        if reason is not None:
            raise reason from None
        raise
    finally:
        loop.remove_signal_handler(signal.SIGTERM)
        if timer is not None:
            timer.cancel()


def reader_has_left() -> bool:
    """Whether stdout is a pipe or socket whose reader has closed it."""
    if not hasattr(select, "poll"):
        return False  # some builds for macOS; the next write detects the closed pipe
    poll = select.poll()
    poll.register(STDOUT, 0)
    return any(events & (select.POLLERR | select.POLLHUP) for _, events in poll.poll(0))


@contextmanager
def told_when_slow(bootstrap: str, timeout_ms: int) -> Iterator[None]:
    """If the block is slow, print which servers it waits for and why they do not respond. Use in a coroutine."""
    left_s = timeout_ms / 1000 - _SLOW_S
    task = asyncio.get_running_loop().create_task(_explain(bootstrap, left_s)) if left_s > 0 else None
    try:
        yield
    finally:
        if task is not None:
            task.cancel()


async def _explain(bootstrap: str, left_s: float) -> None:
    await asyncio.sleep(_SLOW_S - _PROBE_S)
    reasons = await asyncio.gather(*map(_why_silent, parse_bootstrap(bootstrap)))
    why = "; ".join(dict.fromkeys(filter(None, reasons)))
    say(
        f"no answer from {bootstrap} yet{f' ({why})' if why else ''}; waiting for another {left_s:.0f} s "
        "(Ctrl-C ends, --timeout-ms sets it)"
    )


async def _why_silent(server: Address) -> str:
    """Why the server cannot be reached; empty if it accepts connections."""
    try:
        async with asyncio.timeout(_PROBE_S):
            transport, _ = await names.connect(asyncio.Protocol, server.host, server.port)
    except socket.gaierror:
        return f"the host name {server.host} cannot be resolved"
    except TimeoutError:
        return f"{server} does not answer"
    except OSError as error:
        return f"{server}: {os.strerror(error.errno) if error.errno else error}"
    transport.abort()
    return ""
