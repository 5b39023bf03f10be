"""What a ConsumerGroupHeartbeat may say, and what it does to a group.

Pure. Invariants: a refused heartbeat changes no member, and a lost response or a repeated request fences no
member (G5).
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import Partitions, Topics, minus
from raftkafka.coordinators.rules.groups.consumer.reconciliation import Sign, owes_release
from raftkafka.coordinators.rules.groups.consumer.roster import Member
from raftkafka.coordinators.rules.groups.consumer.values import Matches, MemberState
from raftkafka.coordinators.rules.groups.effects import Client, Now
from raftkafka.model.api.consumer_groups import JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH, ConsumerGroupHeartbeat
from raftkafka.model.context import NATIVE_SOFTWARE
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import MemberId, TopicId
from raftkafka.model.slices import unpaused
from raftkafka.settings.values import ConsumerGroupSettings

_E: Final = ErrorCode
_SILENCE: Final = {NATIVE_SOFTWARE[0]: Sign.DROPPED, "apache-kafka-java": Sign.PENDING}
"""What a heartbeat without an owned list means. Our client lists a partition before it reads it, and Java's reports
after every change of its assignment. librdkafka is silent both while it applies a partition and if it has skipped it.
"""


@frozen
class Beat:
    """A valid heartbeat with its lists as sets. `member_id` is the request's, or a new one if that has none."""

    request: ConsumerGroupHeartbeat
    member_id: MemberId
    client: Client
    names: frozenset[str] | None
    owned: Partitions | None

    @property
    def is_full(self) -> bool:
        """Whether it has all fields, as after an error."""
        subscribes = self.names is not None or self.request.subscribed_topic_regex is not None
        return subscribes and self.request.rebalance_timeout_ms != -1 and self.owned is not None

    @property
    def sign(self) -> Sign:
        """A list on its own acknowledges an assignment. A full heartbeat may repeat an old list while a newer assignment
        is being applied.
        """
        if self.owned is None:
            return _SILENCE.get(self.client.software[0], Sign.UNCLEAR)
        return Sign.RESTATED if self.is_full else Sign.DROPPED


def check_fields(request: ConsumerGroupHeartbeat, settings: ConsumerGroupSettings, *, makes_own_id: bool) -> None:
    """`makes_own_id` is false for version 0, whose members get their id from the coordinator.

    Raises:
        ApiError: INVALID_REQUEST, UNSUPPORTED_ASSIGNOR.
    """
    epoch = request.member_epoch
    needs_id = makes_own_id or epoch > JOIN_EPOCH or epoch == LEAVE_EPOCH
    for what, value in (
        ("member id", request.member_id if needs_id or request.member_id else None),
        ("group id", request.group_id),
        ("instance id", request.instance_id),
        ("rack id", request.rack_id),
    ):
        if value is not None and (not value.strip() or len(value.encode()) > STRING_MAX_BYTES):
            raise ApiError(_E.INVALID_REQUEST, f"The {what} is empty or too long.")
    if epoch == JOIN_EPOCH:
        if request.rebalance_timeout_ms == -1:
            raise ApiError(_E.INVALID_REQUEST, "A member that joins must give its rebalance timeout.")
        if request.topic_partitions != ():
            raise ApiError(_E.INVALID_REQUEST, "A member that joins must give an empty list of owned partitions.")
        if request.subscribed_topic_names is None and request.subscribed_topic_regex is None:
            raise ApiError(_E.INVALID_REQUEST, "A member that joins must subscribe to topic names or a regex.")
    elif epoch == STATIC_LEAVE_EPOCH and request.instance_id is None:
        raise ApiError(_E.INVALID_REQUEST, "Only a member with an instance id can leave with epoch -2.")
    elif epoch < STATIC_LEAVE_EPOCH:
        raise ApiError(_E.INVALID_REQUEST, f"There is no member epoch {epoch}.")
    if request.server_assignor is not None and request.server_assignor not in settings.assignors:
        raise ApiError(
            _E.UNSUPPORTED_ASSIGNOR,
            f"The assignor {request.server_assignor[:200]} is not supported. "
            f"Supported assignors: {', '.join(settings.assignors)}.",
        )


def says_nothing_new(request: ConsumerGroupHeartbeat, member: Member) -> bool:
    """Whether the heartbeat only renews the member's session. Java repeats the instance id in each one."""
    return (
        request.member_epoch == member.holding.epoch > JOIN_EPOCH
        and request.topic_partitions is None
        and request.subscribed_topic_names is None
        and request.subscribed_topic_regex is None
        and request.server_assignor is None
        and request.rebalance_timeout_ms == -1
        and request.instance_id in (None, member.profile.instance_id)
        and request.rack_id in (None, member.profile.rack_id)
        and not member.profile.protocols
    )


