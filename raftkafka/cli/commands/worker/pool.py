"""The processes in which `rk worker` runs jobs, while it keeps their locks itself. Layer 5.

Invariant: when `run` raises a timeout or is cancelled, the job's process and the children of that process are killed.
"""

from __future__ import annotations

import asyncio
import os
import signal
import socket
import subprocess
import sys
from contextlib import suppress
from typing import Final

from raftkafka.cli.commands.worker.outcomes import LENGTH, Outcome, framed, outcome_in
from raftkafka.client.types import ShareRecord
from raftkafka.tasks.running import time_limit

EXIT_WITHIN_S: Final = 5.0
"""How long an idle process has for its exit handlers."""
_PROGRAM: Final = "raftkafka.cli.commands.worker.child"


class _Child:
    """It has a session of its own, so that Ctrl-C reaches only the worker."""

    def __init__(self, function: str) -> None:
        self.first_peak_bytes: int | None = None
        """After its first job, which may load what all of them need."""
        self._link, theirs = socket.socketpair()
        with theirs:
            command = [sys.executable, "-P", "-m", _PROGRAM, function, str(theirs.fileno()), str(os.getpid())]
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()], start_new_session=True
            )
        self._link.setblocking(False)

    @property
    def has_ended(self) -> bool:
        return self._process.poll() is not None

    async def ask(self, record: ShareRecord | None) -> Outcome:
        """Without a record, it waits until the process is ready. Raises ChildProcessError if that ends instead."""
        try:
            if record is not None:
                await asyncio.get_running_loop().sock_sendall(self._link, framed(record))
            (length,) = LENGTH.unpack(await self._received(LENGTH.size))
            return outcome_in(await self._received(length))
        except ConnectionError:
            code = await self.end(EXIT_WITHIN_S)
            how = f"with exit code {code}" if code >= 0 else f"by signal {-code} ({signal.strsignal(-code)})"
            raise ChildProcessError(f"the job's process has ended {how}") from None

    async def _received(self, size: int) -> bytes:
        received = bytearray()
        while len(received) < size:
            if not (part := await asyncio.get_running_loop().sock_recv(self._link, size - len(received))):
                raise ConnectionResetError
            received += part
        return bytes(received)

    async def end(self, patience_s: float) -> int:
        """Returns the exit code. A process that does not end by itself in time is killed."""
        self._link.close()
        try:
            if patience_s:
                with suppress(subprocess.TimeoutExpired):
                    await asyncio.to_thread(self._process.wait, patience_s)
        finally:
            if self._process.returncode is None:
                with suppress(ProcessLookupError):
                    os.killpg(self._process.pid, signal.SIGKILL)
        return await asyncio.to_thread(self._process.wait)


class Pool:
    """A process starts whenever all others are busy, so the caller limits the number of jobs.

    `function` is the argument of `rk worker`. A process is replaced after a job that leaves its peak of memory more than
    `growth_max_bytes` above that of its first one.
    """

    def __init__(self, function: str, growth_max_bytes: int) -> None:
        self._function = function
        self._growth_max_bytes = growth_max_bytes
        self._idle: list[_Child] = []

    async def run(self, record: ShareRecord, timeout_s: float | None = None) -> None:
        """Raises what the job has raised, TimeoutError or ChildProcessError. The start of a process is not timed."""
        while self._idle and self._idle[-1].has_ended:
            await self._idle.pop().end(0)
        is_new = not self._idle
        child = _Child(self._function) if is_new else self._idle.pop()
        try:
            if is_new:
                await child.ask(None)
            async with time_limit(timeout_s):
                raised, peak_bytes = await child.ask(record)
        except BaseException:
            await child.end(0)
            raise
        child.first_peak_bytes = child.first_peak_bytes or peak_bytes
        if peak_bytes - child.first_peak_bytes > self._growth_max_bytes:
            await child.end(EXIT_WITHIN_S)
        else:
            self._idle.append(child)
        if raised is not None:
            raise raised.stand_in()

    async def close(self) -> None:
        idle, self._idle = self._idle, []
        await asyncio.gather(*[each.end(EXIT_WITHIN_S) for each in idle])
