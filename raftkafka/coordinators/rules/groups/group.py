"""One group: its membership and its offsets, and the decisions that concern both.

Pure. *Decide, commit, apply*: offset changes are returned as records, and become visible once they are
committed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.effects import GroupLimits, GroupState, Now
from raftkafka.coordinators.rules.groups.live_topics import WITHOUT_METADATA, LiveTopics
from raftkafka.coordinators.rules.groups.offsets import NO_TOPICS, CommittedOffsets, TopicPartitionTuple
from raftkafka.coordinators.rules.groups.records import (
    COPIED_EPOCH,
    CommittedOffset,
    GroupLogRecord,
    GroupRecord,
    OffsetRecord,
)
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.model import consumer_protocol
from raftkafka.model.api import committed_offsets as api
from raftkafka.model.api.groups import DescribedGroup, DescribedMember, ListedGroup
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_EPOCH, NO_TIMESTAMP, GroupId, Offset, PartitionIndex, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced

_E = ErrorCode
_PLACES_PER_STEP = 500

StartOf = Callable[[TopicIdPartition], Offset]
"""Returns the earliest offset of an added partition."""


def from_zero(_: TopicIdPartition) -> Offset:
    """The `StartOf` of logs from which nothing was deleted."""
    return Offset(0)


@frozen
class DeleteDecision:
    error_code: ErrorCode = ErrorCode.NONE
    records: tuple[OffsetRecord, ...] = ()
    topics: tuple[api.OffsetDeleteTopicResponse, ...] = ()


class Group:
    """The membership changes its kind in a migration, and the offsets stay. The driver keeps in `written` how far its
    journal must be committed for the log to have the membership.
    """

    def __init__(self, group_id: GroupId, limits: GroupLimits, live: LiveTopics = WITHOUT_METADATA) -> None:
        self.group_id = group_id
        self.membership: ClassicMembership | ConsumerMembership | ShareMembership = ClassicMembership(limits)
        self.written = 0
        self.offsets = CommittedOffsets(live=live)

    @property
    def is_nothing(self) -> bool:
        """Whether the group has no state to keep: no members, pending members or offsets."""
        return self.membership.is_idle and not self.offsets

    @property
    def version(self) -> object:
        """Differs after any change of the members or their subscriptions."""
        return self.membership, self.membership.state, self.membership.generation

    # Offsets

    def fetch(
        self, wanted: api.OffsetFetchGroup, *, require_stable: bool = False, start_of: StartOf = from_zero
    ) -> api.OffsetFetchGroupResponse:
        """The offsets as they are at the time of the call; may pause after that.

        `require_stable` withholds offsets that an open transaction is about to replace (KIP-447).
        """
        names = None if wanted.topics is None else {each.name for each in wanted.topics}
        asked: dict[str, list[api.OffsetFetchPartitionResponse]] = {}
        with self.offsets.view(names, require_stable=require_stable) as known:
            places: Iterable[tuple[str, Iterable[PartitionIndex] | None]]
            if wanted.topics is None:
                places = ((name, None) for name in sorted(known))
            else:
                places = ((each.name, each.partitions) for each in wanted.topics)
            for name, named in sliced(places):
                offsets, ids = known.get(name, {}), self.offsets.live.ids(name)
                partitions = _live_partitions(offsets, ids) if named is None else named
                if partitions or named is not None:
                    rows = [_fetched(offsets, each, ids, start_of) for each in sliced(partitions)]
                    asked.setdefault(name, []).extend(rows)
        topics = [
            api.OffsetFetchTopicResponse(name=name, partitions=tuple(rows)) for name, rows in sliced(asked.items())
        ]
        return api.OffsetFetchGroupResponse(group_id=self.group_id, topics=tuple(topics))

    def decide_delete_offsets(self, request: api.OffsetDelete) -> DeleteDecision:
        """KIP-496: while the group has members, only offsets of unsubscribed topics can be deleted.

        May pause. The decision holds as long as `version` stays the same.
        """
        membership = self.membership
        membership.subscriptions.read()
        subscribed: frozenset[str] | None = NO_TOPICS
        if membership.state is GroupState.DEAD or isinstance(membership, ShareMembership):
            return DeleteDecision(error_code=_E.GROUP_ID_NOT_FOUND)
        if membership.state is not GroupState.EMPTY:
            if membership.protocol_type != consumer_protocol.PROTOCOL_TYPE:
                return DeleteDecision(error_code=_E.NON_EMPTY_GROUP)
            subscribed = membership.subscriptions.topics
        places: dict[TopicPartitionTuple, None] = {}
        topics: list[api.OffsetDeleteTopicResponse] = []
        for topic in sliced(request.topics):
            # If the subscriptions are unknown, treat every topic as subscribed.
            refusal = _E.GROUP_SUBSCRIBED_TO_TOPIC if subscribed is None or topic.name in subscribed else _E.NONE
            rows: list[api.OffsetDeletePartitionResponse] = []
            for each in sliced(topic.partitions):
                rows.append(api.OffsetDeletePartitionResponse(partition=each, error_code=refusal))
                if refusal is _E.NONE and self.offsets.has(topic.name, each):
                    places[topic.name, each] = None
            topics.append(api.OffsetDeleteTopicResponse(name=topic.name, partitions=tuple(rows)))
        return DeleteDecision(records=tuple(self.tombstones(sliced(places))), topics=tuple(topics))

    def expired(
        self, *, retention_ms: int, now: Now, among: list[TopicPartitionTuple] | None = None
    ) -> list[TopicPartitionTuple]:
        """The offsets that are unused for `retention_ms` (KIP-211). Never pauses.

        Offsets of a stable group expire only once its subscriptions are read.
        """
        membership = self.membership
        since_ms, spared = NO_TIMESTAMP, NO_TOPICS
        # Without a protocol type the assignment is manual, and each offset expires relative to its own commit time.
        if membership.protocol_type is not None:
            if membership.state is GroupState.EMPTY:
                since_ms = membership.state_since_ms
            elif membership.state is GroupState.STABLE and (topics := membership.subscriptions.topics) is not None:
                spared = topics
            else:
                return []
        return self.offsets.expired(
            now_ms=now.wall_ms, retention_ms=retention_ms, since_ms=since_ms, spared=spared, among=among
        )

    def expiry(self, *, retention_ms: int, now: Now) -> tuple[list[TopicPartitionTuple], bool]:
        """The `expired` offsets, and whether the group ends with them. May pause.

        The second result holds when the call returns. The offsets must be checked again before they are removed.
        """
        membership, offsets = self.membership, self.offsets
        before = self.version, offsets.appends
        places = offsets.places
        over: list[TopicPartitionTuple] = []
        for start in sliced(range(0, len(places), _PLACES_PER_STEP)):
            over += self.expired(retention_ms=retention_ms, now=now, among=places[start : start + _PLACES_PER_STEP])
        is_unchanged = before == (self.version, offsets.appends)
        return over, is_unchanged and membership.is_idle and len(over) == len(places)

    def tombstones(self, places: Iterable[TopicPartitionTuple]) -> list[OffsetRecord]:
        return [
            OffsetRecord(group_id=self.group_id, topic=topic, partition=partition, value=None)
            for topic, partition in places
        ]

    # The group as a whole

    def why_not_delete(self) -> ErrorCode:
        state = self.membership.state
        if state is GroupState.DEAD:
            return _E.GROUP_ID_NOT_FOUND
        return _E.NONE if state is GroupState.EMPTY else _E.NON_EMPTY_GROUP

    def deletion(self) -> tuple[GroupLogRecord, ...]:
        """Tombstones for the group and all its offsets, including those in flight. May pause."""
        offsets = self.tombstones(sliced(self.offsets.places))
        if not isinstance(self.membership, ClassicMembership):
            return (*offsets, *self.membership.tombstones())
        return (*offsets, GroupRecord(group_id=self.group_id, value=None))

    def listed(self) -> ListedGroup:
        membership = self.membership
        return ListedGroup(
            group_id=self.group_id,
            protocol_type=membership.protocol_type or "",
            group_state=membership.state.value,
            group_type="classic" if isinstance(membership, ClassicMembership) else membership.protocol_type,
        )

    def described(self, *, include_history: bool) -> DescribedGroup:
        """As in Kafka, members of a rebalancing group are shown without metadata, because no protocol is selected.
        A group of another kind is shown as one that does not exist.
        """
        membership = self.membership
        if not isinstance(membership, ClassicMembership):
            return DescribedGroup(group_id=self.group_id, group_state=GroupState.DEAD.value)
        stable = membership.state is GroupState.STABLE
        protocol = (membership.protocol or "") if stable else ""
        return DescribedGroup(
            group_id=self.group_id,
            group_state=membership.state.value,
            protocol_type=membership.protocol_type or "",
            protocol_data=protocol,
            generation_id=membership.generation,
            members=tuple(
                [
                    DescribedMember(
                        member_id=each.member_id,
                        group_instance_id=each.group_instance_id,
                        client_id=each.client_id,
                        client_host=each.client_host,
                        member_metadata=each.metadata(protocol) if stable else b"",
                        member_assignment=each.assignment,
                    )
                    for each in membership.members
                ]
            ),
            history=tuple(membership.history) if include_history else (),
        )


def _live_partitions(
    offsets: dict[PartitionIndex, CommittedOffset | None], live_ids: tuple[TopicId, ...]
) -> list[PartitionIndex]:
    return sorted([partition for partition, value in offsets.items() if value is None or value.topic_id in live_ids])


def _fetched(
    offsets: dict[PartitionIndex, CommittedOffset | None],
    partition: PartitionIndex,
    live_ids: tuple[TopicId, ...],
    start_of: StartOf,
) -> api.OffsetFetchPartitionResponse:
    value = offsets.get(partition)
    if value is None:
        code = _E.UNSTABLE_OFFSET_COMMIT if partition in offsets else _E.NONE
        return api.OffsetFetchPartitionResponse(partition=partition, error_code=code)
    if value.topic_id not in live_ids:
        return api.OffsetFetchPartitionResponse(partition=partition)
    return api.OffsetFetchPartitionResponse(
        partition=partition,
        committed_offset=start_of(TopicIdPartition(value.topic_id, partition)) if value.is_start else value.offset,
        committed_leader_epoch=NO_EPOCH if value.leader_epoch == COPIED_EPOCH else value.leader_epoch,
        metadata=value.metadata,
    )
