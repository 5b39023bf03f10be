"""Who may commit and fetch the offsets of a consumer group.

Pure. Invariant (G3): a commit with an epoch from before the partition's last grant is refused.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import Topics
from raftkafka.coordinators.rules.groups.consumer.values import Holding
from raftkafka.coordinators.rules.groups.records import OffsetRecord
from raftkafka.model.api.committed_offsets import OffsetFetchGroup
from raftkafka.model.commit_table import CommitTable
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_GENERATION, NO_MEMBER, MemberId, PartitionIndex, TopicId

_E: Final = ErrorCode

IsOutdated = Callable[[TopicId, PartitionIndex], bool]


def why_not_commit(
    group: ConsumerMembership,
    request: CommitTable,
    records: Iterable[OffsetRecord],
    topics: Topics,
    *,
    in_transaction: bool,
    knows_epochs: bool,
) -> ErrorCode:
    """`knows_epochs` is false for a version of OffsetCommit that is older than this protocol."""
    epoch = request.generation_id
    if group.is_dead:
        return _E.COORDINATOR_NOT_AVAILABLE
    is_anonymous = epoch == NO_GENERATION and request.member_id == NO_MEMBER and request.group_instance_id is None
    if (epoch < 0 and not group.members) or (in_transaction and is_anonymous):
        return _E.NONE
    member = group.members.get(request.member_id)
    if member is None:
        return _E.UNKNOWN_MEMBER_ID
    if not (knows_epochs or in_transaction or member.is_classic):
        return _E.UNSUPPORTED_VERSION
    holding = member.holding
    if epoch == holding.epoch:
        return _E.NONE
    # An epoch may rise while a commit is on its way. That is harmless for partitions that the member has kept.
    if epoch < holding.epoch and all(_held_since(holding, each, topics) <= epoch for each in records):
        return _E.NONE
    return _E.ILLEGAL_GENERATION if member.is_classic or in_transaction else _E.STALE_MEMBER_EPOCH


def _held_since(holding: Holding, record: OffsetRecord, topics: Topics) -> int:
    """The epoch of the grant; the member's own epoch if it does not hold the partition."""
    if (shape := topics.shape(record.topic)) is not None:
        for grants in (holding.assigned, holding.revoking):
            if (epoch := grants.get(shape.topic_id, {}).get(record.partition)) is not None:
                return epoch
    return holding.epoch


def outdated_commits(group: ConsumerMembership, member_id: MemberId, topics: Topics) -> IsOutdated | None:
    """A test for the member's commits; None unless it still holds partitions of a deleted topic.

    A client commits these by name when it releases them, and the name may by then be that of a new topic. A commit is
    outdated if the member holds its partition's number in a deleted topic, and does not hold the partition itself.
    """
    if (member := group.members.get(member_id)) is None:
        return None
    held = member.holding.assigned, member.holding.revoking
    gone = {
        index
        for grants in held
        for topic_id in grants
        if topics.name_of(topic_id) is None
        for index in grants[topic_id]
    }
    if not gone:
        return None
    return lambda topic_id, index: index in gone and not any(index in grants.get(topic_id, ()) for grants in held)


def why_not_fetch(group: ConsumerMembership, wanted: OffsetFetchGroup) -> ErrorCode:
    if wanted.member_id is None and wanted.member_epoch < 0:
        return _E.NONE
    member = group.members.get(wanted.member_id or NO_MEMBER)
    if member is None:
        return _E.UNKNOWN_MEMBER_ID
    if wanted.member_epoch == member.holding.epoch:
        return _E.NONE
    return _E.ILLEGAL_GENERATION if member.is_classic else _E.STALE_MEMBER_EPOCH
