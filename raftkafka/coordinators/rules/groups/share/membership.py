"""One share group at its coordinator: its members, its epoch, and the states of its partitions.

Pure. A step changes the state at once and leaves records for `take_records`, as in `ConsumerMembership`.
Invariant: the group epoch rises whenever an assignment may change.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from dataclasses import field
from math import inf
from typing import Final

from raftkafka.coordinators.rules.groups.consumer.values import FIRST_EPOCH
from raftkafka.coordinators.rules.groups.effects import GroupState, Now
from raftkafka.coordinators.rules.groups.history import event, new_history
from raftkafka.coordinators.rules.groups.share.assignor import Subscribed, assignment, crowded_now, is_large
from raftkafka.coordinators.rules.groups.share.records import Kind, Profile, ShareRecord
from raftkafka.coordinators.rules.groups.share.states import ShareStates
from raftkafka.coordinators.rules.groups.subscriptions import Subscriptions
from raftkafka.model.api.consumer_groups import JOIN_EPOCH, NamedPartitions
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import NO_TIMESTAMP, GenerationId, GroupId, MemberId, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced

UNKNOWN_EPOCH: Final = -1
"""Member epochs are not stored. A member that was loaded from the log may have any epoch up to the group's."""
CROWDS_INTERVAL_S: Final = 1.0
"""How often a large team looks for crowded partitions."""
FORMER_NAMES_MAX: Final = 1_000


@mutable
class ShareMember:
    """Only `profile` is stored. `session_ends_s` is a loop time."""

    member_id: MemberId
    profile: Profile
    epoch: int = UNKNOWN_EPOCH
    previous_epoch: int = UNKNOWN_EPOCH
    software: tuple[str, str] = ("", "")
    session_ends_s: float = inf


@mutable
class Team:
    """The members with one subscription, and its topics as they were at `version` of the node's catalog."""

    member_ids: list[MemberId]
    topics: list[Subscribed]
    version: int = -1
    crowded: tuple[TopicIdPartition, ...] = ()
    found_crowded: tuple[TopicIdPartition, ...] = ()
    crowds_due_s: float = 0.0

    def find_crowds(self, unfinished: Callable[[TopicIdPartition], int], now_s: float) -> None:
        """May pause, so it leaves the change of the assignments to `share_crowds`."""
        if now_s >= self.crowds_due_s and is_large(len(self.member_ids), self.topics):
            self.crowds_due_s = now_s + CROWDS_INTERVAL_S
            self.found_crowded = crowded_now(self.crowded, self.topics, unfinished)

    def assignment_of(self, member_id: MemberId) -> tuple[NamedPartitions, ...]:
        """May pause."""
        return assignment(member_id, self.member_ids.index(member_id), len(self.member_ids), self.topics, self.crowded)


@mutable
class FormerNames:
    """The subscriptions of teams that have ended, as in a deploy. A topic may be created, or created again, before the
    next team joins. They are not stored, and a limited number of them is kept.
    """

    names: set[str] = field(default_factory=set)

    def add(self, names: frozenset[str]) -> None:
        if len(self.names) + len(names) > FORMER_NAMES_MAX:
            self.names.clear()
        self.names |= names


