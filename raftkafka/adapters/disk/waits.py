"""Records which system calls of a disk's threads are under way."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import Executor, Future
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


class Watched(Executor):
    """Runs calls in `pool`. Each is a wait from the moment at which it gets a thread."""

    def __init__(self, pool: Executor, waits: Waits, action: Action, path: str) -> None:
        self._pool = pool
        self._waits = waits
        self._action: Action = action
        self._path = path

    def submit[**P, T](self, call: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        def run() -> T:
            with self._waits.during(self._action, self._path):
                return call(*args, **kwargs)

        return self._pool.submit(run)
