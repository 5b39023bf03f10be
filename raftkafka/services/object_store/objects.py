"""Reads and writes objects within the node's rate limits, and caches those of tiered partitions.

A tiered partition's objects lie in one directory of the store. Its *manifest* lists its remote segments, the older
ones through *pages*, which have the format of a manifest. A remote segment's *index* lists its *blocks*, the runs of batches
that are downloaded as one. Invariant: no value comes from an object whose checksum is wrong, and the error then names the
object.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import Offset, TimestampMs, TopicIdPartition
from raftkafka.model.tiers import Head
from raftkafka.ports.object_store import BadObjectError, Content, ObjectStore, StoreError
from raftkafka.services.object_store.cache import SLOT_BYTES_MIN, Cache, Slot, loaded
from raftkafka.services.object_store.rate_limits import Traffic
from raftkafka.services.object_store.transfer_window import SMALL_BYTES, TransferWindow
from raftkafka.settings.values import LogSettings
from raftkafka.storage.replica.aborted import ROW
from raftkafka.storage.tier import blocks, formats, names
from raftkafka.storage.tier.formats import Block, Entry, Index, Manifest

LISTS_BYTES: Final = 32 << 20
"""The least memory for manifests, pages and indexes. They get an eighth of what blocks get, if that is more."""
ROW_BYTES: Final = 300
"""What one row of a manifest or an index takes in memory."""
PUT_PAUSES_S: Final = (0.1, 0.5, 2.0)
"""The pauses before the retries of a write. One failed request would otherwise waste the upload of a whole segment."""


class BlockKey(NamedTuple):
    """Identifies a block in the store and in the cache."""

    name: str
    """The full name of the object that has the block."""
    block: Block


def key_of(directory: str, segment: Entry, block: Block) -> BlockKey:
    """The key of a block from the index of the remote segment `segment`."""
    part_name = names.part_name(names.stem_of(segment.name), block.part)
    return BlockKey(name=f"{directory}/{part_name}", block=block)


class Objects:
    """One node's access to the objects of one cluster.

    The asynchronous methods wait for the store, and raise StoreError. The others use only the caches: if an object is not
    there, they start its download and raise NotLoadedError. `cache.loaded` repeats such a call until it succeeds.
    """

    def __init__(
        self, store: ObjectStore, *, cache_bytes: int, prefix: Callable[[], str], settings: Callable[[], LogSettings]
    ) -> None:
        self.store = store
        self.prefix = prefix
        """Returns the directory that has the cluster's objects. It is empty until the controller first claims one."""
        self._settings = settings
        """Returns the current rate limits."""
        self.blocks = Cache(cache_bytes)
        self.lists = Cache(max(LISTS_BYTES, cache_bytes // 8))
        """The cache of decoded manifests, pages and indexes."""
        self.uploaded = Traffic()
        self.downloaded = Traffic()
        self._window = TransferWindow()

    async def stop(self) -> None:
        """Cancel the downloads, and close the store."""
        await self.blocks.stop()
        await self.lists.stop()
        self.store.close()

    # Any object, by its full name

    async def put(self, name: str, content: Content) -> None:
        """Write an object, once the rate limit and the writes that are running allow it."""
        await self.uploaded.admit(len(content), self._settings().remote_copy_bytes_per_s)
        await self._put_with_retries(name, content)
        self.uploaded.size_bytes += len(content)
        runner.progressed()

    async def _put_with_retries(self, name: str, content: Content) -> None:
        for pause_s in PUT_PAUSES_S:
            try:
                await self._put_once(name, content)
            except StoreError:
                await sleep(pause_s)
            else:
                return
        await self._put_once(name, content)

    async def _put_once(self, name: str, content: Content) -> None:
        """Each attempt takes its own turn, so that a write that keeps failing holds up no other."""
        if len(content) <= SMALL_BYTES:
            await self.store.put(name, content)
            return
        with self.uploaded.counting_as_progress():
            await self._window.wait_for_room()
        with self._window.transferring(len(content)):
            await self.store.put(name, content)

    async def put_manifest(self, name: str, manifest: Manifest) -> None:
        """Write a manifest or a page, and keep it in the cache for the next upload and for retention."""
        await self.put(name, formats.encode_manifest(name, manifest))
        self.lists.put(name, manifest, SLOT_BYTES_MIN + ROW_BYTES * len(manifest.entries))

    async def get[T](self, name: str, decode: Callable[[str, Content], T], span: range | None = None) -> T:
        """Download an object, or its bytes in `span`, without a cache or a rate limit.

        `decode` gets the name and the bytes. It may pause, and raises CorruptionError for damage.
        """
        content = await self.store.get(name, span)
        self.downloaded.size_bytes += len(content)
        runner.progressed()
        with self.naming_damage(name):
            return await in_slices(decode, name, content)

    @contextmanager
    def naming_damage(self, name: str) -> Iterator[None]:
        """Turn a CorruptionError into a BadObjectError with the object's URL. Damage in the store takes no replica offline."""
        try:
            yield
        except CorruptionError as error:
            raise BadObjectError(f"the object {self.store.describe(name)} is damaged: {error}") from None

    # A partition's objects, from the caches

    def directory(self, key: TopicIdPartition) -> str:
        """The directory of a partition. The names in its manifest are relative to it."""
        return names.directory_of(self.prefix(), key)

    def manifest(self, directory: str, name: str) -> Manifest:
        """A manifest or a page."""
        full_name = f"{directory}/{name}"
        return self.lists.get(full_name, partial(self._load_manifest, full_name))

    def index(self, directory: str, segment: Entry) -> Index:
        """The index of a remote segment."""
        full_name = f"{directory}/{segment.name}"
        return self.lists.get(full_name, partial(self._load_index, full_name))

    def block(self, key: BlockKey) -> Slot:
        """Hold a block until `blocks.release`. Only the slot's `get` raises, so this also serves to download ahead."""
        return self.blocks.hold(key, key.block.size, partial(self._load_block, key))

    def remote_segments(self, directory: str, name: str, offset: int) -> Iterator[Entry]:
        """The remote segments that end after `offset`, of the manifest `name` and its pages."""
        for entry in formats.after(self.manifest(directory, name).entries, offset):
            if entry.is_page:
                yield from self.remote_segments(directory, entry.name, offset)
            else:
                yield entry

    # A partition's objects, waiting for their downloads

    async def entries(self, directory: str, name: str) -> Sequence[Entry]:
        """The entries of a manifest or a page."""
        manifest = await loaded(partial(self.manifest, directory, name))
        return manifest.entries

    async def walk(self, directory: str, name: str, offset: int) -> AsyncIterator[Entry]:
        """The entries of a manifest that end after `offset`. Each page is followed by its remote segments."""
        for entry in formats.after(await self.entries(directory, name), offset):
            yield entry
            if entry.is_page:
                await sleep(0)  # If all pages are cached, nothing else would let other tasks run.
                for segment in formats.after(await self.entries(directory, entry.name), offset):
                    yield segment

    async def size_from(self, directory: str, entries: Sequence[Entry], offset: int) -> int:
        """The bytes of the remote segments that end after `offset`. There must be at least one."""
        first, *later = formats.after(entries, offset)
        later_bytes = sum([each.size for each in later])
        if first.is_page and first.start < offset:
            # The page's size includes remote segments that end too early.
            segments = formats.after(await self.entries(directory, first.name), offset)
            return sum([each.size for each in segments]) + later_bytes
        return first.size + later_bytes

    async def head_of(self, directory: str, name: str, manifest: Manifest, *, generation: int, start: Offset) -> Head:
        """The head of the manifest `name`: its summary for the metadata, without the records below `start`."""
        whole = formats.summary(name, manifest.entries)
        start_epoch, _ = manifest.epochs.span_at(start)
        return Head(
            generation=generation,
            manifest=name,
            start=start,
            end=whole.end,
            start_epoch=start_epoch,
            last_epoch=manifest.epochs.latest,
            size_bytes=await self.size_from(directory, manifest.entries, start),
            max_timestamp=TimestampMs(whole.max_timestamp),
        )

    # The downloads of the caches. Each returns the value, and the memory that this takes.

    async def _load_manifest(self, name: str) -> tuple[Manifest, int]:
        manifest = await self.get(name, formats.decode_manifest)
        return manifest, ROW_BYTES * len(manifest.entries)

    async def _load_index(self, name: str) -> tuple[Index, int]:
        index = await self.get(name, formats.decode_index)
        return index, ROW_BYTES * len(index.blocks) + ROW.size * len(index.aborted)

    async def _load_block(self, key: BlockKey) -> tuple[memoryview, int]:
        block = key.block
        await self.downloaded.admit(block.size, self._settings().remote_fetch_bytes_per_s)
        span = range(block.position, block.position + block.size)
        # On a slow line, a bucket lets the download wait behind others.
        with self.downloaded.counting_as_progress():
            batches = await self.get(key.name, lambda _, content: blocks.checked(block, content), span)
        return batches, block.size
