"""Takes over the objects of a cluster that is gone, as `object.store.takeover` orders.

Runs on the controller. A cluster that was restored from older copies of its disks finds an unknown token in the object
`owner`, and so does not own its objects. The operator names that token, and chooses:
- `keep:TOKEN`: the cluster continues its own history. What the other cluster has added becomes garbage.
- `adopt:TOKEN`: each tiered partition continues from the newest manifest in the store, because the one that its metadata
  names may have been replaced and deleted. Each manifest was written after all of its objects, so even one that was never
  committed serves.

A partition's *head* is its record in the metadata that names its manifest. Each new manifest has the next *generation*.
Invariants: a takeover never shortens a head. A store that lacks objects of a head may be an incomplete copy. The takeover is
then refused, unless the leader's disk has these records, or the operator accepts exactly these gaps. The claim changes
last, so no garbage is collected before, and a new controller repeats the rest.

With `adopt`, the records in the store can replace those that this cluster has written since its start, and what the
other cluster has deleted is deleted here too. The token `none` stands for a missing object `owner`, and a waiver takes
the place of the token.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final, NamedTuple
from zlib import crc32

from raftkafka.broker.jobs import runner
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.commands import AdoptHead, SkipProducerIds
from raftkafka.metadata.image import Image
from raftkafka.model.ids import Offset, ProducerId, TopicIdPartition
from raftkafka.model.takeover import CHECKSUM_DIGITS, COMMAND, NO_TOKEN, names_token
from raftkafka.model.tiers import Claim, Head
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.object_store.claim_advice import outdated_copy
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.ownership import Owner
from raftkafka.services.object_store.store_contents import StoreContents
from raftkafka.storage.tier import formats, names
from raftkafka.storage.tier.formats import Entry

SKIPPED_IDS: Final = 1 << 32
"""The adopted records have producers that this cluster does not know. A new one must not pass for one of them."""
PARTITIONS_NAMED: Final = 10
"""A refusal names at most so many partitions."""

LocalStarts = Callable[[Sequence[str]], Awaitable[Mapping[tuple[str, int], Offset]]]
"""Returns the first offset on each leader's disk for the named topics, by topic and partition. Silent leaders are left out."""


class TakeoverRefusedError(StoreError):
    """The takeover could give up records. It has changed nothing."""


class _Plan(NamedTuple):
    """What a takeover means for one partition."""

    topic: str
    key: TopicIdPartition
    head: Head
    is_new: bool
    """Whether the head replaces the one in the metadata."""
    gaps: list[Entry]
    """What the store lacks of the head."""


async def take_over(objects: Objects, owner: Owner, image: Image, order: str, local_starts: LocalStarts) -> None:
    """Carry out `order`, the value of the setting. Raises TakeoverRefusedError, or as `Owner.renew`.

    It does nothing unless the order names the token that is in the store, so a forgotten setting does no harm later.
    """
    mode, _, ordered = order.partition(":")
    stored_token, _ = await owner.read(image.claim)
    if not names_token(order, stored_token):
        return
    try:
        await _carry_out(objects, owner, image, local_starts, mode=mode, ordered=ordered, stored_token=stored_token)
    except TakeoverRefusedError as refusal:
        owner.refuse(stored_token, str(refusal))
        raise


async def propose(objects: Objects, owner: Owner, image: Image, local_starts: LocalStarts) -> None:
    """If the store is an outdated copy, raise TakeoverRefusedError with the order that would be accepted, and its cost.

    This saves the operator an attempt that would only tell the waiver. Also raises StoreError.
    """
    token, _ = await owner.read(image.claim)
    if token in (image.claim.token, image.claim.previous) or not owner.advice.awaits_order(token):
        return
    incomplete = await _plan_all(objects, image, adopts=False)
    lacking = await _beyond_repair(incomplete, local_starts)
    remedy = f"run `{COMMAND} --keep`, or set object.store.takeover=keep:{token}"
    if lacking:
        waiver = _waiver(token, "keep", incomplete)
        remedy = (
            f"run `{COMMAND} --keep --waiver {waiver}`, or set object.store.takeover=keep:{waiver}, which accepts "
            f"that the object store lacks records of {lacking}"
        )
    why_not = outdated_copy(objects.store.describe(f"{image.claim.prefix}/{names.OWNER}"), remedy)
    owner.refuse(token, why_not)
    raise TakeoverRefusedError(why_not)


async def _carry_out(
    objects: Objects,
    owner: Owner,
    image: Image,
    local_starts: LocalStarts,
    *,
    mode: str,
    ordered: str,
    stored_token: str,
) -> None:
    adopts = mode == "adopt"
    if adopts and not stored_token:
        await _require_objects(objects, image.claim.prefix)
    plans = await _plan_all(objects, image, adopts=adopts)
    incomplete = [each for each in plans if each.gaps]
    waiver = _waiver(stored_token, mode, incomplete)
    if incomplete and ordered != waiver:
        await _require_local_records(objects, incomplete, local_starts, waiver)

    if adopts:
        await owner.commit(SkipProducerIds(below=ProducerId(image.next_producer_id + SKIPPED_IDS)))
    for plan in plans:
        if plan.is_new:
            await owner.commit(AdoptHead(topic_id=plan.key.topic_id, partition=plan.key.partition, head=plan.head))
            runner.progressed()
    if not stored_token:
        # A claim without a previous token would pass for a new cluster's, which may create the store's directory.
        await owner.write_lost_token(image.claim)
        return
    # The stored token now counts as this cluster's previous one, so the next renewal replaces it.
    claim = Claim(prefix=image.claim.prefix, token=owner.new_token(), previous=stored_token)
    await owner.set_claim(claim, replaces=image.claim.token)


