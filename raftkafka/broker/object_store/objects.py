"""Reads and writes the objects of partitions, within the node's rates and memory.

Layer 3. Invariant: no value comes from an object whose checksum is wrong, and the error then names the object.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final, TypeVar

from raftkafka.broker.jobs import runner
from raftkafka.broker.object_store.cache import SLOT_BYTES_MIN, Cache, Slot, loaded
from raftkafka.broker.object_store.traffic import Traffic
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.settings.values import LogSettings
from raftkafka.ports.object_store import BadObjectError, Content, ObjectStore, StoreError
from raftkafka.replica.aborted import ROW
from raftkafka.storage.tier import blocks, formats, names
from raftkafka.storage.tier.formats import Block, Entry, Index, Manifest

LISTS_BYTES: Final = 32 << 20
"""The least memory for manifests, pages and indexes. They get an eighth of what blocks get, if that is more."""
ROW_BYTES: Final = 300
"""What an entry or a block takes in memory."""
PUT_PAUSES_S: Final = (0.1, 0.5, 2.0)
"""One failed request would otherwise waste the upload of a whole segment."""

_T = TypeVar("_T")


class Objects:
    """The methods that are not asynchronous raise as `Slot.get`."""

    def __init__(
        self, store: ObjectStore, *, cache_bytes: int, prefix: Callable[[], str], settings: Callable[[], LogSettings]
    ) -> None:
        self.store = store
        self.prefix = prefix
        self._settings = settings
        self.blocks, self.lists = Cache(cache_bytes), Cache(max(LISTS_BYTES, cache_bytes // 8))
        self.uploaded, self.downloaded = Traffic(), Traffic()

    def directory(self, key: TopicIdPartition) -> str:
        return names.directory_of(self.prefix(), key)

    async def put(self, name: str, content: Content) -> None:
        await self.uploaded.admit(len(content), self._settings().remote_copy_bytes_per_s)
        for pause_s in (*PUT_PAUSES_S, None):
            try:
                await self.store.put(name, content)
            except StoreError:
                if pause_s is None:
                    raise
                await sleep(pause_s)
            else:
                self.uploaded.size_bytes += len(content)
                runner.progressed()
                return

    async def put_manifest(self, name: str, manifest: Manifest) -> None:
        await self.put(name, formats.encode_manifest(name, manifest))
        self.lists.put(name, manifest, SLOT_BYTES_MIN + ROW_BYTES * len(manifest.entries))

    async def get(self, name: str, decode: Callable[[str, Content], _T], span: range | None = None) -> _T:
        """Download and decode, without a cache. Raises StoreError."""
        content = await self.store.get(name, span)
        self.downloaded.size_bytes += len(content)
        runner.progressed()
        with self.naming(name):
            return await in_slices(decode, name, content)

    @contextmanager
    def naming(self, name: str) -> Iterator[None]:
        try:
            yield
        except CorruptionError as error:
            raise BadObjectError(f"the object {self.store.describe(name)} is damaged: {error}") from None

    def manifest(self, directory: str, name: str) -> Manifest:
        """Or a page."""
        return self.lists.get(path := f"{directory}/{name}", partial(self._load_manifest, path))

    def index(self, directory: str, chunk: Entry) -> Index:
        return self.lists.get(path := f"{directory}/{chunk.name}", partial(self._load_index, path))

    def block(self, key: tuple[str, Block]) -> Slot:
        """Hold a block. The key is from `key_of`."""
        return self.blocks.hold(key, key[1].size, partial(self._load_block, *key))

    def chunks(self, directory: str, name: str, offset: int) -> Iterator[Entry]:
        """The chunks of a manifest that end after `offset`."""
        for entry in formats.after(self.manifest(directory, name).entries, offset):
            yield from self.chunks(directory, entry.name, offset) if entry.is_page else (entry,)

    async def entries(self, directory: str, name: str) -> Sequence[Entry]:
        return (await loaded(partial(self.manifest, directory, name))).entries

    async def walk(self, directory: str, name: str, offset: int) -> AsyncIterator[Entry]:
        """As `chunks`, and each page before its chunks. It waits for the store."""
        for entry in formats.after(await self.entries(directory, name), offset):
            yield entry
            if entry.is_page:
                await sleep(0)  # cached pages would keep the loop
                for chunk in formats.after(await self.entries(directory, entry.name), offset):
                    yield chunk

    async def size_from(self, directory: str, entries: Sequence[Entry], offset: int) -> int:
        """The bytes of the chunks that end after `offset`."""
        kept = list(formats.after(entries, offset))
        if kept[0].is_page and kept[0].start < offset:
            kept[:1] = formats.after(await self.entries(directory, kept[0].name), offset)
        return sum([each.size for each in kept])

    async def stop(self) -> None:
        await self.blocks.stop()
        await self.lists.stop()
        self.store.close()

    async def _load_manifest(self, name: str) -> tuple[Manifest, int]:
        manifest = await self.get(name, formats.decode_manifest)
        return manifest, ROW_BYTES * len(manifest.entries)

    async def _load_index(self, name: str) -> tuple[Index, int]:
        index = await self.get(name, formats.decode_index)
        return index, ROW_BYTES * len(index.blocks) + ROW.size * len(index.aborted)

    async def _load_block(self, name: str, block: Block) -> tuple[memoryview, int]:
        await self.downloaded.admit(block.size, self._settings().remote_fetch_bytes_per_s)
        span = range(block.position, block.position + block.size)
        return await self.get(name, lambda _, content: blocks.checked(block, content), span), block.size


def key_of(directory: str, chunk: Entry, block: Block) -> tuple[str, Block]:
    """The name of the object that has the block, and the block."""
    return f"{directory}/{names.stem_of(chunk.name)}.{block.part}", block
