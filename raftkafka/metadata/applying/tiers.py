"""Applies changes of the heads of tiered partitions, and of the cluster's claim on the object store.

Pure. A partition's *head* says which offsets the object store has, and names the manifest object that lists them.
Invariants: a manifest counts only if the current leader has built it on the current one, so a deposed leader or a repeated
entry changes nothing (O2). A head's start and end never go back while its topic is tiered (O5).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.commands import ChangeHead, SetClaim
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import RaftIndex, TopicId
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import TIERED_CONFIG, Head


def is_tiered(configs: Mapping[str, str]) -> bool:
    """Whether a topic with these configs uses the object store."""
    return configs.get(TIERED_CONFIG) == "true"


def change_head(draft: Draft, _: RaftIndex, command: ChangeHead) -> ErrorCode:
    """Apply a leader's upload, which has a new manifest, or its deletion of records, which has only a new start."""
    change = command.change
    partition = draft.partition(change.topic_id, change.partition)
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if change.leader_epoch != partition.leader_epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    if not is_tiered(draft.topics[change.topic_id].configs):
        return ErrorCode.INVALID_UPDATE_VERSION

    old = partition.head
    new = change.head
    if not new.manifest:
        head = _with_start_of(old, new)
    elif _continues(new, old):
        head = _with_start_of(new, old)  # Records may have been deleted during the upload.
    else:
        return ErrorCode.INVALID_UPDATE_VERSION
    if head != old:
        draft.set_partition(change.topic_id, replace(partition, head=head))
    return ErrorCode.NONE


def _continues(new: Head, old: Head) -> bool:
    """Whether `new` was built on `old`, ends no earlier, and has records that are not deleted."""
    if new.generation != old.generation + 1:
        return False
    return new.end >= old.end and new.end > max(old.start, new.start)


def _with_start_of(head: Head, other: Head) -> Head:
    """`head` without the records below the start of `other`."""
    if other.start <= head.start:
        return head
    if other.start < head.end:
        return replace(head, start=other.start, start_epoch=other.start_epoch)
    # No record is left in the store. Dropping a manifest begins a generation, which voids the uploads that build on it.
    generation = head.generation
    if head.manifest:
        generation += 1
    return Head(generation=generation, start=other.start, end=other.start)


def drop_heads(draft: Draft, topic_id: TopicId) -> None:
    """Empty the heads of a topic whose tiering is switched off. The next generation voids the running uploads. May pause."""
    for partition in sliced(draft.partitions(topic_id)):
        empty = Head(generation=partition.head.generation + 1)
        draft.set_partition(topic_id, replace(partition, head=empty))


def set_claim(draft: Draft, _: RaftIndex, command: SetClaim) -> ErrorCode:
    """Replace the token that proves the cluster's ownership of its objects, unless another controller has done so (O10)."""
    if command.replaces != draft.claim.token:
        return ErrorCode.INVALID_UPDATE_VERSION
    draft.claim = command.claim
    return ErrorCode.NONE
