"""The group leader's duties: assign partitions and detect topic changes."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.group.assignors import Assignor, Member
from raftkafka.client.consumer.group.assignors.values import PartitionCounts, ReplicaRacks
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.group_members import JoinGroupResponse
from raftkafka.model.consumer_protocol import Assignment, decode_subscription, encode_assignment
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.model.ids import MemberId, NodeId, PartitionIndex

SETTLE_S: Final = 5.0
"""How long the leader waits for metadata of topics that only other members subscribe to."""

GONE_FOR_S: Final = 1.0
"""A topic counts as deleted once it has been missing this long: a lagging node may not know a new topic yet."""


class Leading:
    """`track` makes the router ask for topics besides those that are read."""

    def __init__(
        self, *, router: Router, assignors: Iterable[Assignor], track: Callable[[frozenset[str]], None]
    ) -> None:
        self._router = router
        self._assignors = {assignor.name: assignor for assignor in assignors}
        self._track = track
        self._counts: dict[str, int] | None = None
        self._gone_since: float | None = None
        self._broker_racks: dict[NodeId, str] = {}
        """Includes brokers that are down, so that a restart moves no partitions."""
        self._placed: ReplicaRacks | None = None
        """The replica racks at the time of this member's rack-aware assignment."""

    def resign(self) -> None:
        """Stop acting as the group leader."""
        self._counts = None
        self._track(frozenset())

    async def assign(self, joined: JoinGroupResponse) -> Mapping[MemberId, bytes]:
        """Return each member's assignment; empty if a static leader rejoined and assignment is skipped (KIP-814).

        Raises:
            ApiError: a subscription cannot be decoded, or the chosen protocol is not among this member's assignors.
        """
        assignor = self._assignors.get(joined.protocol_name or "")
        if assignor is None:
            raise ApiError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, f"there is no assignor {joined.protocol_name!r} here")
        members = [_member(each.member_id, each.group_instance_id, each.metadata) for each in joined.members]
        topics = frozenset(topic for member in members for topic in member.topics)
        self._track(topics)
        self._router.track(topics)
        await self._router.wait_until(lambda: all(self._settled(topic) for topic in topics), timeout_s=SETTLE_S)
        counts = {topic: self._count(topic) for topic in sorted(topics)}
        self._counts, self._gone_since = counts, None
        if joined.skip_assignment:
            return {}
        existing = {topic: count for topic, count in counts.items() if count}
        racks = self._racks(existing)
        self._placed = racks if any(member.rack for member in members) else None
        spread = assignor.assign(PartitionCounts(existing, racks), members)
        return {MemberId(member_id): _share(partitions) for member_id, partitions in spread.items()}

    def topics_changed(self) -> bool:
        """Whether a subscribed topic was created, expanded, deleted or moved to other racks since the last assignment."""
        if self._counts is None:
            return False
        counts = {topic: self._count(topic) for topic in self._counts}
        gone = [topic for topic, count in self._counts.items() if count and not counts[topic]]
        if any(count != self._counts[topic] for topic, count in counts.items() if topic not in gone):
            return True
        now = asyncio.get_running_loop().time()
        if not gone:
            if self._placed is not None and self._placed != self._racks([topic for topic in counts if counts[topic]]):
                return True
            self._gone_since = None
        elif self._gone_since is None:
            self._gone_since = now
        return self._gone_since is not None and now - self._gone_since >= GONE_FOR_S

    def missing(self, topics: Iterable[str]) -> bool:
        """Whether any of these topics, or of the group's, is missing from the view."""
        return any(not self._count(topic) for topic in {*topics, *(self._counts or ())})

    def _racks(self, topics: Iterable[str]) -> ReplicaRacks:
        """The racks of each partition's replicas, ignoring brokers without a rack."""
        view, racks = self._router.view, self._broker_racks
        for node_id, broker in view.brokers.items():
            if broker.rack:
                racks[node_id] = broker.rack
            else:
                racks.pop(node_id, None)
        return {
            TopicPartition(topic, number): frozenset(racks[node] for node in partition.replicas if node in racks)
            for topic in topics
            if racks and (known := view.topic(topic)) is not None
            for number, partition in enumerate(known.partitions)
        }

    def _settled(self, topic: str) -> bool:
        return self._router.view.topic(topic) is not None or self._router.view.error(topic) is not ErrorCode.NONE

    def _count(self, topic: str) -> int:
        known = self._router.view.topic(topic)
        return 0 if known is None or self._router.view.error(topic) is not ErrorCode.NONE else len(known.partitions)


def _member(member_id: MemberId, group_instance_id: str | None, metadata: bytes) -> Member:
    try:
        subscription = decode_subscription(metadata)
    except ProtocolError as error:
        raise ApiError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, f"member {member_id!r}: {error}") from error
    return Member(
        member_id=member_id,
        group_instance_id=group_instance_id,
        topics=subscription.topics,
        owned=tuple(TopicPartition(*each) for each in subscription.owned_partitions),
        generation=subscription.generation_id,
        user_data=subscription.user_data,
        rack=subscription.rack_id or None,
    )


def _share(partitions: Iterable[TopicPartition]) -> bytes:
    return encode_assignment(
        Assignment(partitions=tuple((topic, PartitionIndex(number)) for topic, number in partitions))
    )
