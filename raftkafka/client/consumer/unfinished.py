"""The records that the application has got from one read, until it has finished them. Layer 3."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Final

from raftkafka.client.consumer.fetch_state import PartitionFetch


class Unfinished:
    """Each partition of the read has its previous position in `unfinished`."""

    def __init__(self) -> None:
        self._states: list[PartitionFetch] = []

    def add(self, state: PartitionFetch) -> None:
        """Call before taking records, because a signal's exception may come at any point."""
        if state.unfinished < 0:
            self._states.append(state)
            state.unfinished = state.buffered.position

    def rewind(self) -> None:
        for state in self._states:
            state.rewind()
        self._states.clear()

    def finish(self) -> None:
        for state in self._states:
            state.unfinished = -1
        self._states.clear()


class OpenBatch(Unfinished):
    """The records of one `async with consumer.batch()`."""

    def __init__(self) -> None:
        super().__init__()
        self.earlier_exception = sys.exception()
        """What the program was handling before it got the records."""

    @contextmanager
    def block(self) -> Iterator[None]:
        token = _BLOCKS.set((*_BLOCKS.get(), self))
        try:
            yield
        finally:
            with suppress(ValueError):  # another task leaves the block
                _BLOCKS.reset(token)

    def of_caller(self) -> Collection[PartitionFetch]:
        """A commit includes the records only if it comes from the block, or from a task or thread that the block starts."""
        return set(self._states) if self in _BLOCKS.get() else ()


_BLOCKS: Final[ContextVar[tuple[OpenBatch, ...]]] = ContextVar("raftkafka.client.batches", default=())