class ShareMembership:
    """The members of one share group. `generation` is the group epoch. Treat public attributes as read-only."""

    protocol_type: Final = "share"
    is_idle: Final = False
    """A share group never expires: its state says which records are still to be done."""
    state_since_ms: Final = NO_TIMESTAMP
    subscriptions: Final = Subscriptions()

    def __init__(self, group_id: GroupId) -> None:
        self.group_id = group_id
        self.generation = GenerationId(FIRST_EPOCH)
        self.by_id: dict[MemberId, ShareMember] = {}
        self.teams: dict[frozenset[str], Team] = {}
        self.former = FormerNames()
        self.unconfirmed_deletions: set[TopicId] = set()
        """The topics whose offsets are deleted in memory, by a request that has failed. Its client will repeat it."""
        self.history = new_history()
        self.is_dead = False
        self.due_s = inf
        """A lower bound for the ends of the sessions."""
        self._rebalances = 0
        self._out: list[ShareRecord] = []
        self.states = ShareStates(group_id, self._out)

    # What every kind of group has

    @property
    def members(self) -> list[ShareMember]:
        return list(self.by_id.values())

    @property
    def state(self) -> GroupState:
        return GroupState.DEAD if self.is_dead else GroupState.STABLE if self.by_id else GroupState.EMPTY

    def take_rebalances(self) -> int:
        count, self._rebalances = self._rebalances, 0
        return count

    def die(self) -> None:
        self.is_dead = True

    def revive(self) -> None:
        self.is_dead = False

    def take_records(self) -> list[ShareRecord]:
        out = self._out.copy()
        self._out.clear()
        return out

    def tombstones(self) -> Iterator[ShareRecord]:
        """The records that delete an empty group. May pause. Loading drops the keys of a group without an epoch."""
        yield ShareRecord(kind=Kind.EPOCH, group_id=self.group_id)
        for topic_id in sliced(list(self.states.first_counts)):
            yield from self.states.tombstones(topic_id)

    # Members

    def sender(self, member_id: MemberId, epoch: int, max_size: int) -> ShareMember | None:
        """The member that has sent a heartbeat; None for a new one. It may have missed one response. Raises ApiError."""
        member = self.by_id.get(member_id)
        if member is None and len(self.by_id) >= max_size and epoch >= JOIN_EPOCH:
            raise ApiError(ErrorCode.GROUP_MAX_SIZE_REACHED, f"The group is full: group.share.max.size is {max_size}.")
        if member is None and epoch != JOIN_EPOCH:
            raise ApiError(ErrorCode.UNKNOWN_MEMBER_ID, f"The group has no member {member_id[:200]}.")
        if member is None or epoch <= JOIN_EPOCH or epoch in (member.epoch, member.previous_epoch):
            return member
        if member.epoch != UNKNOWN_EPOCH or epoch > self.generation:
            raise ApiError(ErrorCode.FENCED_MEMBER_EPOCH, f"The member's epoch is not {epoch}. It must join again.")
        return member

    def add(self, member_id: MemberId, profile: Profile) -> ShareMember:
        """Writes no record, so that loading can use it."""
        member = self.by_id[member_id] = ShareMember(member_id=member_id, profile=profile)
        self._enter_team(member)
        return member

    def update(self, member_id: MemberId, profile: Profile, now: Now) -> ShareMember:
        """Take what a member, or a new one, says about itself."""
        member = self.by_id.get(member_id)
        if member is None:
            member = self.add(member_id, profile)
            self.raise_epoch(f"member {member_id} joins", now)
        elif member.profile == profile:
            return member
        elif member.profile.topics != profile.topics:
            self._leave_team(member)
            member.profile = profile
            self._enter_team(member)
            self.raise_epoch(f"member {member_id} changes its subscription", now)
        member.profile = profile
        self._out.append(ShareRecord(kind=Kind.MEMBER, group_id=self.group_id, subject=member_id, value=profile))
        return member

    def remove(self, member: ShareMember, reason: str, now: Now) -> None:
        del self.by_id[member.member_id]
        self._leave_team(member)
        self._out.append(ShareRecord(kind=Kind.MEMBER, group_id=self.group_id, subject=member.member_id))
        self.raise_epoch(reason, now)

    def _enter_team(self, member: ShareMember) -> None:
        team = self.teams.setdefault(member.profile.topics, Team(member_ids=[], topics=[]))
        team.member_ids = sorted([*team.member_ids, member.member_id])

    def _leave_team(self, member: ShareMember) -> None:
        team = self.teams[member.profile.topics]
        team.member_ids = [each for each in team.member_ids if each != member.member_id]
        if not team.member_ids:
            del self.teams[member.profile.topics]
            self.former.add(member.profile.topics)

    def set_topics(self, team: Team, topics: list[Subscribed], version: int, now: Now, *, is_new: bool) -> None:
        """`is_new`: this step has made the team, and has raised the epoch already.

        A topic that the group first sees after it has subscribed to its name was created later. All its partitions count
        as added, so the group gets its first records.
        """
        if topics != team.topics:
            team.topics = topics
            earlier: list[Container[str]] = [
                self.former.names,
                *[names for names, each in self.teams.items() if each is not team or not is_new],
            ]
            for each in topics:
                if each.topic_id not in self.states.first_counts:
                    is_awaited = any(each.name in names for names in earlier)
                    self.states.know(each.topic_id, 0 if is_awaited else each.partition_count)
            if not is_new:
                loaded = "a new coordinator assigns the partitions"
                self.raise_epoch(loaded if team.version < 0 else "a subscribed topic is new, larger or deleted", now)
        team.version = version

    def share_crowds(self, team: Team, now: Now) -> None:
        if team.found_crowded != team.crowded:
            team.crowded = team.found_crowded
            self.raise_epoch("all members get a partition that has many jobs", now)

    def raise_epoch(self, reason: str, now: Now) -> None:
        self.generation = GenerationId(self.generation + 1)
        self._rebalances += 1
        self._out.append(ShareRecord(kind=Kind.EPOCH, group_id=self.group_id, value=self.generation))
        found = event(reason, generation=self.generation, state=self.state, members=len(self.by_id), now=now)
        self.history.append(found)

    # Timeouts

    def heard(self, member: ShareMember, session_timeout_ms: int, now_s: float) -> None:
        member.session_ends_s = now_s + session_timeout_ms / 1000
        self.due_s = min(self.due_s, member.session_ends_s)

    def expire(self, now: Now) -> None:
        for member in self.members:
            if member.session_ends_s <= now.loop_s:
                self.remove(member, f"member {member.member_id}: its session has expired", now)
        self.due_s = min([each.session_ends_s for each in self.by_id.values()], default=inf)
