"""Keeps a forked child from harming its parent's cluster.

A child inherits the nodes' sockets and lock files but not the thread that serves them. While it holds them, a killed node seems
to stay connected and cannot restart. So the child gives them up at once. Its own clients connect as those of any process do.
"""

from __future__ import annotations

import os
import socket
import stat
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import uvloop

from raftkafka.adapters.system.forks import forget_in_child
from raftkafka.operations.local.layout import HOST
from raftkafka.storage.directory.log_directory import LOCK_FILE
from raftkafka.testing.errors import ClusterError

_LOCKS: Final = (f"*/{LOCK_FILE}", "*/__cluster_metadata/lock")


class ForkSafeLoop(uvloop.Loop):
    """Binds servers without a name lookup. A lookup starts libuv's threads, and a forked child crashes joining them at exit."""

    async def create_server(self, protocol_factory: Any, host: Any = None, port: Any = None, **options: Any) -> Any:
        if host != HOST:
            return await super().create_server(protocol_factory, host, port, **options)
        return await super().create_server(protocol_factory, sock=socket.create_server((host, port)), **options)


class ForkGuard:
    def __init__(self) -> None:
        self._owner: int | None = None
        self._addresses: set[tuple[str, int]] = set()
        self._directory: Path | None = None

    def claim(self) -> None:
        """From now on, `check` fails in any other process."""
        self._owner = os.getpid()

    def protect(self, ports: Iterable[int], directory: Path) -> None:
        self.claim()
        self._addresses = {(HOST, port) for port in ports}
        self._directory = directory
        forget_in_child(self)

    def release(self) -> None:
        self._directory = None

    @property
    def in_child(self) -> bool:
        return self._owner not in (None, os.getpid())

    def check(self) -> None:
        if self.in_child:
            raise ClusterError(
                f"this cluster belongs to process {self._owner}; a forked child can only connect to its bootstrap address"
            )

    def forget(self) -> None:
        if self._directory is None:
            return
        locks = [each.stat() for pattern in _LOCKS for each in self._directory.glob(pattern)]
        self.release()
        with socket.socket() as unused:
            for descriptor in map(int, os.listdir("/dev/fd")):
                with suppress(OSError):  # the descriptor of the listing is closed already
                    if self._is_ours(descriptor, locks):
                        # Replaced and not closed: the object that owns the number may close it later.
                        os.dup2(unused.fileno(), descriptor, inheritable=False)

    def _is_ours(self, descriptor: int, locks: list[os.stat_result]) -> bool:
        status = os.fstat(descriptor)
        if not stat.S_ISSOCK(status.st_mode):
            return any(os.path.samestat(status, each) for each in locks)
        # The nodes' sockets do not block. With a default timeout, the constructor below would change one that does.
        if os.get_blocking(descriptor):
            return False
        with socket.socket(fileno=os.dup(descriptor)) as copy:
            return copy.getsockname() in self._addresses
