"""Calls back for as long as a socket is readable or writable.

The loop's `add_reader` does not: after a reset, uvloop calls the reader once and silently stops watching, although bytes
may precede the reset. Invariant: a socket that has failed counts as both readable and writable.
"""

from __future__ import annotations

import asyncio
import select
from collections.abc import Callable
from typing import Final, Protocol

Callback = Callable[[], None] | None

EVENTS_MAX: Final = 512
"""The sockets that one loop iteration serves. The kernel reports the others first in the next one."""
_UNWATCHED: Final = (None, None)


class Poller(Protocol):
    """Watches the sockets of one server. A callback may find that its socket is not ready after all."""

    def watch(self, descriptor: int, reader: Callback, writer: Callback) -> None:
        """Replace both callbacks. They must be None before the descriptor closes."""

    def close(self) -> None: ...


def new_poller() -> Poller:
    return EpollPoller() if hasattr(select, "epoll") else LoopPoller()


class EpollPoller:
    """An epoll instance that the loop watches, so one callback of the loop serves all ready sockets."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._watched: dict[int, tuple[Callback, Callback]] = {}
        self._epoll = select.epoll()
        self._loop.add_reader(self._epoll.fileno(), self._serve)

    def watch(self, descriptor: int, reader: Callback, writer: Callback) -> None:
        if events := (select.EPOLLIN if reader else 0) | (select.EPOLLOUT if writer else 0):
            (self._epoll.modify if descriptor in self._watched else self._epoll.register)(descriptor, events)
            self._watched[descriptor] = reader, writer
        elif self._watched.pop(descriptor, None):
            self._epoll.unregister(descriptor)

    def _serve(self) -> None:
        watched, only_readable, only_writable = self._watched, select.EPOLLIN, select.EPOLLOUT
        for descriptor, events in self._epoll.poll(0, EVENTS_MAX):
            if events != only_writable and (reader := watched.get(descriptor, _UNWATCHED)[0]):
                reader()
            if events != only_readable and (writer := watched.get(descriptor, _UNWATCHED)[1]):
                writer()

    def close(self) -> None:
        self._loop.remove_reader(self._epoll.fileno())
        self._epoll.close()


class LoopPoller:
    """The poller for systems without epoll. It registers a socket with the loop again after each event."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._watched: dict[int, tuple[Callback, Callback]] = {}

    def watch(self, descriptor: int, reader: Callback, writer: Callback) -> None:
        loop = self._loop
        if self._watched.pop(descriptor, None):
            loop.remove_reader(descriptor)
            loop.remove_writer(descriptor)
        if reader or writer:
            self._watched[descriptor] = reader, writer
        if reader:
            loop.add_reader(descriptor, self._serve, descriptor, reader)
        if writer:
            loop.add_writer(descriptor, self._serve, descriptor, writer)

    def _serve(self, descriptor: int, callback: Callable[[], None]) -> None:
        self._loop.call_soon(self._renew, descriptor)
        callback()

    def _renew(self, descriptor: int) -> None:
        if not isinstance(self._loop, asyncio.BaseEventLoop):  # asyncio's loop would drop the events that it has found
            self.watch(descriptor, *self._watched.get(descriptor, _UNWATCHED))

    def close(self) -> None:
        """It has no descriptor of its own."""
