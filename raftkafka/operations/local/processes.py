"""Nodes as child processes of a command: start, wait until ready, kill, stop.

Processes are signalled by their pid only. No node outlives the command, even if the command is killed (see
`cli.commands.broker.parent_death`).
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from http import HTTPStatus
from pathlib import Path
from types import TracebackType
from typing import Final, Self

from raftkafka.model.errors import StartupError
from raftkafka.operations.local.layout import HOST, NodePlace

RK: Final = (sys.executable, "-m", "raftkafka.cli.main")
STOP_TIMEOUT_S: Final = 15.0
_POLL_S: Final = 0.05


class Children:
    """The nodes that this command has started; leaving the `with` block stops them."""

    def __init__(self) -> None:
        self._running: dict[int, tuple[NodePlace, subprocess.Popen[bytes]]] = {}
        self._started: dict[int, NodePlace] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.stop_all()

    def start(self, place: NodePlace) -> None:
        """Start `rk broker` with the node's settings; its output goes to the node's log file."""
        self._running[place.node_id] = (place, launch(place.properties, place.log))
        self._started[place.node_id] = place

    @property
    def places(self) -> list[NodePlace]:
        """Every node that was ever started."""
        return list(self._started.values())

    def pid(self, place: NodePlace) -> int:
        return self._running[place.node_id][1].pid

    def kill(self, place: NodePlace) -> None:
        """Simulate a crash with SIGKILL, and wait until the process has exited."""
        _, process = self._running.pop(place.node_id)
        process.kill()
        process.wait()

    def stop(self, place: NodePlace) -> None:
        """Stop one node as `stop_all` does."""
        _, process = self._running.pop(place.node_id)
        stop([process])

    def dead(self) -> NodePlace | None:
        """A node that has exited unexpectedly, if any."""
        return next(iter(self.all_dead()), None)

    def all_dead(self) -> list[NodePlace]:
        """All nodes that have exited unexpectedly."""
        return [place for place, process in self._running.values() if process.poll() is not None]

    def take_dead(self) -> list[tuple[NodePlace, int]]:
        """The nodes that exited unexpectedly, with their exit codes (negative for a signal). Each is returned once."""
        gone = self.all_dead()
        return [(place, self._running.pop(place.node_id)[1].returncode) for place in gone]

    def wait_ready(
        self,
        places: Iterable[NodePlace],
        *,
        timeout_s: float,
        tell: Callable[[str], None] | None = None,
        revive: Callable[[], None] | None = None,
    ) -> None:
        """Wait until every node is ready. With `tell` there is no deadline: it gets the reason for the wait every
        `timeout_s`.

        `revive` is called repeatedly to restart nodes that a signal has killed; without it, such a node is an error. A
        node that exits by itself is always an error: its settings are wrong, and a restart would fail too.

        Raises:
            StartupError: a node exited (the message has its last log line), or timed out without `tell`.
        """
        deadline = time.monotonic() + timeout_s
        for place in places:
            reason = ""
            while (reason := readiness(place)) != "ready":
                for dead in self.all_dead():
                    code = self._running[dead.node_id][1].returncode
                    if code >= 0 or revive is None:
                        how = how_it_ended(dead, code) if code < 0 else f"ended: {last_words(dead)}"
                        raise StartupError(f"node {dead.node_id} {how}")
                if revive is not None:
                    revive()
                if time.monotonic() > deadline:
                    why = f"node {place.node_id} was not ready within {timeout_s:g} s ({reason}); see {place.log}"
                    if tell is None:
                        raise StartupError(why)
                    tell(f"{why}; waiting on, Ctrl-C stops")
                    deadline = time.monotonic() + timeout_s
                time.sleep(_POLL_S)

    def stop_all(self) -> None:
        processes = [process for _, process in self._running.values()]
        self._running.clear()
        stop(processes)


def launch(
    properties: Path, log: Path, *, program: Sequence[str] = RK, with_parent: bool = True, cwd: Path | None = None
) -> subprocess.Popen[bytes]:
    """Start a node, which appends its output to `log`. `with_parent` ends it with the thread that calls this."""
    command = [*program, "broker", str(properties), *(("--with-parent", str(os.getpid())) if with_parent else ())]
    with open(log, "ab") as output:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, cwd=cwd)


def stop(processes: Sequence[subprocess.Popen[bytes]], timeout_s: float = STOP_TIMEOUT_S) -> None:
    """Send SIGTERM, then SIGKILL to those still running after the timeout."""
    for process in processes:
        process.send_signal(signal.SIGTERM)
    deadline = time.monotonic() + timeout_s
    for process in processes:
        try:
            process.wait(max(0.0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def readiness(place: NodePlace) -> str:
    """Return "ready" if the node serves clients, or the reason why it does not."""
    return readiness_at(HOST, place.ports.http)


def readiness_at(host: str, http_port: int) -> str:
    """Like `readiness`, for a node at any address. HTTP proxies are not used."""
    from raftkafka.client.http_request import HttpLimits, HttpRequest, origin, send_blocking

    limits = HttpLimits(total_s=6.0, wait_s=2.0, response_bytes=64 << 10)
    try:
        response = send_blocking(HttpRequest(url=origin("http", host, http_port) + "/health/serving"), limits)
    except OSError as error:
        return str(error)
    if response.status == HTTPStatus.OK:
        return "ready"
    return response.body[:1000].decode("utf-8", "replace").strip()


def last_words(place: NodePlace) -> str:
    """The last line of the node's log."""
    lines = place.log.read_text(encoding="utf-8", errors="replace").strip().splitlines()
    return lines[-1] if lines else f"its log is empty; see {place.log}"


def how_it_ended(place: NodePlace, code: int) -> str:
    """Describe an exit. `code` is negative for a signal, as in `subprocess`."""
    if code < 0:
        try:
            name = signal.Signals(-code).name
        except ValueError:
            name = f"signal {-code}"
        return f"was killed by {name}"
    return f"exited with code {code}: {last_words(place)}"
