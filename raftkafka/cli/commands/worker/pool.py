"""The processes in which `rk worker` runs jobs, while it keeps their locks itself.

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
    """It has a process group of its own, so that Ctrl-C reaches only the worker.

    The group's leader is a shell that kills the group when the worker dies. A job that keeps the GIL would stop a thread.
    """

    def __init__(self, function: str, directory: str) -> None:
        self.first_peak_bytes: int | None = None
        """After its first job, which may load what all of them need."""
        self._leader = subprocess.Popen(
            ["/bin/sh", "-c", "read _; kill -KILL 0"], stdin=subprocess.PIPE, process_group=0
        )
        self._link, theirs = socket.socketpair()
        try:
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-m", _PROGRAM, function, str(theirs.fileno())],
                cwd=directory,
                stdin=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
                process_group=self._leader.pid,
            )
        except OSError:
            self._kill_group()
            raise
        finally:
            theirs.close()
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
        """Returns the exit code. What is left of its group after this time is killed."""
        self._link.close()
        try:
            if patience_s:
                with suppress(subprocess.TimeoutExpired):
                    await asyncio.to_thread(self._process.wait, patience_s)
        finally:
            self._kill_group()
        return await asyncio.to_thread(self._process.wait)

    def _kill_group(self) -> None:
        """The group's id cannot be reused before its leader is reaped."""
        self._link.close()
        if self._leader.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(self._leader.pid, signal.SIGKILL)
            self._leader.communicate()


class Pool:
    """A process starts whenever all others are busy, so the caller limits the number of jobs.

    `function` is the argument of `rk worker`. A process is replaced after a job that leaves its peak of memory more than
    `growth_max_bytes` above that of its first one.
    """

    def __init__(self, function: str, growth_max_bytes: int) -> None:
        self._function = function
        self._directory = os.getcwd()  # the module or a job may change it
        self._growth_max_bytes = growth_max_bytes
        self._idle: list[_Child] = []

    async def run(self, record: ShareRecord, timeout_s: float | None = None) -> None:
        """Raises what the job has raised, TimeoutError or ChildProcessError. The start of a process is not timed."""
        while self._idle and self._idle[-1].has_ended:
            await self._idle.pop().end(0)
        is_new = not self._idle
        child = _Child(self._function, self._directory) if is_new else self._idle.pop()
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
