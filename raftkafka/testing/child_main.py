"""The process behind a `ChildCluster`: runs a `BlockingCluster` and answers its parent's calls.

Invariant: the nodes end and their files are removed when the parent exits, even if it is killed.
"""

from __future__ import annotations

import os
import socket
import sys
from contextlib import ExitStack, suppress
from threading import Lock, Thread
from typing import Any, Final

from raftkafka.testing.blocking import BlockingCluster
from raftkafka.testing.child_values import receive, send
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.faults.plan import Fault
from raftkafka.testing.gevent_patches import is_patched

_POLL_S: Final = 0.2


class _Operations:
    """What the parent can ask for. Each operation runs in its own thread."""

    _cluster: BlockingCluster

    def __init__(self) -> None:
        self._running = ExitStack()
        self._faults: list[Fault] = []
        self._lock = Lock()

    def start(self, **options: Any) -> tuple[str, str | None]:
        if is_patched():
            raise ClusterError("gevent patches every new Python process here; call patch_all() in conftest.py instead")
        with self._lock:
            self._cluster = cluster = self._running.enter_context(BlockingCluster(**options))
        return cluster.bootstrap, cluster.schema_registry_url if options["schema_registry"] else None

    def call(self, method: str, /, *args: object, **kwargs: object) -> tuple[object, int | None]:
        """Returns the result, or the number of the fault that is the result."""
        result = getattr(self._cluster, method)(*args, **kwargs)
        if not isinstance(result, Fault):
            return result, None
        with self._lock:
            self._faults.append(result)
            return None, len(self._faults) - 1

    def fault(self, number: int) -> dict[str, object]:
        return vars(self._faults[number])

    def cancel(self, number: int) -> None:
        self._faults[number].cancel()

    def end(self) -> tuple[object, ...]:
        failure = self.close()
        story = self._cluster._cluster._of_nodes.story()
        return story.plain(), self._cluster.logs(), [vars(each) for each in self._faults], failure

    def close(self) -> Exception | None:
        try:
            with self._lock:
                self._running.close()
        except Exception as error:  # noqa: BLE001 - raised again in the parent
            return error
        return None


def _answer(operations: _Operations, descriptor: int) -> None:
    # The parent may have given up the call, for example after a `gevent.Timeout`.
    with socket.socket(fileno=descriptor) as channel, suppress(ConnectionError):
        channel.setblocking(True)
        outcome: tuple[object, Exception | None]
        try:
            name, args, kwargs = receive(channel)
            outcome = getattr(operations, name)(*args, **kwargs), None
        except Exception as error:  # noqa: BLE001 - raised again in the parent
            outcome = None, error
        send(channel, outcome)


def main(descriptor: int, parent: int) -> None:
    operations = _Operations()
    with socket.socket(fileno=descriptor) as control:
        control.settimeout(_POLL_S)
        # A process that the parent has forked can keep the socket open after the parent's death.
        while os.getppid() == parent:
            try:
                _, channels, _, _ = socket.recv_fds(control, 1, 1)
            except TimeoutError:
                continue
            if not channels:
                break
            Thread(target=_answer, args=(operations, channels[0]), daemon=True).start()
    operations.close()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
