"""Takes over the objects of a cluster that is gone, as the setting `object.store.takeover` orders.

Layer 3, on the controller. A cluster that was restored from older copies of its disks finds an unknown token in the object
`owner`, and so does not own its objects. The operator names that token, and chooses:
- `keep:TOKEN`: the cluster continues its own history. What the other cluster has added becomes garbage.
- `adopt:TOKEN`: each tiered partition continues from the newest manifest in the store, because the one that its metadata
  names may have been replaced and deleted. Each manifest was written after all of its objects, so even one that was never
  committed serves.

A partition's *head* is its record in the metadata that names its manifest. Each new manifest has the next *generation*.
Invariants: a takeover gives up no record that the cluster knows of. If the store lacks a partition's newest upload, it may
be an incomplete copy, so the takeover is refused unless the leader's disk has all of that partition's records. The claim
changes last, so no garbage is collected before, and a new controller repeats the rest.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final, NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.object_store.ownership import MISSING, Owner
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.commands import AdoptHead, SkipProducerIds
from raftkafka.metadata.image import Image
from raftkafka.model.ids import Offset, ProducerId, TopicIdPartition
from raftkafka.model.tiers import Claim, Head
from raftkafka.ports.object_store import StoreError
from raftkafka.storage.tier import formats, names

SKIPPED_IDS: Final = 1 << 32
"""The adopted records have producers that this cluster does not know. A new one must not pass for one of them."""
PARTITIONS_NAMED: Final = 10
"""A refusal names at most so many partitions."""

LocalStarts = Callable[[Sequence[str]], Awaitable[Mapping[tuple[str, int], Offset]]]
"""Returns the first offset on each leader's disk for the named topics, by topic and partition. Silent leaders are left out."""


class TakeoverRefusedError(StoreError):
    """The takeover would give up records. It has changed nothing."""


class _Change(NamedTuple):
    """The head that a partition gets."""

    topic: str
    key: TopicIdPartition
    head: Head
    drops_records: bool
    """Whether it lacks records of the current head. They must then be uploaded again from the leader's disk."""


class _Listed(NamedTuple):
    """What a listing shows of a partition's manifests."""

    generation: int
    """The highest one, or 0."""
    newest: list[str]
    """The full names of its manifests. There are several if an upload was never committed, and was then repeated."""
    has_known: bool
    """Whether the manifest that the metadata names is there."""


async def take_over(objects: Objects, owner: Owner, image: Image, order: str, local_starts: LocalStarts) -> None:
    """Carry out `order`, the value of the setting. Raises TakeoverRefusedError, or as `Owner.renew`.

    It does nothing unless the order names the token that is in the store, so a forgotten setting does no harm later.
    """
    mode, _, ordered_token = order.partition(":")
    stored_token, _ = await owner.read(image.claim)
    if (stored_token or MISSING) != ordered_token:
        return
    adopts = mode == "adopt"
    if adopts and not stored_token:
        await _require_objects(objects, image.claim.prefix)
    changes = await _plan(objects, image, adopts=adopts)
    await _require_local_records(objects, [each for each in changes if each.drops_records], local_starts)

    # `keep` empties no head. A follower with a shorter log could lead next, and its start would then delete the rest.
    if adopts:
        await owner.commit(SkipProducerIds(below=ProducerId(image.next_producer_id + SKIPPED_IDS)))
        for change in changes:
            key = change.key
            await owner.commit(AdoptHead(topic_id=key.topic_id, partition=key.partition, head=change.head))
            runner.progressed()
    # The stored token now counts as this cluster's previous one, so the next renewal replaces it.
    claim = Claim(prefix=image.claim.prefix, token=owner.new_token(), previous=stored_token)
    await owner.set_claim(claim, replaces=image.claim.token)


async def _require_objects(objects: Objects, prefix: str) -> None:
    """A store without an owner and without objects is probably the wrong one. Adopting it would empty every head."""
    directory = f"{prefix}/{names.TOPICS}"
    first_page = await anext(aiter(objects.store.list(directory)), None)
    if not first_page:
        raise TakeoverRefusedError(f"{objects.store.describe(directory)} has nothing to adopt; check object.store.url")