async def _require_objects(objects: Objects, prefix: str) -> None:
    """A store without an owner and without objects is probably the wrong one."""
    directory = f"{prefix}/{names.TOPICS}"
    first_page = await anext(aiter(objects.store.list(directory)), None)
    if not first_page:
        raise TakeoverRefusedError(f"{objects.store.describe(directory)} has nothing to adopt; check object.store.url")


def _waiver(stored_token: str, mode: str, incomplete: list[_Plan]) -> str:
    """It changes with the gaps, so it is void while a copy still runs, and after a further loss."""
    checksum = crc32(mode.encode())
    for plan in sorted(incomplete, key=lambda each: each.key):
        checksum = crc32(" ".join([each.name for each in plan.gaps]).encode(), checksum)
    return f"{stored_token or NO_TOKEN}{checksum:0{CHECKSUM_DIGITS}x}"


async def _require_local_records(
    objects: Objects, incomplete: list[_Plan], local_starts: LocalStarts, waiver: str
) -> None:
    """Raise TakeoverRefusedError unless the leaders can fill all gaps from their disks."""
    lacking = await _beyond_repair(incomplete, local_starts)
    if lacking:
        raise TakeoverRefusedError(
            f"object.store.takeover is refused, because {objects.store.describe(objects.prefix())} lacks records of "
            f"{lacking}; set object.store.url to the object store that has them, or stop the nodes and copy all objects again; "
            f"if no object store has them, see the runbook object-store, which needs the waiver {waiver}"
        )


async def _beyond_repair(incomplete: list[_Plan], local_starts: LocalStarts) -> str:
    """The partitions and offsets that no leader is known to have on its disk, or an empty text."""
    if not incomplete:
        return ""
    starts = await local_starts(sorted({each.topic for each in incomplete}))
    at_risk: list[str] = []
    for plan in incomplete:
        name = f"{plan.topic}-{plan.key.partition}"
        first = max(plan.gaps[0].start, plan.head.start)
        lacking = f"between offsets {first} and {plan.gaps[-1].end - 1}"
        local_start = starts.get((plan.topic, plan.key.partition))
        if plan.is_new:
            # A log that does not continue the new head starts again after it, so no disk can be counted on.
            at_risk.append(f"{name} (to be adopted) {lacking}")
        elif local_start is None:
            at_risk.append(f"{name} (no leader answers) {lacking}")
        elif local_start > first:
            end = max([min(each.end, local_start) for each in plan.gaps if each.start < local_start])
            at_risk.append(f"{name} (on disk from offset {local_start}) between offsets {first} and {end - 1}")

    named = ", ".join(at_risk[:PARTITIONS_NAMED])
    if len(at_risk) > PARTITIONS_NAMED:
        named += f" and {len(at_risk) - PARTITIONS_NAMED} more"
    return named


async def _plan_all(objects: Objects, image: Image, *, adopts: bool) -> list[_Plan]:
    """The partitions that get a new head, or whose head has gaps. It changes nothing."""
    plans: list[_Plan] = []
    for topic in image.topics.values():
        if not is_tiered(topic.configs):
            continue
        for state in topic.partitions:
            if not adopts and not state.head.manifest:
                continue
            key = TopicIdPartition(topic.topic_id, state.index)
            contents = StoreContents(objects, key)
            await contents.load()
            new = await _head_to_adopt(objects, contents, state.head) if adopts else None
            head = new or state.head
            gaps = await contents.gaps_of(head)
            if gaps or new is not None:
                plans.append(_Plan(topic=topic.name, key=key, head=head, is_new=new is not None, gaps=gaps))
            runner.progressed()
    return plans


async def _head_to_adopt(objects: Objects, contents: StoreContents, known: Head) -> Head | None:
    """The head that replaces `known`, the one in the metadata. None if that stays.

    A head whose manifest is lost stays too, until its leader has uploaded the records again. If it were emptied, a
    follower with a shorter log could lead next, and its start would delete the rest.
    """
    if not known.manifest and contents.generation <= known.generation:
        return None  # The head has no records, and the store has only manifests that it has dropped before.
    if f"{contents.directory}/{known.manifest}" in contents.newest:
        return None

    generation = max(contents.generation, known.generation + 1)
    try:
        newer = await _head_of_longest(objects, contents, known, generation)
    except BadObjectError as error:
        raise TakeoverRefusedError(
            f"object.store.takeover is refused, because {error}; put it back, or copy all objects again"
        ) from None
    if newer is None and not known.manifest:
        return Head(generation=generation, start=known.start, end=known.start)
    return newer


async def _head_of_longest(objects: Objects, contents: StoreContents, known: Head, generation: int) -> Head | None:
    """The head of the newest manifest that ends last. None if that ends before `known`, or has only deleted records."""
    manifests = {names.last_part(name): await objects.get(name, formats.decode_manifest) for name in contents.newest}
    longest = max(manifests, key=lambda name: manifests[name].entries[-1].end, default=None)
    least_end = max(known.end, known.start + 1)
    if longest is None or manifests[longest].entries[-1].end < least_end:
        return None

    manifest = manifests[longest]
    # A manifest's leader epochs begin at the start that its partition had then.
    start = max(known.start, manifest.epochs.entries()[0].start_offset)
    return await objects.head_of(contents.directory, longest, manifest, generation=generation, start=start)
