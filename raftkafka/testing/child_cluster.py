"""A `BlockingCluster` in a child process, for programs that gevent has patched.

`child_main` is the other end. Each call gets its own pair of sockets, so one that waits delays no other. The sockets
have no address, so no other process can call. Invariant: a call fails if the child has exited.
"""

from __future__ import annotations

import os
import socket
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple

from raftkafka.testing.child_values import receive, send
from raftkafka.testing.cluster import PATIENCE_S
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.faults.plan import Fault
from raftkafka.testing.forks import ForkGuard
from raftkafka.testing.story import Story

_PROGRAM: Final = (sys.executable, "-m", "raftkafka.testing.child_main")


class _Remains(NamedTuple):
    """What a test can still read after the end."""

    story: Story
    logs: Mapping[int, str]
    faults: list[dict[str, object]]


class ChildCluster:
    """The parent's end. The constructor starts the child, and `start` starts the nodes in it."""

    def __init__(self, forks: ForkGuard) -> None:
        self._forks = forks
        self._remains: _Remains | None = None
        self.bootstrap = ""
        self.schema_registry_url: str | None = None
        self.failure: Exception | None = None
        self._control, theirs = socket.socketpair()
        with theirs:
            # In its own session the child misses Ctrl-C, so it is still there for the test's teardown.
            self._process = subprocess.Popen(  # noqa: S603
                [*_PROGRAM, str(theirs.fileno()), str(os.getpid())],
                stdin=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        forks.claim()

    def start(self, options: Mapping[str, object]) -> None:
        self.bootstrap, self.schema_registry_url = self._ask("start", **options)

    def end(self) -> None:
        """End the nodes and the child, and set `failure` if either has exited unexpectedly."""
        if self._control.fileno() < 0:
            return
        try:
            if self.bootstrap:
                story, logs, faults, self.failure = self._ask("end")
                self._remains = _Remains(Story.of_plain(*story), logs, faults)
        except ClusterError as error:
            self.failure = error
        finally:
            self._reap()

    def _reap(self) -> None:
        with self._control, suppress(OSError):
            self._control.shutdown(socket.SHUT_RDWR)  # a forked process may hold a copy
        try:
            self._process.wait(PATIENCE_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()

    def call(self, method: str, /, *args: object, **kwargs: object) -> Any:
        """Call a method of the child's `BlockingCluster`."""
        __tracebackhide__ = True
        result, fault_number = self._ask("call", method, *args, **kwargs)
        return result if fault_number is None else _ChildFault(self, fault_number)

    def story(self, since: float) -> str:
        return str(self.call("story", since)) if self._remains is None else self._remains.story.text(since)

    def logs(self) -> Mapping[int, str]:
        return dict(self.call("logs")) if self._remains is None else self._remains.logs

    def fault(self, number: int) -> Mapping[str, object]:
        """The attributes of a fault as they are now."""
        return dict(self._ask("fault", number)) if self._remains is None else self._remains.faults[number]

    def cancel(self, number: int) -> None:
        if self._remains is None:
            self._ask("cancel", number)
        else:
            self._remains.faults[number]["cancelled"] = True

    def _ask(self, operation: str, /, *args: object, **kwargs: object) -> Any:
        __tracebackhide__ = True
        self._forks.check()
        if self._control.fileno() < 0:
            raise ClusterError("the cluster does not run; use it in `with`")
        ours, theirs = socket.socketpair()
        with ours, theirs:
            ours.settimeout(None)  # the program may have set a default
            try:
                socket.send_fds(self._control, [b"."], [theirs.fileno()])
                theirs.close()
                send(ours, (operation, args, kwargs))
                result, error = receive(ours)
            except ConnectionError:
                raise ClusterError(f"the cluster's process {self._process.pid} has ended") from None
        if error is not None:
            raise error
        return result


class _ChildFault(Fault):
    """Reads its state from the child."""

    def __init__(self, child: ChildCluster, number: int) -> None:
        self._child = child
        self._number = number

    def __getattr__(self, name: str) -> object:
        if name not in ("hits", "cancelled"):
            raise AttributeError(name)
        return self._child.fault(self._number)[name]

    def cancel(self) -> None:
        self._child.cancel(self._number)
