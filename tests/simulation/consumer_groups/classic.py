"""A member with the classic protocol. An eager one releases everything before it joins; a cooperative one keeps its
partitions, and joins again after it has released those that its assignment lacks (KIP-429).
"""

from __future__ import annotations

import asyncio
from contextlib import AbstractContextManager
from math import inf
from random import Random
from typing import Any, Final

from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.model import consumer_protocol
from raftkafka.model.api.group_members import (
    Heartbeat,
    JoinGroup,
    JoinGroupProtocol,
    JoinGroupResponse,
    LeaveGroup,
    LeavingMember,
    SyncGroup,
    SyncGroupAssignment,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_GENERATION, NO_MEMBER, GenerationId, MemberId, PartitionIndex
from tests.simulation.consumer_groups.group import MOVED, Group
from tests.simulation.consumer_groups.history import Place
from tests.simulation.consumer_groups.member import NOTHING, Member
from tests.simulation.consumer_groups.topics import LASTING, PASSING, Subscription, some_subscription
from tests.simulation.mutations import _replaced

E = ErrorCode
BEAT_S: Final = 0.3
PROTOCOL: Final = "by-turns"
_EVERYTHING: Final = Subscription((*LASTING, PASSING))


def noting_new_members(group: Group) -> AbstractContextManager[None]:
    """Record when the coordinator adds a member. A classic member cannot learn that from a response."""

    def make(original: Any) -> Any:
        def add(self: ConsumerMembership, member_id: MemberId) -> Any:
            group.history.added_at[member_id] = group.now
            return original(self, member_id)

        return add

    return _replaced(ConsumerMembership, "add", make)


class Classic(Member):
    is_classic = True

    def __init__(self, group: Group, random: Random, *, label: str, instance_id: str | None, kafka: bool) -> None:
        super().__init__(group, random, label=label, instance_id=instance_id, kafka=kafka)
        self.is_cooperative = random.random() < 0.6
        self._is_fenced = False
        self._must_join = True
        self._shared_out: list[Place] | None = None
        """The partitions that existed when this member, as the leader, assigned them."""

    async def take_part(self) -> None:
        self.tell(
            f"starts as a classic member, {'cooperative' if self.is_cooperative else 'eager'}: {self.subscription}"
        )
        while not self.is_leaving and not self._is_fenced:
            if self._must_join:
                await self._rebalance()
                continue
            await self._rest(BEAT_S)
            await self._beat()
            if self.group.misbehaves(self.random, 0.05 * BEAT_S):
                self.subscription, self._must_join = some_subscription(self.random, is_classic=True), True
                self.tell(f"changes to {self.subscription}")
            if self._shared_out is not None and self._shared_out != self.group.topics.places(_EVERYTHING):
                self._must_join = True
        self.tell("ends")
        self._end_stint()
        if self.instance_id is None and self.member_id:
            leaving = (LeavingMember(member_id=self.member_id),)
            await self.link.ask(LeaveGroup(group_id=self.group.group_id, members=leaving))

    async def _beat(self) -> None:
        await self.link.find()
        asked_at = self.group.now
        if await self._ask(Heartbeat(**self._identity(), generation_id=GenerationId(self.epoch))) is not None:
            self._confirm(asked_at, settled_at=asked_at)

    async def _rebalance(self) -> None:
        group = self.group
        if not self.is_cooperative and self.owned:
            await self._own(NOTHING)
        await self.link.find()
        joined_at, is_new = group.now, self.stint is None
        joined = await self._ask(self._joining(), timeout_s=group.rebalance_s + 1)
        if joined is None:
            return
        self.member_id = joined.member_id
        self._shared_out, is_complete = None, True
        shares: tuple[SyncGroupAssignment, ...] = ()
        if joined.leader == self.member_id and not joined.skip_assignment:
            shares, is_complete = self._share_out(joined)
        sync = SyncGroup(
            **self._identity(),
            generation_id=joined.generation_id,
            protocol_type=joined.protocol_type,
            protocol_name=joined.protocol_name,
            assignments=shares,
        )
        asked_at = group.now
        synced = await self._ask(sync, timeout_s=group.rebalance_s + 1)
        if synced is None:
            return
        assigned = self._decoded(synced.assignment)
        self.tell(
            f"generation {joined.generation_id} under {joined.leader!r}, is assigned {group.topics.text(assigned)}"
        )
        if self._was_passed_over(joined.generation_id) or self._was_added_again():
            self._end_stint()
        self._confirm(joined_at, settled_at=joined_at)
        self._take_epoch(joined.generation_id, joined_at)
        self._hold(self.owned | assigned, asked_at)
        group.actions["revocations"] += len(self.owned - assigned)
        # A static member gets its predecessor's assignment, whatever it has subscribed to.
        self._must_join = bool(self.owned - assigned) or not is_complete or (is_new and self.instance_id is not None)
        await self._own(assigned)

    def _was_passed_over(self, generation: int) -> bool:
        """As in Kafka, a static member that misses the rebalance timeout loses its partitions, but stays a member."""
        is_late = self.stint is not None and self.stint.safe_until < self.group.now
        return is_late and self.instance_id is not None and generation > self.epoch + 1

    def _was_added_again(self) -> bool:
        """As in Kafka, a consumer group admits a removed dynamic member under its old id, without an error."""
        added_at = self.group.history.added_at.get(self.member_id, -inf)
        return self.stint is not None and added_at > max(self.stint.began_at, self.stint.safe_until)

    async def _own(self, places: frozenset[Place]) -> None:
        await asyncio.sleep(self._callback_s())
        self.owned = places
        self._hold(places, self.group.now)

    def _share_out(self, joined: JoinGroupResponse) -> tuple[tuple[SyncGroupAssignment, ...], bool]:
        """The leader's assignment, and whether it is complete: a partition that another member owns goes to nobody."""
        wishes = {each.member_id: consumer_protocol.decode_subscription(each.metadata) for each in joined.members}
        shares: dict[Any, list[tuple[str, PartitionIndex]]] = {each: [] for each in sorted(wishes)}
        self._shared_out, is_complete = self.group.topics.places(_EVERYTHING), True
        for turn, place in enumerate(self._shared_out):
            named = self._named(place)
            if readers := [each for each in shares if named[0] in wishes[each].topics]:
                reader = readers[turn % len(readers)]
                if any(named in wish.owned_partitions for other, wish in wishes.items() if other != reader):
                    is_complete = False
                else:
                    shares[reader].append(named)
        encode, assignment = consumer_protocol.encode_assignment, consumer_protocol.Assignment
        rows = [
            SyncGroupAssignment(member_id=member_id, assignment=encode(assignment(partitions=tuple(share))))
            for member_id, share in shares.items()
        ]
        return tuple(rows), is_complete

    # Requests

    async def _ask(self, request: Any, *, timeout_s: float = 1.5) -> Any:
        """The response if it has no error. Otherwise the member reacts as Java's client does."""
        response = await self.link.ask(request, timeout_s=timeout_s)
        if response is not None and response.error_code is E.NONE:
            return response
        code = None if response is None else response.error_code
        self.tell(f"{type(request).__name__}: {'no response' if code is None else code.name}")
        if code in MOVED:
            await self.link.look_again()
        elif code is E.MEMBER_ID_REQUIRED:
            self.member_id = response.member_id
        elif code is E.REBALANCE_IN_PROGRESS:
            self._must_join = True
        elif code in (E.ILLEGAL_GENERATION, E.UNKNOWN_MEMBER_ID):
            if code is E.UNKNOWN_MEMBER_ID:
                self._note_fenced(code)
                self.member_id = NO_MEMBER
            self._end_stint()
            self._must_join = True
        elif code is not None:
            self._is_fenced = True
            if code is not E.FENCED_INSTANCE_ID:
                self._note_unexpected(response)
        return None

    def _identity(self) -> dict[str, Any]:
        return {"group_id": self.group.group_id, "member_id": self.member_id, "group_instance_id": self.instance_id}

    def _joining(self) -> JoinGroup:
        subscription = consumer_protocol.Subscription(
            topics=self.subscription.names,
            owned_partitions=tuple(self._named(each) for each in self.owned),
            generation_id=NO_GENERATION if self.stint is None else GenerationId(self.epoch),
        )
        return JoinGroup(
            **self._identity(),
            session_timeout_ms=int(self.group.session_s * 1000),
            rebalance_timeout_ms=int(self.group.rebalance_s * 1000),
            protocol_type=consumer_protocol.PROTOCOL_TYPE,
            protocols=(JoinGroupProtocol(name=PROTOCOL, metadata=consumer_protocol.encode_subscription(subscription)),),
        )

    def _named(self, place: Place) -> tuple[str, PartitionIndex]:
        return self.group.topics.name_of(place.topic_id), PartitionIndex(place.partition)

    def _decoded(self, assignment: bytes) -> frozenset[Place]:
        """Without deleted topics, and without those that only a predecessor with the consumer protocol could read."""
        named = consumer_protocol.decode_assignment(assignment).partitions if assignment else ()
        id_of = self.group.topics.id_of
        return frozenset(Place(topic, at) for name, at in named if _EVERYTHING.covers(name) and (topic := id_of(name)))
