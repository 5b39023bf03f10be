"""Writes several objects at once, while the caller reads the content of the next one from its disk."""

from __future__ import annotations

import asyncio
from typing import Self

from raftkafka.broker.jobs import runner
from raftkafka.ports.object_store import Content
from raftkafka.services.object_store.objects import Objects


class Puts:
    """A group of writes to the store, for use with `async with`.

    The block ends normally only once all objects are written. After any failure, the remaining writes are cancelled.
    Waiting behind other writes or behind the rate limit is no stall of the caller's job.
    """

    def __init__(self, objects: Objects, slots: asyncio.Semaphore) -> None:
        """Each running write takes one of `slots`. Groups that share them have a common limit of memory."""
        self._objects = objects
        self._slots = slots
        self._running: list[asyncio.Future[None]] = []

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, failure: object, *_: object) -> None:
        try:
            if failure is None:
                with self._objects.uploaded.counting_as_progress():
                    await asyncio.gather(*self._running)
        finally:
            for put in self._running:
                put.cancel()
            await asyncio.gather(*self._running, return_exceptions=True)

    async def begin(self, name: str, content: Content) -> None:
        """Wait for a slot, and start a write. Raises the StoreError of an earlier write that has failed."""
        for finished in [each for each in self._running if each.done()]:
            self._running.remove(finished)
            finished.result()
        with self._objects.uploaded.counting_as_progress():
            await self._slots.acquire()
        runner.progressed()
        put = asyncio.ensure_future(self._objects.put(name, content))
        self._running.append(put)
        put.add_done_callback(lambda _: self._slots.release())
