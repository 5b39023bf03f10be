"""Decides which objects are garbage: those that neither a tiered partition nor the backup refers to.

Runs on the controller. It deletes nothing. A partition's *head* is its record in the metadata that names its current
manifest. The manifest refers to pages and remote segments by their *stem*, the part of the name that all objects of one
remote segment share. Each restore point of the backup has a head for the partition too.

Invariant (O9): in doubt, an object stays. So does one with an unknown name, one of a later generation than a head, and every
object of a partition whose manifest is missing or damaged.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Final, Protocol

from raftkafka.broker.jobs import runner
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import Head
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.object_store.objects import Objects
from raftkafka.storage.tier import names

HEADS_REMEMBERED: Final = 2
"""A partition's objects span many pages of a listing, and each page is compared with the backup's head and the current one."""

_Candidates = list[tuple[str, names.Parsed]]
"""Objects of one partition: each one's full name, and what that name says."""


class Kept(Protocol):
    """What the backup's restore points need. The backup implements it."""

    directories: list[str]
    """The directories of the backup's own objects."""

    def garbage(self, candidates: Sequence[str]) -> list[str]:
        """Those of the backup's own objects that no restore point needs. May pause."""
        ...

    def heads(self, key: TopicIdPartition) -> list[Head]:
        """The oldest head of this partition that a restore point may have, if any."""
        ...


class GarbageFinder:
    """The judge of one run of garbage collection. It asks the backup once, and reads the metadata again for each partition."""

    def __init__(
        self, objects: Objects, metadata: MetadataStore, ask_backup: Callable[[], Awaitable[Kept | None]]
    ) -> None:
        """`ask_backup` returns None without a backup, and raises while the backup's needs are unknown."""
        self._objects = objects
        self._metadata = metadata
        self._ask_backup = ask_backup
        self._kept: Kept | None = None
        self._stems_of_heads: dict[tuple[TopicIdPartition, Head], set[str] | None] = {}
        self.unreadable: str | None = None
        """The error of the last manifest or page that could not be read. The caller reports it after the other partitions are done."""

    async def directories(self, prefix: str) -> list[str]:
        """The directories that may have garbage of the cluster with this prefix."""
        directories = [f"{prefix}/{names.TOPICS}"]
        kept = await self._kept_by_backup()
        if kept is not None:
            directories += kept.directories
        return directories

    async def garbage_among(self, candidates: Sequence[str]) -> list[str]:
        """Those of the named objects that nothing refers to now. Raises StoreError."""
        garbage: list[str] = []
        kept = await self._kept_by_backup()
        if kept is not None:
            garbage += await in_slices(kept.garbage, candidates)
        by_partition = await in_slices(_by_partition, candidates)
        for key, of_partition in by_partition.items():
            garbage += await self._garbage_of_partition(key, of_partition, kept)
            runner.progressed()
        return garbage

    async def _kept_by_backup(self) -> Kept | None:
        if self._kept is None:
            self._kept = await self._ask_backup()
        return self._kept

    async def _garbage_of_partition(
        self, key: TopicIdPartition, candidates: _Candidates, kept: Kept | None
    ) -> list[str]:
        """The candidates that no head needs. A deleted topic has no head, unless the backup has one."""
        image = self._metadata.image
        state = image.partition(key)
        if state is None and key.topic_id in image.topics:
            return []  # A topic never loses a partition, so this one is newer than the image.
        heads: list[Head] = []
        if kept is not None:
            heads += kept.heads(key)
        if state is not None:
            heads.append(state.head)

        for head in heads:
            stems = await self._stems_of(key, head)
            if stems is None:
                candidates = []
                continue
            # An object of a later generation may belong to a later head, or be on its way into one.
            candidates = [
                (name, parsed)
                for name, parsed in candidates
                if parsed.generation <= head.generation and parsed.stem not in stems
            ]
        return [name for name, _ in candidates]

    async def _stems_of(self, key: TopicIdPartition, head: Head) -> set[str] | None:
        """The stems of the objects that a head refers to. None if they cannot be known."""
        known = self._stems_of_heads
        if (key, head) not in known:
            known[key, head] = await self._read_stems(key, head)
            if len(known) > HEADS_REMEMBERED:
                del known[next(iter(known))]
        return known[key, head]

    async def _read_stems(self, key: TopicIdPartition, head: Head) -> set[str] | None:
        if not head.manifest:
            return set()
        stems = {names.stem_of(head.manifest)}
        try:
            async for entry in self._objects.walk(self._objects.directory(key), head.manifest, head.start):
                stems.add(names.stem_of(entry.name))
        except BadObjectError as error:
            self.unreadable = str(error)
            return None
        return stems


def _by_partition(candidates: Sequence[str]) -> dict[TopicIdPartition, _Candidates]:
    """Group the objects of tiered partitions, and leave out all others. May pause."""
    groups: dict[TopicIdPartition, _Candidates] = {}
    for name in sliced(candidates):
        parsed = names.parse(name)
        if parsed is not None:
            groups.setdefault(parsed.key, []).append((name, parsed))
    return groups
