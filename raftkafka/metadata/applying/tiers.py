"""Applies changes of heads and of the claim on the object store.

Layer 1, pure. Invariants: a manifest counts only if the current leader has built it on the current one, so a deposed
leader or a repeated entry changes nothing (O2). A head's start and end never go back while its topic is tiered (O5).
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
    return configs.get(TIERED_CONFIG) == "true"


def change_head(draft: Draft, _: RaftIndex, command: ChangeHead) -> ErrorCode:
    change = command.change
    partition = draft.partition(change.topic_id, change.partition)
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if change.leader_epoch != partition.leader_epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    old, new = partition.head, change.head
    if not is_tiered(draft.topics[change.topic_id].configs):
        return ErrorCode.INVALID_UPDATE_VERSION
    if not new.manifest:
        head = _raised(old, new)
    elif new.generation == old.generation + 1 and new.end >= old.end and new.end > max(old.start, new.start):
        head = _raised(new, old)
    else:
        return ErrorCode.INVALID_UPDATE_VERSION
    if head != old:
        draft.set_partition(change.topic_id, replace(partition, head=head))
    return ErrorCode.NONE


def _raised(head: Head, to: Head) -> Head:
    if to.start <= head.start:
        return head
    if to.start < head.end:
        return replace(head, start=to.start, start_epoch=to.start_epoch)
    return Head(generation=head.generation + bool(head.manifest), start=to.start, end=to.start)


def drop_heads(draft: Draft, topic_id: TopicId) -> None:
    """Tiering was switched off. The next generation voids the uploads that are on their way."""
    for partition in sliced(draft.partitions(topic_id)):
        draft.set_partition(topic_id, replace(partition, head=Head(generation=partition.head.generation + 1)))


def set_claim(draft: Draft, _: RaftIndex, command: SetClaim) -> ErrorCode:
    if command.replaces != draft.claim.token:
        return ErrorCode.INVALID_UPDATE_VERSION
    draft.claim = command.claim
    return ErrorCode.NONE
