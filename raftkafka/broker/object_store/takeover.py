"""Takes over the objects of a cluster that is gone, as the setting `object.store.takeover` orders.

Layer 3, on the controller. A cluster that was restored from older copies of its disks finds an unknown token in the object
`owner`, and so does not own its objects. The operator names that token, and chooses:
- `keep:TOKEN`: the cluster continues its own history. What the other cluster has added becomes garbage.
- `adopt:TOKEN`: each tiered partition continues from the newest manifest in the store, because the one that its metadata
  names may have been replaced and deleted. Each manifest was written after all of its objects, so even one that was never
  committed serves.

A partition's *head* is its record in the metadata that names its manifest. Each new manifest has the next *generation*.
Invariant: the claim changes last, so no garbage is collected before, and a new controller repeats the rest.
"""

from __future__ import annotations

from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.object_store.ownership import MISSING, Owner
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.commands import AdoptHead, SkipProducerIds
from raftkafka.metadata.image import Image
from raftkafka.model.ids import ProducerId, TopicIdPartition
from raftkafka.model.tiers import Claim, Head
from raftkafka.ports.object_store import StoreError
from raftkafka.storage.tier import formats, names
from raftkafka.storage.tier.formats import Manifest

SKIPPED_IDS: Final = 1 << 32
"""The adopted records have producers that this cluster does not know. A new one must not pass for one of them."""


async def take_over(objects: Objects, owner: Owner, image: Image, order: str) -> None:
    """Carry out `order`, the value of the setting. Raises as `Owner.renew`.

    It does nothing unless the order names the token that is in the store, so a forgotten setting does no harm later.
    """
    mode, _, ordered_token = order.partition(":")
    stored_token, _ = await owner.read(image.claim)
    if (stored_token or MISSING) != ordered_token:
        return
    if mode == "adopt":
        if not stored_token:
            await _require_objects(objects, image.claim.prefix)
        await owner.commit(SkipProducerIds(below=ProducerId(image.next_producer_id + SKIPPED_IDS)))
        await _adopt_heads(objects, owner, image)
    # The stored token now counts as this cluster's previous one, so the next renewal replaces it.
    claim = Claim(prefix=image.claim.prefix, token=owner.new_token(), previous=stored_token)
    await owner.set_claim(claim, replaces=image.claim.token)


async def _require_objects(objects: Objects, prefix: str) -> None:
    """A store without an owner and without objects is probably the wrong one. Adopting it would empty every head."""
    directory = f"{prefix}/{names.TOPICS}"
    first_page = await anext(aiter(objects.store.list(directory)), None)
    if not first_page:
        raise StoreError(f"{objects.store.describe(directory)} has nothing to adopt; check object.store.url")


async def _adopt_heads(objects: Objects, owner: Owner, image: Image) -> None:
    for topic in image.topics.values():
        if not is_tiered(topic.configs):
            continue
        for state in topic.partitions:
            head = await _head_to_adopt(objects, TopicIdPartition(topic.topic_id, state.index), state.head)
            if head is not None:
                await owner.commit(AdoptHead(topic_id=topic.topic_id, partition=state.index, head=head))
            runner.progressed()


async def _head_to_adopt(objects: Objects, key: TopicIdPartition, known: Head) -> Head | None:
    """The head that fits what the store has of a partition. None if `known`, the head in the metadata, does."""
    directory = objects.directory(key)
    stored_generation, manifests = await _newest_manifests(objects, directory)
    if known.manifest in manifests:
        return None
    if not known.manifest and stored_generation <= known.generation:
        return None  # The head has no records, and the store has only manifests that it has dropped before.

    generation = max(stored_generation, known.generation + 1)
    longest = max(manifests, key=lambda name: manifests[name].entries[-1].end, default=None)
    least_end = max(known.end, known.start + 1)
    if longest is None or manifests[longest].entries[-1].end < least_end:
        # The objects are gone. What the restored disks still have is uploaded again.
        return Head(generation=generation, start=known.start, end=known.start)

    manifest = manifests[longest]
    # A manifest's leader epochs begin at the start that its partition had then.
    start = max(known.start, manifest.epochs.entries()[0].start_offset)
    return await objects.head_of(directory, longest, manifest, generation=generation, start=start)


async def _newest_manifests(objects: Objects, directory: str) -> tuple[int, dict[str, Manifest]]:
    """The highest generation of a partition's manifests, or 0, and those manifests by their names within `directory`.

    A generation has several manifests if an upload was never committed, and was then repeated.
    """
    newest_generation = 0
    newest_names: list[str] = []
    async for page in objects.store.list(directory):
        for name in page:
            if not name.endswith(names.MANIFEST):
                continue
            parsed = names.parse(name)
            if parsed is None or parsed.generation < newest_generation:
                continue
            if parsed.generation > newest_generation:
                newest_generation = parsed.generation
                newest_names = []
            newest_names.append(name)
        runner.progressed()

    manifests: dict[str, Manifest] = {}
    for name in newest_names:
        manifests[names.last_part(name)] = await objects.get(name, formats.decode_manifest)
    return newest_generation, manifests
