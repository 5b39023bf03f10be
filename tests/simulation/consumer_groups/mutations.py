"""Deliberate bugs in consumer groups.

The first four matter when heartbeats are frequent and time out soon.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from raftkafka.coordinators.groups.assigning import Assigning
from raftkafka.coordinators.groups.consumer_groups import ConsumerGroups
from raftkafka.coordinators.groups.journal import Journal
from raftkafka.coordinators.rules.groups.consumer import commits, heartbeats, membership, migration
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import NOTHING, minus
from raftkafka.coordinators.rules.groups.consumer.roster import Roster
from raftkafka.coordinators.rules.groups.consumer.values import FIRST_EPOCH, Kind
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.model.errors import ApiError, ErrorCode
from tests.simulation.consumer_groups.scenario import SCENARIO
from tests.simulation.detection import Bug, Hunts
from tests.simulation.mutations import _replaced


def send_an_assignment_once() -> Bug:
    """The coordinator repeats an assignment only for a request with all fields."""

    def make(original: Any) -> Any:
        def advance(group: Any, member: Any, beat: Any, *given: Any) -> bool:
            before = member.holding.assigned
            original(group, member, beat, *given)
            return beat.request.rebalance_timeout_ms != -1 or member.holding.assigned != before

        return advance

    return _replaced(heartbeats, "advance", make)


def fence_the_previous_epoch_without_a_list() -> Bug:
    """A member that has missed a response must list its partitions."""

    def make(original: Any) -> Any:
        def check(member: Any, epoch: int, owned: Any, *given: Any) -> None:
            if owned is None and epoch != member.holding.epoch:
                raise ApiError(ErrorCode.FENCED_MEMBER_EPOCH, "no list of partitions")
            original(member, epoch, owned, *given)

        return check

    return _replaced(heartbeats, "_check_epoch", make)


def take_an_unapplied_assignment_for_a_release() -> Bug:
    """A partition that the member has never listed counts as released."""

    def make(original: Any) -> Any:
        def next_holding(holding: Any, goal: Any, owned: Any) -> Any:
            unreported = minus(holding.unreported, minus(holding.unreported, goal.target))
            return original(replace(holding, unreported=unreported), goal, owned)

        return next_holding

    return _replaced(membership, "next_holding", make)


def advance_a_member_that_missed_a_response() -> Bug:
    """Two lost responses leave the member two epochs behind."""

    def make(original: Any) -> Any:
        def advance(group: Any, member: Any, beat: Any, *given: Any) -> bool:
            if not 0 < beat.request.member_epoch < member.holding.epoch:
                return bool(original(group, member, beat, *given))
            request = replace(beat.request, member_epoch=member.holding.epoch)
            original(group, member, replace(beat, request=request), *given)
            return True

        return advance

    return _replaced(heartbeats, "advance", make)


def free_a_partition_in_doubt() -> Bug:
    """A member that has left a topic is trusted not to apply its partitions."""
    return _replaced(membership, "while_in_doubt", lambda _: lambda holding, goal: None)


def grant_what_is_not_released() -> Bug:
    """A member gets its whole target at once."""
    return _replaced(Roster, "holders", lambda _: lambda self, topic: {})


def respond_before_the_change_is_committed() -> Bug:
    """The next coordinator may not know what members were told."""
    return _replaced(
        Journal, "once_committed", lambda _: lambda self, position, respond, **wait: respond(ErrorCode.NONE)
    )


def take_commits_of_any_older_epoch() -> Bug:
    """The coordinator does not look at when a partition was granted."""
    return _replaced(commits, "_held_since", lambda _: lambda *given: 0)


def wait_for_ever_for_a_release() -> Bug:
    """The rebalance timeout never starts."""
    return _replaced(ConsumerMembership, "expect_step", lambda _: lambda self, member, now: None)


def overlook_changed_topics() -> Bug:
    """New topics and partitions wait for the next change of the members."""
    return _replaced(Assigning, "_notice_topics", lambda _: lambda self, group, membership: None)


def revoke_everything_for_a_new_target() -> Bug:
    """A member that loses one partition must release all, as in an eager rebalance."""

    def make(original: Any) -> Any:
        def next_holding(holding: Any, goal: Any, owned: Any) -> Any:
            is_eager = minus(holding.assigned, goal.target) and not holding.unreported
            return original(holding, goal._replace(target=NOTHING) if is_eager else goal, owned)

        return next_holding

    return _replaced(membership, "next_holding", make)


def let_a_twin_replace_a_static_member() -> Bug:
    """As in the classic protocol, the newcomer wins."""

    def make(original: Any) -> Any:
        def sender(group: Any, beat: Any, *given: Any) -> Any:
            holder = group.members.of_instance(beat.request.instance_id)
            return holder if holder and not beat.request.member_epoch else original(group, beat, *given)

        return sender

    return _replaced(heartbeats, "sender", make)


def rebalance_when_a_static_member_returns() -> Bug:
    """Its new member id counts as a change of the group."""

    def make(original: Any) -> Any:
        def replace_member(self: ConsumerMembership, member: Any, member_id: Any, now: Any) -> None:
            original(self, member, member_id, now)
            self.raise_epoch("a static member is back", now)

        return replace_member

    return _replaced(ConsumerMembership, "replace", make)


def forget_assignments_in_an_upgrade() -> Bug:
    """The classic members seem to hold nothing."""
    return _replaced(migration, "by_id", lambda _: lambda partitions, topics: NOTHING)


def forget_offsets_in_an_upgrade() -> Bug:
    """The consumer group starts without the offsets of the classic one."""

    def make(original: Any) -> Any:
        def made(self: ConsumerGroups, request: Any, settings: Any) -> Any:
            group = self._parts.groups.get(request.group_id)
            if group is not None and not isinstance(group.membership, ConsumerMembership):
                group.offsets._offsets.clear()
            return original(self, request, settings)

        return made

    return _replaced(ConsumerGroups, "_made", make)


def start_the_epochs_again_in_an_upgrade() -> Bug:
    """The consumer group does not continue from the classic generation."""
    return _replaced(migration, "GenerationId", lambda _: lambda generation: FIRST_EPOCH)


def load_only_in_the_order_of_writing() -> Bug:
    """A member's target is skipped if compaction has left it before the member's own record."""

    def make(original: Any) -> Any:
        def feed(self: LoadedGroups, key: Any, value: Any) -> None:
            known = key is not None and (Kind.PROFILE, key.subject) in self._consumers.get(key.group_id, ())
            if key is None or key.kind is not Kind.TARGET or known:
                original(self, key, value)

        return feed

    return _replaced(LoadedGroups, "_feed_consumer", make)


HUNTS = Hunts(
    SCENARIO,
    send_an_assignment_once,
    fence_the_previous_epoch_without_a_list,
    take_an_unapplied_assignment_for_a_release,
    advance_a_member_that_missed_a_response,
    free_a_partition_in_doubt,
    grant_what_is_not_released,
    respond_before_the_change_is_committed,
    take_commits_of_any_older_epoch,
    wait_for_ever_for_a_release,
    overlook_changed_topics,
    revoke_everything_for_a_new_target,
    let_a_twin_replace_a_static_member,
    rebalance_when_a_static_member_returns,
    forget_assignments_in_an_upgrade,
    forget_offsets_in_an_upgrade,
    start_the_epochs_again_in_an_upgrade,
    load_only_in_the_order_of_writing,
)