def check_room(group: ConsumerMembership, member_id: MemberId, instance_id: str | None, max_size: int) -> None:
    """Raises ApiError."""
    members = group.members
    if len(members) >= max_size and members.get(member_id) is None and members.of_instance(instance_id) is None:
        raise ApiError(_E.GROUP_MAX_SIZE_REACHED, f"The group is full: group.consumer.max.size is {max_size}.")


def sender(group: ConsumerMembership, beat: Beat, topics: Topics, settings: ConsumerGroupSettings) -> Member | None:
    """The member that has sent the heartbeat, or that its sender replaces. None for a new one. Raises ApiError."""
    request, members = beat.request, group.members
    check_room(group, beat.member_id, request.instance_id, settings.max_size)
    if request.member_epoch != JOIN_EPOCH:
        member = members.named(beat.member_id, request.instance_id)
        _check_epoch(member, request.member_epoch, beat.owned, partial(group.subscribes, member, topics))
        return member
    same_id, holder = members.get(beat.member_id), members.of_instance(request.instance_id)
    if holder is None or holder is same_id:
        return same_id
    if same_id is not None or not (holder.is_classic or holder.holding.epoch == STATIC_LEAVE_EPOCH):
        raise ApiError(_E.UNRELEASED_INSTANCE_ID, f"Member {holder.member_id[:200]} still has this instance id.")
    return holder


def _check_epoch(
    member: Member, epoch: int, owned: Partitions | None, is_subscribed: Callable[[TopicId], bool]
) -> None:
    """The missed response may have taken back unreported partitions of a deleted or unsubscribed topic, which the
    member has applied since.
    """
    holding = member.holding
    if epoch == holding.epoch:
        return
    is_previous = epoch == holding.previous_epoch < holding.epoch
    with unpaused():
        is_fenced = not is_previous or any(map(is_subscribed, minus(owned or {}, holding.assigned)))
    if is_fenced:
        raise ApiError(
            _E.FENCED_MEMBER_EPOCH,
            f"The member's epoch is {holding.epoch}, not {epoch}. It must give up its partitions and join again.",
        )


def admit(
    group: ConsumerMembership,
    beat: Beat,
    matches: Matches | None,
    topics: Topics,
    *,
    settings: ConsumerGroupSettings,
    now: Now,
) -> Member:
    """Add or update the member. `matches` are the topics of its regex, if they were looked up. Raises ApiError."""
    request, member = beat.request, sender(group, beat, topics, settings)
    if member is None:
        member = group.add(beat.member_id)
    elif member.member_id != beat.member_id or member.holding.epoch == STATIC_LEAVE_EPOCH:
        group.replace(member, beat.member_id, now)
    old = member.profile
    given = {
        "instance_id": request.instance_id,
        "rack_id": request.rack_id,
        "topics": beat.names,
        "regex": request.subscribed_topic_regex,
        "rebalance_timeout_ms": None if request.rebalance_timeout_ms == -1 else request.rebalance_timeout_ms,
        "assignor": request.server_assignor,
    }
    profile = replace(
        old,
        client_id=beat.client.client_id,
        client_host=beat.client.client_host,
        protocols=(),
        session_timeout_ms=0,
        **{name: value for name, value in given.items() if value is not None},  # type: ignore[arg-type]
    )
    member.software = beat.client.software
    group.update(member, profile, matches, assignors=settings.assignors, now=now)
    group.heard(member, settings.session_timeout_ms, now.loop_s)
    return member


def advance(group: ConsumerMembership, member: Member, beat: Beat, topics: Topics, now: Now) -> bool:
    """Take the member's report, and move it on. Returns whether the response must have the assignment. May pause.

    A member that has missed a response only gets that response again, so it is never more than one epoch behind.
    """
    request, before = beat.request, member.holding.assigned
    is_join = request.member_epoch == JOIN_EPOCH
    is_current = is_join or request.member_epoch == member.holding.epoch
    if beat.owned is not None:
        group.report(member, beat.owned)
    # After a doubt, the member may have either of two assignments waiting to be applied.
    was_in_doubt = member.holding.state is MemberState.UNREVOKED and not owes_release(member.holding)
    if is_current:
        group.reconcile(member, beat.owned, sign=beat.sign, is_join=is_join, topics=topics, now=now)
    holding = member.holding
    is_news = was_in_doubt or not is_current or holding.assigned is not before
    return beat.is_full or is_news or bool(holding.unreported or holding.revoking)


def leave(group: ConsumerMembership, request: ConsumerGroupHeartbeat, now: Now) -> None:
    """Raises ApiError."""
    member = group.members.named(request.member_id, request.instance_id)
    if request.member_epoch == STATIC_LEAVE_EPOCH:
        group.suspend(member, now)
    else:
        group.remove(member, f"member {member.member_id} leaves", now)
