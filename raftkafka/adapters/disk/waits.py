"""Records which system calls of a disk's threads are under way. Layer 4."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from raftkafka.ports.disk import Action, Wait


class Waits:
    """Any thread may use it: each change of the table, and its copy, is one step under the GIL."""

    def __init__(self) -> None:
        self._under_way: dict[object, Wait] = {}

    @contextmanager
    def during(self, action: Action, path: str) -> Iterator[None]:
        """The block should wait for the device once. Several waits would add up, and a slow disk would seem to hang."""
        call = object()
        self._under_way[call] = Wait(action, path, call)
        try:
            yield
        finally:
            del self._under_way[call]

    def current(self) -> list[Wait]:
        return list(self._under_way.copy().values())
