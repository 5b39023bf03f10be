"""Refuses calls that do not come from the event loop of a client.

A client has no locks, and another thread cannot wake its loop. Such a call would seem to succeed, and do nothing.
"""

from __future__ import annotations

import asyncio
import os
from threading import get_ident
from weakref import WeakSet

from raftkafka.client.types import WrongThreadError


class LoopThread:
    """The thread that runs the current event loop. A hot path calls `check` only if `ident` is not its own."""

    __slots__ = ("__weakref__", "_is_inherited", "_loop", "ident")

    def __init__(self) -> None:
        self.ident: int | None = get_ident()
        self._loop = asyncio.get_running_loop()
        self._is_inherited = False
        _all.add(self)

    def check(self) -> None:
        """Raises WrongThreadError."""
        try:
            running = asyncio.get_running_loop()
        except RuntimeError:
            running = None
        if self._is_inherited:
            raise WrongThreadError("this client was started before a fork: start another one in this process")
        if running is self._loop:
            self.ident = get_ident()  # a program may move its loop to another thread
        elif running is not None or self._loop.is_closed():
            raise WrongThreadError("this client was started in another event loop: start one in each loop")
        elif self._loop.is_running():
            raise WrongThreadError(
                "this client must be called in the thread of its event loop: "
                "use loop.call_soon_threadsafe, or send with a BlockingProducer"
            )

    def disown(self) -> None:
        self.ident, self._is_inherited = None, True


_all: WeakSet[LoopThread] = WeakSet()


def _disown_all() -> None:
    for each in list(_all):
        each.disown()


os.register_at_fork(after_in_child=_disown_all)
