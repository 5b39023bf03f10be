"""Takes over the objects of a cluster that is gone, as `object.store.takeover` orders.

Layer 3, on the controller. A cluster that was restored from older copies of its disks knows manifests that have since been
replaced, and perhaps swept. It may adopt the newest ones: each was written after all of its objects, so even one that was
never committed serves. Invariant: the claim changes last, so nothing is swept before, and a successor repeats the rest.
"""

from __future__ import annotations

from typing import Final

from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.object_store.ownership import MISSING, Owner
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.commands import AdoptHead, SkipProducerIds
from raftkafka.metadata.image import Image
from raftkafka.model.ids import ProducerId, TimestampMs, TopicIdPartition
from raftkafka.model.tiers import Claim, Head
from raftkafka.ports.object_store import StoreError
from raftkafka.storage.tier import formats, names

SKIPPED_IDS: Final = 1 << 32
"""The adopted records have producers that this cluster does not know. A new one must not pass for one of them."""


async def take_over(objects: Objects, owner: Owner, image: Image, order: str) -> None:
    """Do nothing unless `order` has the owner's token. Raises as `Owner.renew`."""
    how, _, wanted = order.partition(":")
    token, _ = await owner.read(image.claim)
    if (token or MISSING) != wanted:
        return
    if how == "adopt":
        directory = f"{image.claim.prefix}/{names.TOPICS}"
        if not token and not await anext(aiter(objects.store.list(directory)), None):
            raise StoreError(f"{objects.store.describe(directory)} has nothing to adopt; check object.store.url")
        await owner.commit(SkipProducerIds(below=ProducerId(image.next_producer_id + SKIPPED_IDS)))
    for topic in image.topics.values() if how == "adopt" else ():
        for state in topic.partitions if is_tiered(topic.configs) else ():
            head = await _newest_head(objects, TopicIdPartition(topic.topic_id, state.index), state.head)
            if head is not state.head:
                await owner.commit(AdoptHead(topic_id=topic.topic_id, partition=state.index, head=head))
    claim = Claim(prefix=image.claim.prefix, token=owner.new_token(), previous=token)
    await owner.set_claim(claim, replaces=image.claim.token)


async def _newest_head(objects: Objects, key: TopicIdPartition, known: Head) -> Head:
    directory, newest, found = objects.directory(key), 0, list[str]()
    async for page in objects.store.list(directory):
        for name in page:
            if name.endswith(names.MANIFEST) and (parsed := names.parse(name)) and parsed.generation >= newest:
                found = [*(found if parsed.generation == newest else ()), name]
                newest = parsed.generation
    manifests = {name.rpartition("/")[2]: await objects.get(name, formats.decode_manifest) for name in found}
    if known.manifest in manifests or not (known.manifest or newest > known.generation):
        return known
    generation = max(newest, known.generation + 1)
    name = max(manifests, key=lambda each: manifests[each].entries[-1].end, default="")
    if not name or manifests[name].entries[-1].end < max(known.end, known.start + 1):
        # The objects are gone. What the restored disks still have is uploaded again.
        return Head(generation=generation, start=known.start, end=known.start)
    entries, epochs = manifests[name]
    start, whole = max(known.start, epochs.entries()[0].start_offset), formats.summary(name, entries)
    return Head(
        generation=generation,
        manifest=name,
        start=start,
        end=whole.end,
        start_epoch=epochs.span_at(start)[0],
        last_epoch=epochs.latest,
        size_bytes=await objects.size_from(directory, entries, start),
        max_timestamp=TimestampMs(whole.max_timestamp),
    )
