"""Drives the consumer groups of one shard (KIP-848), their classic members and their migrations.

A request alternates between work that may pause and steps of the group, which do not. Invariant: each step
checks again what a pause may have changed. Methods raise ApiError for a request that they refuse.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from raftkafka.coordinators.groups.assigning import Assigning
from raftkafka.coordinators.groups.classic_groups import ClassicGroups
from raftkafka.coordinators.groups.parts import SCAN_GAP_S, ShardParts
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.consumer import classic_members, heartbeats, migration
from raftkafka.coordinators.rules.groups.consumer.heartbeats import Beat
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import from_rows, to_rows
from raftkafka.coordinators.rules.groups.consumer.roster import Member
from raftkafka.coordinators.rules.groups.consumer.values import Matches
from raftkafka.coordinators.rules.groups.effects import Client, GroupState
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.model.api.consumer_groups import JOIN_EPOCH, ConsumerGroupHeartbeat, ConsumerGroupHeartbeatResponse
from raftkafka.model.api.group_members import Heartbeat, JoinGroup, JoinGroupResponse, SyncGroup, SyncGroupResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_MEMBER, GenerationId, GroupId, MemberId
from raftkafka.model.slices import sliced
from raftkafka.settings.values import ConsumerGroupSettings

_log = logging.getLogger("raftkafka.groups")

_E: Final = ErrorCode
_REFUSALS_OF_UPGRADE: Final = (_E.GROUP_ID_NOT_FOUND, _E.GROUP_MAX_SIZE_REACHED, _E.INVALID_REGULAR_EXPRESSION)

DISABLED: Final = "group.coordinator.rebalance.protocols lacks consumer"

type Soon[T] = T | asyncio.Future[T]
MayDescribe = Callable[[str], bool] | None


class ConsumerGroups:
    def __init__(self, parts: ShardParts, classic: ClassicGroups) -> None:
        self._parts = parts
        self._classic = classic
        self._topics = parts.node.catalog
        self._assigning = Assigning(parts)

    def existing(self, group_id: GroupId) -> tuple[Group, ConsumerMembership]:
        self._parts.check_open()
        group = self._parts.groups.get(group_id)
        if group is None:
            raise ApiError(_E.GROUP_ID_NOT_FOUND, f"Group {group_id} not found.")
        if not isinstance(group.membership, ConsumerMembership):
            raise ApiError(_E.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a consumer group.")
        return group, group.membership

    # The consumer protocol

    def renew(
        self, request: ConsumerGroupHeartbeat, software_name: str, settings: ConsumerGroupSettings
    ) -> ConsumerGroupHeartbeatResponse | None:
        """The response to a heartbeat that only renews a session, as nearly all do. None for any other.

        While the log refuses the group's records, no member can move. One that asks for nothing then keeps what it has.
        """
        parts = self._parts
        group = parts.groups.get(request.group_id)
        if group is None or not isinstance(membership := group.membership, ConsumerMembership):
            return None
        member = membership.members.get(request.member_id)
        if member is None or not heartbeats.says_nothing_new(request, member):
            return None
        is_settled = (
            group.written <= parts.journal.committed
            and not member.holding.unreported
            and membership.has_arrived(member)
            and self._assigning.is_current(membership, member.profile.regex)
        )
        if not is_settled and not self._is_ahead_of_log(group):
            return None
        due_s = membership.due_s
        membership.heard(member, settings.session_timeout_ms, parts.loop_time())
        if membership.due_s < due_s:
            parts.changed(group)  # the session timeout was lowered
        return ConsumerGroupHeartbeatResponse(
            member_id=request.member_id,
            member_epoch=request.member_epoch,
            heartbeat_interval_ms=parts.node.pace.interval_ms(settings, software_name, is_idle=is_settled),
        )

    def heartbeat(
        self,
        request: ConsumerGroupHeartbeat,
        client: Client,
        may_describe: MayDescribe,
        settings: ConsumerGroupSettings,
    ) -> Soon[ConsumerGroupHeartbeatResponse]:
        """The request has passed `check_fields`. May pause."""
        parts = self._parts
        if request.member_epoch < JOIN_EPOCH:
            return self._leave(request)
        beat = Beat(
            request=request,
            member_id=request.member_id or MemberId(parts.node.new_uuid()),
            client=client,
            names=parts.topic_names(request.subscribed_topic_names),
            owned=None if request.topic_partitions is None else from_rows(request.topic_partitions),
        )
        is_join = request.member_epoch == JOIN_EPOCH
        try:
            regex, matches = self._matches(beat, may_describe, settings)
            group, membership = self._made(request, settings) if is_join else self.existing(request.group_id)
        except ApiError as error:
            if is_join and error.code in _REFUSALS_OF_UPGRADE:
                self._interrupt_rebalance(request.group_id, settings)
            raise
        known = heartbeats.sender(membership, beat, self._topics, settings)
        self._check_journal(group, membership, known, settings)
        if regex != _regex_after(request, known):
            raise ApiError(_E.COORDINATOR_LOAD_IN_PROGRESS, "another heartbeat of the member has overtaken this one")
        member = heartbeats.admit(membership, beat, matches, self._topics, settings=settings, now=parts.now())
        parts.changed(group)
        self._refresh(group, membership, member, beat.member_id, settings)
        try:
            has_assignment = heartbeats.advance(membership, member, beat, self._topics, parts.now())
        finally:
            parts.changed(group)
        parts.check_open()
        holding = member.holding
        response = ConsumerGroupHeartbeatResponse(
            member_id=beat.member_id,
            member_epoch=holding.epoch,
            heartbeat_interval_ms=parts.node.pace.interval_ms(settings, client.software[0]),
            assignment=to_rows(holding.assigned) if has_assignment else None,
        )
        return self.once_committed(group, response, _failed)

    def _matches(
        self, beat: Beat, may_describe: MayDescribe, settings: ConsumerGroupSettings
    ) -> tuple[str, Matches | None]:
        """The member's regex and its topics."""
        request, member, known = beat.request, None, {}
        group = self._parts.groups.get(request.group_id)
        if request.member_epoch != JOIN_EPOCH or (group and not isinstance(group.membership, ClassicMembership)):
            _, membership = self.existing(request.group_id)
            member, known = heartbeats.sender(membership, beat, self._topics, settings), membership.matches
        regex = _regex_after(request, member)
        try:
            return regex, self._assigning.matches(known.get(regex), regex, may_describe) if regex else None
        except ApiError as error:
            if (
                error.code is _E.INVALID_REGULAR_EXPRESSION
                and group
                and isinstance(group.membership, ClassicMembership)
            ):
                # As in Kafka, the refusal of an upgrade comes first: a better regex would not help the member.
                migration.upgraded(group.group_id, group.membership, self._topics, settings, self._parts.now())
            raise

    def _leave(self, request: ConsumerGroupHeartbeat) -> Soon[ConsumerGroupHeartbeatResponse]:
        group, membership = self.existing(request.group_id)
        heartbeats.leave(membership, request, self._parts.now())
        self.after_departures(group, membership)
        response = ConsumerGroupHeartbeatResponse(member_id=request.member_id, member_epoch=request.member_epoch)
        return self.once_committed(group, response, _failed)

    # Classic members

    def join(
        self, group: Group, membership: ConsumerMembership, request: JoinGroup, client: Client, new_member_id: MemberId
    ) -> Soon[JoinGroupResponse]:
        """May pause."""
        parts, settings = self._parts, self._parts.settings_of(group.group_id)
        member_id = request.member_id or new_member_id
        classic_members.check_join(membership, request, member_id, settings)
        if request.member_id == NO_MEMBER and request.group_instance_id is None and client.expects_id:
            return JoinGroupResponse(error_code=_E.MEMBER_ID_REQUIRED, member_id=member_id)
        if sum([len(each.metadata) + len(each.name) for each in request.protocols]) > parts.log.batch_max_bytes:
            raise ApiError(_E.UNKNOWN_SERVER_ERROR, "the member's metadata does not fit in a record")
        subscription = classic_members.subscription_of(request)
        owned = classic_members.by_id(subscription.owned_partitions, self._topics)
        self._check_unchanged(group, membership)
        self._check_journal(group, membership, membership.members.get(member_id), settings)
        member = classic_members.admit(
            membership, request, subscription, member_id=member_id, client=client, settings=settings, now=parts.now()
        )
        parts.changed(group)
        self._refresh(group, membership, member, member_id, settings)
        classic_members.advance(membership, member, owned, self._topics, parts.now())
        parts.check_open()
        response = JoinGroupResponse(
            generation_id=GenerationId(member.holding.epoch),
            protocol_type=membership.protocol_type,
            protocol_name=request.protocols[0].name,
            member_id=member_id,
        )
        self.after_departures(group, membership)  # it may have replaced the last member with the new protocol
        return self.once_committed(
            group, response, lambda code: JoinGroupResponse(error_code=code, member_id=member_id)
        )

    def sync(self, group: Group, membership: ConsumerMembership, request: SyncGroup) -> Soon[SyncGroupResponse]:
        """May pause."""
        try:
            member = classic_members.sync(membership, request, self._parts.now())
        finally:
            self._parts.changed(group)
        response = SyncGroupResponse(
            protocol_type=membership.protocol_type,
            protocol_name=member.profile.protocols[0].name,
            assignment=classic_members.encoded_assignment(member.profile, member.holding.assigned, self._topics),
        )
        return self.once_committed(group, response, lambda code: SyncGroupResponse(error_code=code))

    def classic_heartbeat(self, group: Group, membership: ConsumerMembership, request: Heartbeat) -> ErrorCode:
        """May pause. It also keeps a group going that has only classic members and may not be downgraded."""
        code = classic_members.heartbeat(membership, request, self._parts.now())
        self.after_departures(group, membership)
        is_all_classic = membership.members.classic == len(membership.members)
        if is_all_classic and group.membership is membership and self._parts.journal.refusal is _E.NONE:
            self._assigning.refresh(group, membership, self._parts.settings_of(group.group_id))
        return code

    # Timeouts and migrations

    def expire(self, group: Group, membership: ConsumerMembership) -> None:
        """May pause."""
        for member in sliced(membership.overdue(self._parts.now(), gap_s=SCAN_GAP_S * len(membership.members))):
            membership.expel(member, self._parts.now())
            self._parts.changed(group)
        self.after_departures(group, membership)

    def after_departures(self, group: Group, membership: ConsumerMembership) -> None:
        """Finish a step, and make the group a classic one if only classic members remain. May pause."""
        parts = self._parts
        parts.changed(group)
        self._assigning.note_topics(membership)
        settings = parts.settings_of(group.group_id)
        if membership.is_planning or not migration.may_downgrade(membership, settings, parts.limits):
            return
        membership.is_planning = True
        try:
            found = migration.downgraded(membership, self._topics, parts.limits, parts.now())
        finally:
            membership.is_planning = False
        if found is not None and not parts.closed:
            membership.die()
            group.membership, group.written = found[0], parts.journal.write(found[1])
            parts.changed(group)

    def make_classic(self, group: Group, membership: ConsumerMembership) -> None:
        """Change the type of a group that has no members. It keeps its offsets."""
        group.written = self._parts.journal.write(membership.tombstones())
        membership.die()
        group.membership = ClassicMembership(self._parts.limits)
        group.membership.history = membership.history

    def _made(
        self, request: ConsumerGroupHeartbeat, settings: ConsumerGroupSettings
    ) -> tuple[Group, ConsumerMembership]:
        """The group that a member joins, created or upgraded if necessary. May pause."""
        parts = self._parts
        parts.check_open()
        group = parts.group(request.group_id)
        old = group.membership
        if old.state is GroupState.DEAD:
            raise ApiError(_E.COORDINATOR_NOT_AVAILABLE, "the group is being deleted")
        if isinstance(old, ConsumerMembership):
            return group, old
        if not isinstance(old, ClassicMembership):
            raise ApiError(_E.GROUP_ID_NOT_FOUND, f"Group {request.group_id} is not a consumer group.")
        if parts.journal.refusal is not _E.NONE:
            raise ApiError(parts.journal.refusal, "the coordinator cannot write at the moment")
        try:
            found = migration.upgraded(group.group_id, old, self._topics, settings, parts.now())
        except ApiError as error:
            # librdkafka shows only the error code, which says that the group does not exist.
            reason = f"a member with the consumer protocol is refused. {error.message}"
            if not old.history or old.history[-1].reason != reason:
                old.note(reason, parts.now())
                _log.warning("group %s: %s", group.group_id, reason)
            raise
        parts.check_open()
        if group.membership is not old and isinstance(group.membership, ConsumerMembership):
            return self._made(request, settings)  # another member has upgraded it
        if found is None or group.membership is not old or group not in parts.groups:
            raise ApiError(_E.COORDINATOR_LOAD_IN_PROGRESS, "the classic group has changed during its upgrade")
        membership, records = found
        heartbeats.check_room(membership, request.member_id, request.instance_id, settings.max_size)
        self._classic.abandon(group, old, _E.REBALANCE_IN_PROGRESS)
        if old.members:
            membership.note("the classic group becomes a consumer group", parts.now())
        group.membership, group.written = membership, parts.journal.write(records)
        parts.changed(group)
        return group, membership

    def _interrupt_rebalance(self, group_id: GroupId, settings: ConsumerGroupSettings) -> None:
        """As in Kafka, an upgrade that may begin sends the waiting classic members back to join, even if it fails."""
        group = self._parts.groups.get(group_id)
        if group is None or not isinstance(classic := group.membership, ClassicMembership):
            return
        if migration.why_not_begin_upgrade(classic, settings) is None:
            self._classic.abandon(group, classic, _E.REBALANCE_IN_PROGRESS)

    # Between steps

    def _refresh(
        self,
        group: Group,
        membership: ConsumerMembership,
        member: Member,
        member_id: MemberId,
        settings: ConsumerGroupSettings,
    ) -> None:
        profile = member.profile
        self._assigning.refresh(group, membership, settings)
        self._check_unchanged(group, membership)
        if membership.members.get(member_id) is not member or member.profile is not profile or member.holding.epoch < 0:
            raise ApiError(_E.COORDINATOR_LOAD_IN_PROGRESS, "the member has changed in the meantime")

    def _check_unchanged(self, group: Group, membership: ConsumerMembership) -> None:
        self._parts.check_open()
        if membership.is_dead or group not in self._parts.groups:
            raise ApiError(_E.COORDINATOR_LOAD_IN_PROGRESS, "the group has changed in the meantime")

    def _check_journal(
        self, group: Group, membership: ConsumerMembership, member: Member | None, settings: ConsumerGroupSettings
    ) -> None:
        """While the log refuses records, a group gets at most one request ahead of it. Its members stay alive."""
        if self._is_ahead_of_log(group):
            if member is not None and member.holding.epoch >= 0:
                membership.heard(member, settings.session_timeout_ms, self._parts.loop_time())
            raise ApiError(self._parts.journal.refusal, "the coordinator cannot write at the moment")

    def _is_ahead_of_log(self, group: Group) -> bool:
        journal = self._parts.journal
        return journal.refusal is not _E.NONE and group.written > journal.appended

    def once_committed[T](self, group: Group, response: T, failed: Callable[[ErrorCode], T]) -> Soon[T]:
        return self._parts.journal.once_stored(group, response, failed)


def _regex_after(request: ConsumerGroupHeartbeat, member: Member | None) -> str:
    if request.subscribed_topic_regex is not None:
        return request.subscribed_topic_regex
    return "" if member is None else member.profile.regex


def _failed(code: ErrorCode) -> ConsumerGroupHeartbeatResponse:
    return ConsumerGroupHeartbeatResponse(error_code=code, error_message="the change of the group is not committed")
