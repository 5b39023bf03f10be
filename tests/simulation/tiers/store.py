"""An object store in memory, with every failure that `ports.object_store` allows."""

from __future__ import annotations

import asyncio
import zlib
from collections.abc import AsyncIterator, Callable, Sequence
from contextvars import Context
from dataclasses import dataclass
from random import Random
from typing import TYPE_CHECKING, Final

from raftkafka.ports.object_store import BadObjectError, Content, StoreError, Versioned

if TYPE_CHECKING:
    from tests.simulation.world import World

LATE_S: Final = 3.0
"""A write that has failed takes effect within this time, or never."""


@dataclass(kw_only=True)
class Weather:
    """How requests fare. `errors`, `lost_responses` and `late_writes` are probabilities."""

    latency_s: float = 0.01
    errors: float = 0.0
    lost_responses: float = 0.0
    late_writes: float = 0.0


class Bucket:
    """The objects. Readers miss those in `hidden`, and get a wrong byte of those in `damaged`."""

    def __init__(self, world: World, random: Random) -> None:
        self.world = world
        self.random = random
        self.objects: dict[str, bytes] = {}
        self.weather = Weather()
        self.cut_off: list[str] = []
        """The hosts that cannot reach the store."""
        self.hidden: set[str] = set()
        self.damaged: set[str] = set()
        self.spoiled_reads = 0
        """How often a reader has met an object of either set."""
        self.page_names = random.choice([7, 40, 1_000])
        self.late_until = 0.0
        self.on_write: Callable[[str, str, bytes], None] = lambda host, name, content: None
        self.on_delete: Callable[[str], None] = lambda name: None
        """Both are called before the change."""
        self.on_owner_read: Callable[[bytes], None] = lambda token: None
        """Called in the task that has got the response."""

    def write(self, host: str, name: str, content: bytes) -> None:
        self.world.trace("put", name, zlib.crc32(content))
        self.on_write(host, name, content)
        self.objects[name] = content

    def remove(self, names: Sequence[str]) -> None:
        for name in names:
            if name in self.objects:
                self.world.trace("delete", name)
                self.on_delete(name)
                del self.objects[name]

    def read(self, name: str, span: range | None) -> bytes | None:
        self.spoiled_reads += name in self.hidden or name in self.damaged
        if name in self.hidden or (content := self.objects.get(name)) is None:
            return None
        content = content if span is None else content[span.start : span.stop]
        if name in self.damaged and content:
            at = self.random.randrange(len(content))
            rest = bytes([content[at] ^ 1]) + content[at + 1 :]
            return content[:at] + (rest if self.random.random() < 0.8 else b"")
        return content


class SimStore:
    """One host's client. A write takes effect even if its process dies or cancels it meanwhile."""

    def __init__(self, bucket: Bucket, host: str) -> None:
        self._bucket = bucket
        self._host = host

    def describe(self, name: str) -> str:
        return f"sim://{name}"

    async def _request[T](self, effect: Callable[[], T], *, writes: bool = False) -> T:
        bucket, results = self._bucket, list[T]()
        random, weather, loop = bucket.random, bucket.weather, bucket.world.loop
        there_s, back_s = (random.uniform(0.1, 0.9) * weather.latency_s for _ in range(2))
        fails = self._host in bucket.cut_off or random.random() < weather.errors
        lands_s = None if fails else there_s
        if writes and not fails and random.random() < weather.late_writes:
            fails, lands_s = True, random.uniform(there_s, LATE_S)
        if lands_s is not None:
            bucket.late_until = max(bucket.late_until, (loop.now + lands_s) * writes)
            loop.call_later(lands_s, lambda: results.append(effect()), context=Context())
        await asyncio.sleep(there_s + back_s)
        if fails or random.random() < weather.lost_responses:
            raise StoreError("the simulated store fails")
        return results[0]

    async def put(self, name: str, content: Content) -> None:
        whole = bytes(content)
        await self._request(lambda: self._bucket.write(self._host, name, whole), writes=True)

    async def get(self, name: str, span: range | None = None) -> Content:
        if (content := await self._request(lambda: self._bucket.read(name, span))) is None:
            raise BadObjectError(f"the object {self.describe(name)} is missing")
        return content

    async def get_versioned(self, name: str) -> Versioned | None:
        """As in S3, the version depends only on the content."""
        if (content := await self._request(lambda: self._bucket.objects.get(name))) is None:
            return None
        self._bucket.on_owner_read(content)
        return Versioned(content, content)

    async def swap(self, name: str, content: bytes, version: object) -> bool:
        bucket = self._bucket

        def effect() -> bool:
            if is_current := bucket.objects.get(name) == version:
                bucket.write(self._host, name, content)
            return is_current

        # A client that repeats a request meets its own first attempt.
        return await self._request(effect, writes=True) and bucket.random.random() >= bucket.weather.lost_responses

    async def list(self, directory: str) -> AsyncIterator[Sequence[str]]:
        bucket, last = self._bucket, ""

        def page() -> Sequence[str]:
            names = [each for each in bucket.objects if each > last and each.startswith(f"{directory}/")]
            return sorted(names)[: bucket.page_names]

        while names := await self._request(page):
            yield names
            last = names[-1]

    async def delete(self, names: Sequence[str]) -> None:
        if names:
            await self._request(lambda: self._bucket.remove(names), writes=True)

    async def probe(self) -> None:
        await self._request(lambda: None)

    def close(self) -> None: ...
