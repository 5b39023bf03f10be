"""The members of a consumer group, with the indexes that spare a request any scan of them.

Pure. Invariant: the indexes count the current profiles and holdings, so only `Roster` changes these.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from math import inf
from typing import Final

from raftkafka.coordinators.rules.groups.consumer.partitions import NOTHING, Grants, Partitions
from raftkafka.coordinators.rules.groups.consumer.values import Holding, MemberState, Profile
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import MemberId, PartitionIndex, TopicId

NO_PROFILE: Final = Profile()
NO_HOLDING: Final = Holding(
    epoch=0, previous_epoch=-1, state=MemberState.STABLE, assigned=NOTHING, revoking=NOTHING, unreported=NOTHING
)


@mutable
class Member:
    """The fields from `software` on are not stored. Both deadlines are loop times: `session_ends_s` for the next
    heartbeat, and `step_ends_s` for the member's next step in a rebalance.
    """

    member_id: MemberId
    profile: Profile
    target: Partitions
    holding: Holding
    software: tuple[str, str] = ("", "")
    session_ends_s: float = inf
    step_ends_s: float = inf
    is_resubscribed: bool = False
    """True from a change of its subscription until its holding is compared with it."""
    has_new_subscription: bool = False
    """True from a change of its subscription until its next step, even if that step must wait for a release."""

    @property
    def is_classic(self) -> bool:
        return bool(self.profile.protocols)


class Roster:
    """The members in join order, which keeps outcomes deterministic. Treat public attributes as read-only."""

    def __init__(self) -> None:
        self.classic = 0
        """The number of members with the classic protocol."""
        self.regexes: dict[str, int] = {}
        self.name_sets: dict[frozenset[str], int] = {}
        self._members: dict[MemberId, Member] = {}
        self._static: dict[str, Member] = {}
        self._holders: dict[TopicId, dict[PartitionIndex, int]] = {}
        """A partition has several holders only if a classic leader has assigned it twice."""
        self._assignors: dict[str, int] = {}
        self._protocols: dict[str, int] = {}
        self._stable_at: dict[int, int] = {}
        self._shared: dict[frozenset[str], frozenset[str]] = {}

    def __iter__(self) -> Iterator[Member]:
        return iter(list(self._members.values()))

    def __len__(self) -> int:
        return len(self._members)

    def __contains__(self, member: Member) -> bool:
        return self._members.get(member.member_id) is member

    def get(self, member_id: MemberId) -> Member | None:
        return self._members.get(member_id)

    def of_instance(self, instance_id: str | None) -> Member | None:
        return None if instance_id is None else self._static.get(instance_id)

    def named(self, member_id: MemberId, instance_id: str | None) -> Member:
        """The member that a request names.

        Raises:
            ApiError: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID.
        """
        member = self._members.get(member_id) if instance_id is None else self._static.get(instance_id)
        if member is None:
            name = f"member {member_id}" if instance_id is None else f"instance {instance_id}"
            raise ApiError(ErrorCode.UNKNOWN_MEMBER_ID, f"The group has no {name[:200]}.")
        if member.member_id != member_id:
            raise ApiError(ErrorCode.FENCED_INSTANCE_ID, f"Member {member.member_id[:200]} now has this instance id.")
        return member

    def holders(self, topic: TopicId) -> Mapping[PartitionIndex, int]:
        """The number of holders of each partition that has one."""
        return self._holders.get(topic) or {}

    def are_stable_at(self, epoch: int) -> bool:
        return self._stable_at.get(epoch, 0) == len(self._members)

    def assignor(self, configured: tuple[str, ...]) -> str:
        """The one that most members name. The order of `configured` decides a tie."""
        return max(configured, key=lambda name: self._assignors.get(name, 0))

    def support_all(self, protocols: Iterable[JoinGroupProtocol]) -> bool:
        """Whether every classic member supports one of these protocols."""
        return any(self._protocols.get(each.name, 0) == self.classic for each in protocols)

    def shared(self, topics: frozenset[str]) -> frozenset[str]:
        """An equal set that members already have, if there is one: a thousand of them may name a thousand topics."""
        return self._shared.get(topics, topics)

    def add(self, member: Member) -> None:
        self._members[member.member_id] = member
        self._count_profile(member, 1)
        self._count_holding(member.holding, 1)

    def remove(self, member: Member) -> None:
        del self._members[member.member_id]
        self._count_profile(member, -1)
        self._count_holding(member.holding, -1)

    def rename(self, member: Member, member_id: MemberId) -> None:
        del self._members[member.member_id]
        member.member_id = member_id
        self._members[member_id] = member

    def set_profile(self, member: Member, profile: Profile) -> None:
        self._count_profile(member, -1)
        member.profile = profile
        self._count_profile(member, 1)

    def set_holding(self, member: Member, holding: Holding) -> None:
        old, member.holding = member.holding, holding
        self._count_holding(old, -1, but=holding)
        self._count_holding(holding, 1, but=old)

    def _count_profile(self, member: Member, by: int) -> None:
        profile = member.profile
        if profile.instance_id is not None:
            if by > 0:
                self._static[profile.instance_id] = member
            else:
                del self._static[profile.instance_id]
        if _count(self.name_sets, profile.topics, by):
            self._shared.setdefault(profile.topics, profile.topics)
        else:
            del self._shared[profile.topics]
        if profile.regex:
            _count(self.regexes, profile.regex, by)
        if profile.assignor is not None:
            _count(self._assignors, profile.assignor, by)
        self.classic += by * member.is_classic
        for name in {each.name for each in profile.protocols}:
            _count(self._protocols, name, by)

    def _count_holding(self, holding: Holding, by: int, *, but: Holding = NO_HOLDING) -> None:
        """Skips the topics that `but` shares with the holding."""
        if holding.state is MemberState.STABLE:
            _count(self._stable_at, holding.epoch, by)
        self._count_holders(holding.assigned, by, but.assigned)
        self._count_holders(holding.revoking, by, but.revoking)

    def _count_holders(self, grants: Grants, by: int, but: Grants) -> None:
        if grants is but:
            return
        for topic, indexes in grants.items():
            if indexes is but.get(topic):
                continue
            holders = self._holders.get(topic)
            if holders is None:
                self._holders[topic] = dict.fromkeys(indexes, by)
                continue
            for index in indexes:
                if count := holders.get(index, 0) + by:
                    holders[index] = count
                else:
                    del holders[index]
            if not holders:
                del self._holders[topic]


def _count[K](counts: dict[K, int], key: K, by: int) -> int:
    if count := counts.get(key, 0) + by:
        counts[key] = count
    else:
        del counts[key]
    return count
