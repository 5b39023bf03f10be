"""Reports a node's readiness, status, liveness and shutdown to systemd.

Ready means that the listeners are open and Raft is running, not that there is a quorum; otherwise systemd
would kill the first of three nodes while it waits for the others. The status line and `/health/ready` show what the
node is waiting for. Watchdog pings come from the loop that serves clients, so a stuck loop causes a restart, unless
it waits for a disk. See docs/design/tooling.md.

Startup and shutdown extend their timeouts for up to an hour while the loop runs. An interrupted shutdown costs more
than a slow one.

Notifications never block. A stalled systemd journal delays the node once for 50 ms, after which log records are dropped
and counted. Both protocols are simple, so the node does not depend on libsystemd.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from typing import Final, Self

from raftkafka.adapters.system.service_manager import ServiceManager

STATUS_INTERVAL_S: Final = 2.0
EXTENSION_INTERVAL_S: Final = 5.0
EXTENSION_S: Final = 30.0
EXTENSION_MAX_S: Final = 3600.0
"""The limit on extending a slow start or stop, such as reading a large journal or syncing many logs."""


class Supervision:
    """Receives the lifecycle events of a node. Does nothing without a service manager.

    Its timers belong to the loop that runs inside the `with` block.
    """

    def __init__(self, manager: ServiceManager | None) -> None:
        self._manager = manager
        self._timers: list[_Every] = []
        self._said = ""
        self._telling = threading.Lock()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self._rest()

    def starting(self) -> None:
        self._tell(STATUS="starting")
        self._keep_extending()

    def ready(self, state: Callable[[], str]) -> None:
        """Report readiness. From now on, `state` is called every few seconds for the status line."""
        if self._manager is None:
            return
        self._rest()
        self._said = state()
        self._tell(READY="1", STATUS=self._said)
        self._every(STATUS_INTERVAL_S, lambda: self._tell_state(state()))
        self._keep_alive()

    def stopping(self) -> None:
        """Report that a clean shutdown has started. Watchdog pings continue."""
        self._rest()
        self._tell(STOPPING="1", STATUS="stopping: moving leaderships away, then fsyncing and closing the logs")
        self._keep_alive()
        self._keep_extending()

    def blocked_by_disk(self, reason: str) -> None:
        """Called by another thread. A restart cannot mend a disk, and would lengthen a pause of all disks by a recovery."""
        self._said = reason
        self._tell(WATCHDOG="1", STATUS=reason)

    def failed(self, reason: str) -> None:
        """Report why the node could not start or continue."""
        self._tell(STATUS=reason)

    def _keep_alive(self) -> None:
        if self._manager is not None and self._manager.watchdog_s is not None:
            self._tell(WATCHDOG="1")
            self._every(self._manager.watchdog_s / 2, lambda: self._tell(WATCHDOG="1"))

    def _keep_extending(self) -> None:
        """Keep extending systemd's timeout while the event loop is responsive."""
        if self._manager is None:
            return
        loop = asyncio.get_running_loop()
        last = loop.time() + EXTENSION_MAX_S

        def extend() -> None:
            if loop.time() < last:
                self._tell(EXTEND_TIMEOUT_USEC=str(int(EXTENSION_S * 1e6)))

        extend()
        self._every(EXTENSION_INTERVAL_S, extend)

    def _tell_state(self, state: str) -> None:
        if state != self._said:
            self._said = state
            self._tell(STATUS=state)
        else:
            self._tell()  # retry unsent variables

    def _tell(self, **variables: str) -> None:
        if self._manager is not None:
            with self._telling:
                self._manager.tell(**variables)

    def _every(self, interval_s: float, work: Callable[[], None]) -> None:
        self._timers.append(_Every(interval_s, work))

    def _rest(self) -> None:
        for timer in self._timers:
            timer.cancel()
        self._timers.clear()


class _Every:
    """Calls `work` periodically on the running loop."""

    def __init__(self, interval_s: float, work: Callable[[], None]) -> None:
        self._interval_s = interval_s
        self._work = work
        self._timer = asyncio.get_running_loop().call_later(interval_s, self._fire)

    def cancel(self) -> None:
        self._timer.cancel()

    def _fire(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(self._interval_s, self._fire)
        self._work()
