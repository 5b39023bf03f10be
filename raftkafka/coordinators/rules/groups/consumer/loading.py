"""Rebuilds a consumer group from the last value of each of its keys.

Pure; may pause. Invariant (G9): the order of the records does not matter, because compaction keeps only the last
of each key. Nothing here raises: a record without its subject is left over, and gets a tombstone.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from raftkafka.coordinators.rules.groups.consumer.membership import UNSEEN, ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import NOTHING
from raftkafka.coordinators.rules.groups.consumer.roster import NO_HOLDING, Member
from raftkafka.coordinators.rules.groups.consumer.values import (
    Epoch,
    Holding,
    Kind,
    Matches,
    Profile,
    Target,
    TargetEpoch,
    Value,
)
from raftkafka.coordinators.rules.groups.effects import Now
from raftkafka.model.api.consumer_groups import STATIC_LEAVE_EPOCH
from raftkafka.model.ids import GenerationId, GroupId, MemberId
from raftkafka.model.slices import sliced

Key = tuple[Kind, str | None]


def restored(
    group_id: GroupId, values: Mapping[Key, Value | None], session_timeout_ms: int, now: Now
) -> tuple[ConsumerMembership, set[Key]]:
    """The group, with fresh timeouts for its members, and the keys that it uses."""
    group = ConsumerMembership(group_id)
    used: set[Key] = {(Kind.EPOCH, None), (Kind.TARGET_EPOCH, None)}
    if isinstance(epoch := values.get((Kind.EPOCH, None)), Epoch):
        group.generation, group.topics_hash = GenerationId(epoch.epoch), epoch.topics_hash
    if isinstance(target_epoch := values.get((Kind.TARGET_EPOCH, None)), TargetEpoch):
        group.target_epoch = target_epoch
        group.generation = GenerationId(max(group.generation, target_epoch.epoch))
    for (_, subject), profile in sliced(values.items()):
        if subject is None or not isinstance(profile, Profile) or group.members.of_instance(profile.instance_id):
            continue
        target, holding = values.get((Kind.TARGET, subject)), values.get((Kind.HOLDING, subject))
        member = Member(
            member_id=MemberId(subject),
            profile=replace(profile, topics=group.members.shared(profile.topics)),
            target=target.partitions if isinstance(target, Target) else NOTHING,
            holding=holding if isinstance(holding, Holding) else NO_HOLDING,
        )
        group.members.add(member)
        group.heard(member, session_timeout_ms, now.loop_s)
        if member.holding.revoking and member.holding.epoch != STATIC_LEAVE_EPOCH:
            group.expect_step(member, now)
        used |= {(Kind.PROFILE, subject), (Kind.TARGET, subject), (Kind.HOLDING, subject)}
    for regex in sliced(group.members.regexes):
        if isinstance(matches := values.get((Kind.MATCHES, regex)), Matches):
            group.matches[regex] = replace(matches, version=UNSEEN)
            used.add((Kind.MATCHES, regex))
    if group.members:
        group.note("loaded from the log by a new coordinator", now)
    return group, used
