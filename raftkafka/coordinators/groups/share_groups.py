"""Drives the members of the share groups of one shard (KIP-932).

As with consumer groups, a change is made in memory, and its response waits until the journal has committed it.
Methods raise ApiError for a request that they refuse.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.coordinators.groups.parts import ShardParts
from raftkafka.coordinators.rules.groups.effects import Client
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.share import assignor
from raftkafka.coordinators.rules.groups.share.assignor import Subscribed
from raftkafka.coordinators.rules.groups.share.membership import UNKNOWN_EPOCH, ShareMembership
from raftkafka.coordinators.rules.groups.share.records import Profile
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.timeouts import REQUEST_TIMEOUT_S
from raftkafka.model.api import share_groups as api
from raftkafka.model.api.consumer_groups import JOIN_EPOCH, LEAVE_EPOCH, TopicPartitions
from raftkafka.model.api.share_fetch import MEMBER_ID_MAX_CHARS
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_sort, sliced_sparsely

_E: Final = ErrorCode


def check_fields(request: api.ShareGroupHeartbeat) -> None:
    """Raises ApiError."""
    for what, value in (("member id", request.member_id), ("group id", request.group_id), ("rack id", request.rack_id)):
        if value is not None and (not value.strip() or len(value.encode()) > STRING_MAX_BYTES):
            raise ApiError(_E.INVALID_REQUEST, f"The {what} is empty or too long.")
    if len(request.member_id) > MEMBER_ID_MAX_CHARS:
        raise ApiError(_E.INVALID_REQUEST, f"A member id has at most {MEMBER_ID_MAX_CHARS} characters.")
    if request.member_epoch == JOIN_EPOCH and not request.subscribed_topic_names:
        raise ApiError(_E.INVALID_REQUEST, "A member that joins must subscribe to a topic.")
    if request.member_epoch < LEAVE_EPOCH:
        raise ApiError(_E.INVALID_REQUEST, f"There is no member epoch {request.member_epoch}.")


class ShareGroups:
    def __init__(self, parts: ShardParts) -> None:
        self._parts = parts
        self._catalog = parts.node.catalog

    def existing(self, group_id: GroupId) -> tuple[Group, ShareMembership]:
        self._parts.check_open()
        group = self._parts.groups.get(group_id)
        if group is None:
            raise ApiError(_E.GROUP_ID_NOT_FOUND, f"Group {group_id} not found.")
        if not isinstance(group.membership, ShareMembership):
            raise ApiError(_E.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a share group.")
        return group, group.membership

    def changeable(self, group_id: GroupId, *, creates: bool = False) -> tuple[Group, ShareMembership]:
        """A caller that `creates` the group must raise its epoch if that is still the first one."""
        parts = self._parts
        parts.check_open()
        if parts.journal.refusal is not _E.NONE:
            raise ApiError(parts.journal.refusal, "the coordinator cannot write at the moment")
        if creates and parts.groups.get(group_id) is None:
            parts.group(group_id).membership = ShareMembership(group_id)
        group, membership = self.existing(group_id)
        if membership.is_dead:
            raise ApiError(_E.COORDINATOR_NOT_AVAILABLE, "the group is being deleted")
        return group, membership

    def once_committed[T](self, group: Group, response: T, failed: Callable[[ErrorCode], T]) -> T | asyncio.Future[T]:
        """A working group always has a write in flight, so a request that timed out would wait as long again."""
        return self._parts.journal.once_stored(group, response, failed, min_timeout_s=REQUEST_TIMEOUT_S)

    def heartbeat(
        self, request: api.ShareGroupHeartbeat, client: Client
    ) -> api.ShareGroupHeartbeatResponse | asyncio.Future[api.ShareGroupHeartbeatResponse]:
        """The request has passed `check_fields`. May pause."""
        parts, epoch = self._parts, request.member_epoch
        settings = parts.share_settings_of(request.group_id)
        if epoch == LEAVE_EPOCH:
            return self._leave(request)
        names = parts.topic_names(request.subscribed_topic_names)
        if epoch != JOIN_EPOCH:
            _, membership = self.existing(request.group_id)
            member = membership.sender(request.member_id, epoch, settings.max_size)
            assert member is not None
            # The member stays alive even if the log refuses records.
            membership.heard(member, settings.session_timeout_ms, parts.loop_time())
            names = member.profile.topics if names is None else names
        assert names is not None
        version = self._catalog.version
        topics = self._topics(request.group_id, names, version)
        if epoch != JOIN_EPOCH and (team := membership.teams.get(names)) is not None:
            team.find_crowds(partial(_unfinished, membership), parts.loop_time())

        group, membership = self.changeable(request.group_id, creates=epoch == JOIN_EPOCH)
        known, now = membership.sender(request.member_id, epoch, settings.max_size), parts.now()
        if known is not None and request.subscribed_topic_names is None and known.profile.topics is not names:
            raise ApiError(_E.COORDINATOR_LOAD_IN_PROGRESS, "another heartbeat of the member has overtaken this one")
        rack_id = request.rack_id or (None if known is None else known.profile.rack_id)
        profile = Profile(rack_id=rack_id, client_id=client.client_id, client_host=client.client_host, topics=names)
        is_new = names not in membership.teams
        member = membership.update(request.member_id, profile, now)
        team = membership.teams[member.profile.topics]
        if version > team.version:
            membership.set_topics(team, topics, version, now, is_new=is_new)
        membership.share_crowds(team, now)
        is_told = epoch == membership.generation == member.epoch and request.subscribed_topic_names is None
        if member.epoch != membership.generation:
            member.previous_epoch, member.epoch = epoch, membership.generation
        member.software = client.software
        membership.heard(member, settings.session_timeout_ms, now.loop_s)
        parts.changed(group)

        response = api.ShareGroupHeartbeatResponse(
            member_id=member.member_id,
            member_epoch=member.epoch,
            heartbeat_interval_ms=parts.node.pace.interval_ms(settings, client.software[0], is_idle=is_told),
        )
        if not is_told:
            rows = team.assignment_of(member.member_id)
            told = [TopicPartitions(topic_id=each.topic_id, partitions=each.partitions) for each in sliced(rows)]
            response = replace(response, assignment=tuple(told))
        return self.once_committed(group, response, _failed)

    def _topics(self, group_id: GroupId, names: frozenset[str], version: int) -> list[Subscribed]:
        """The subscribed topics that exist. May pause."""
        group = self._parts.groups.get(group_id)
        if group is not None and isinstance(group.membership, ShareMembership):
            team = group.membership.teams.get(names)
            if team is not None and team.version == version:
                return team.topics
        shape_of = self._catalog.shape
        ordered = sliced_sparsely(sliced_sort(list(names)))
        return [Subscribed(name, *shape) for name in ordered if (shape := shape_of(name)) is not None]

    def _leave(
        self, request: api.ShareGroupHeartbeat
    ) -> api.ShareGroupHeartbeatResponse | asyncio.Future[api.ShareGroupHeartbeatResponse]:
        group, membership = self.existing(request.group_id)
        member = membership.sender(request.member_id, LEAVE_EPOCH, 0)
        assert member is not None
        membership.remove(member, f"member {member.member_id} leaves", self._parts.now())
        self._parts.changed(group)
        response = api.ShareGroupHeartbeatResponse(member_id=request.member_id, member_epoch=LEAVE_EPOCH)
        return self.once_committed(group, response, _failed)

    def expire(self, group: Group, membership: ShareMembership) -> None:
        membership.expire(self._parts.now())
        self._parts.changed(group)

    def described(self, group_id: GroupId, *, include_history: bool) -> tuple[Group, api.DescribedShareGroup]:
        """May pause."""
        group, membership = self.existing(group_id)
        described = api.DescribedShareGroup(
            group_id=group_id,
            group_state=membership.state.value,
            group_epoch=membership.generation,
            assignment_epoch=membership.generation,
            assignor_name=assignor.NAME,
            history=tuple(membership.history) if include_history else (),
        )
        teams = [(names, team.member_ids, team.crowded) for names, team in membership.teams.items()]
        known = {each.member_id: (each.profile, each.epoch) for each in membership.members}
        members = []
        for names, member_ids, crowded in sliced(teams):
            topics, ordered = self._topics(group_id, names, self._catalog.version), tuple(sliced_sort(list(names)))
            for rank, member_id in enumerate(sliced(member_ids)):
                profile, epoch = known[member_id]
                member = api.DescribedShareMember(
                    member_id=member_id,
                    rack_id=profile.rack_id,
                    member_epoch=described.group_epoch if epoch == UNKNOWN_EPOCH else epoch,
                    client_id=profile.client_id,
                    client_host=profile.client_host,
                    subscribed_topic_names=ordered,
                    assignment=assignor.assignment(member_id, rank, len(member_ids), topics, crowded),
                )
                members.append(member)
        return group, replace(described, members=tuple(members))


def _unfinished(membership: ShareMembership, key: TopicIdPartition) -> int:
    state = membership.states.get(*key)
    if state is None or not snapshot.is_readable(state.snapshot):
        return 0
    return snapshot.summary(state.snapshot).unfinished


def _failed(code: ErrorCode) -> api.ShareGroupHeartbeatResponse:
    return api.ShareGroupHeartbeatResponse(error_code=code, error_message="the change of the group is not committed")