async def _require_local_records(objects: Objects, dropping: list[_Change], local_starts: LocalStarts) -> None:
    """Raise TakeoverRefusedError unless the leaders' disks have all records of these partitions."""
    if not dropping:
        return
    starts = await local_starts(sorted({each.topic for each in dropping}))
    at_risk: list[str] = []
    for change in dropping:
        name = f"{change.topic}-{change.key.partition}"
        local_start = starts.get((change.topic, change.key.partition))
        if local_start is None:
            at_risk.append(f"{name} (no leader answers)")
        elif local_start > change.head.start:
            at_risk.append(f"{name} (on disk from offset {local_start})")
    if not at_risk:
        return

    named = ", ".join(at_risk[:PARTITIONS_NAMED])
    if len(at_risk) > PARTITIONS_NAMED:
        named += f" and {len(at_risk) - PARTITIONS_NAMED} more"
    raise TakeoverRefusedError(
        f"object.store.takeover is refused, because it would drop the history of {named}: "
        f"{objects.store.describe(objects.prefix())} lacks the newest uploads; set object.store.url to the store that "
        "has them, or stop the nodes and copy all objects again; if no store has them, see the runbook object-store"
    )


async def _plan(objects: Objects, image: Image, *, adopts: bool) -> list[_Change]:
    """The heads that do not fit what the store has, and their replacements. It changes nothing."""
    changes: list[_Change] = []
    for topic in image.topics.values():
        if not is_tiered(topic.configs):
            continue
        for state in topic.partitions:
            key = TopicIdPartition(topic.topic_id, state.index)
            head = await _fitting_head(objects, key, state.head, adopts=adopts)
            if head is not None:
                drops_records = head.end < state.head.end
                changes.append(_Change(topic=topic.name, key=key, head=head, drops_records=drops_records))
            runner.progressed()
    return changes


async def _fitting_head(objects: Objects, key: TopicIdPartition, known: Head, *, adopts: bool) -> Head | None:
    """The head that fits what the store has of a partition. None if `known`, the head in the metadata, does."""
    if not adopts and not known.manifest:
        return None
    directory = objects.directory(key)
    listed = await _list_manifests(objects, directory, known)
    if not known.manifest and listed.generation <= known.generation:
        return None  # The head has no records, and the store has only manifests that it has dropped before.

    generation = max(listed.generation, known.generation + 1)
    if adopts and f"{directory}/{known.manifest}" not in listed.newest:
        newer = await _head_of_longest(objects, directory, listed.newest, known, generation)
        if newer is not None:
            return newer
    if listed.has_known:
        return None
    return Head(generation=generation, start=known.start, end=known.start)


async def _head_of_longest(
    objects: Objects, directory: str, full_names: list[str], known: Head, generation: int
) -> Head | None:
    """The head of the manifest that ends last. None if that ends before `known`, or has only deleted records."""
    manifests = {names.last_part(name): await objects.get(name, formats.decode_manifest) for name in full_names}
    longest = max(manifests, key=lambda name: manifests[name].entries[-1].end, default=None)
    least_end = max(known.end, known.start + 1)
    if longest is None or manifests[longest].entries[-1].end < least_end:
        return None

    manifest = manifests[longest]
    # A manifest's leader epochs begin at the start that its partition had then.
    start = max(known.start, manifest.epochs.entries()[0].start_offset)
    return await objects.head_of(directory, longest, manifest, generation=generation, start=start)


async def _list_manifests(objects: Objects, directory: str, known: Head) -> _Listed:
    newest_generation = 0
    newest_names: list[str] = []
    has_known = False
    async for page in objects.store.list(directory):
        for name in page:
            if not name.endswith(names.MANIFEST):
                continue
            if names.last_part(name) == known.manifest:
                has_known = True
            parsed = names.parse(name)
            if parsed is None or parsed.generation < newest_generation:
                continue
            if parsed.generation > newest_generation:
                newest_generation = parsed.generation
                newest_names = []
            newest_names.append(name)
        runner.progressed()
    return _Listed(generation=newest_generation, newest=newest_names, has_known=has_known)
