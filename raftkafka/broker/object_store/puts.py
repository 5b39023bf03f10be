"""Puts that run beside the reads which feed them. Layer 3."""

from __future__ import annotations

import asyncio
from typing import Self

from raftkafka.broker.object_store.objects import Objects
from raftkafka.ports.object_store import Content


class Puts:
    """The block ends once all objects are written. `places` limits the requests of several blocks, and so their memory."""

    def __init__(self, objects: Objects, places: asyncio.Semaphore) -> None:
        self._objects = objects
        self._places = places
        self._running: list[asyncio.Future[None]] = []

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, failure: object, *_: object) -> None:
        try:
            if failure is None:
                with self._objects.uploaded.counting_as_progress():
                    await asyncio.gather(*self._running)
        finally:
            for each in self._running:
                each.cancel()
            await asyncio.gather(*self._running, return_exceptions=True)

    async def begin(self, name: str, content: Content) -> None:
        """Return once the request has begun. Raises the failure of an earlier one."""
        for done in [each for each in self._running if each.done()]:
            self._running.remove(done)
            done.result()
        with self._objects.uploaded.counting_as_progress():
            await self._places.acquire()
        self._running.append(put := asyncio.ensure_future(self._objects.put(name, content)))
        put.add_done_callback(lambda _: self._places.release())
