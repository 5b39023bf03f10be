"""Describes a consumer group as it is at the call. Pure; may pause."""

from __future__ import annotations

from math import inf

from raftkafka.coordinators.rules.groups.consumer.classic_members import encoded_assignment
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import AnyPartitions, Topics, union
from raftkafka.coordinators.rules.groups.effects import Now
from raftkafka.model import consumer_protocol
from raftkafka.model.api import consumer_groups as api
from raftkafka.model.api.groups import DescribedGroup, DescribedMember
from raftkafka.model.consumer_protocol import Subscription
from raftkafka.model.ids import NO_TIMESTAMP, TimestampMs, TopicId
from raftkafka.model.slices import sliced, sliced_sort, sliced_sparsely


def described(
    group: ConsumerMembership, topics: Topics, assignors: tuple[str, ...], *, include_history: bool, now: Now
) -> api.DescribedConsumerGroup:
    rows = [(each.member_id, each.profile, each.target, each.holding, each.step_ends_s) for each in group.members]
    state, epoch, target_epoch = group.state, group.generation, group.target_epoch.epoch
    assignor, history = group.members.assignor(assignors), tuple(group.history) if include_history else ()
    names = {each: tuple(sliced_sort(list(each))) for each in sliced(list(group.members.name_sets))}
    members = [
        api.DescribedConsumer(
            member_id=member_id,
            instance_id=profile.instance_id,
            rack_id=profile.rack_id,
            member_epoch=holding.epoch,
            client_id=profile.client_id,
            client_host=profile.client_host,
            subscribed_topic_names=names[profile.topics],
            subscribed_topic_regex=profile.regex,
            assignment=_named(union(holding.assigned, holding.revoking), topics),
            target_assignment=_named(target, topics),
            member_type=api.CLASSIC_MEMBER if profile.protocols else api.CONSUMER_MEMBER,
            revoking=_named(holding.revoking, topics),
            unreported=_named(holding.unreported, topics),
            removal_time_ms=NO_TIMESTAMP
            if ends_s == inf
            else TimestampMs(now.wall_ms + max(0, round((ends_s - now.loop_s) * 1000))),
        )
        for member_id, profile, target, holding, ends_s in sliced(rows)
    ]
    return api.DescribedConsumerGroup(
        group_id=group.group_id,
        group_state=state.value,
        group_epoch=epoch,
        assignment_epoch=target_epoch,
        assignor_name=assignor,
        members=tuple(members),
        history=history,
    )


def _named(partitions: AnyPartitions, topics: Topics) -> tuple[api.NamedPartitions, ...]:
    """Without the topics that are deleted."""
    found = [(name, topic) for topic in sliced_sparsely(list(partitions)) if (name := topics.name_of(topic))]
    return tuple(
        [
            api.NamedPartitions(topic_id=topic, topic_name=name, partitions=tuple(sorted(partitions[topic])))
            for name, topic in sliced_sparsely(sliced_sort(found))
        ]
    )


def described_as_classic(
    group: ConsumerMembership, topics: Topics, assignors: tuple[str, ...], *, include_history: bool
) -> DescribedGroup:
    """For clients that know only DescribeGroups. A subscription has only the topics that its member has named."""
    rows = [(each.member_id, each.profile, each.target, each.holding) for each in group.members]
    state, epoch = group.state, group.generation
    assignor, history = group.members.assignor(assignors), tuple(group.history) if include_history else ()
    subscriptions = {
        each: consumer_protocol.encode_subscription(Subscription(topics=tuple(each)), 0)
        for each in sliced(list(group.members.name_sets))
    }
    members = [
        DescribedMember(
            member_id=member_id,
            group_instance_id=profile.instance_id,
            client_id=profile.client_id,
            client_host=profile.client_host,
            member_metadata=subscriptions[profile.topics],
            member_assignment=encoded_assignment(profile, holding.assigned, topics),
        )
        for member_id, profile, _, holding in sliced(rows)
    ]
    assigned: set[TopicId] = set()
    for *_, target, holding in sliced(rows):
        assigned.update(target, holding.assigned, holding.revoking)
    return DescribedGroup(
        group_id=group.group_id,
        group_state=state.value,
        protocol_type=group.protocol_type,
        protocol_data=assignor if members else "",
        generation_id=epoch,
        assigned_topics=tuple(filter(None, map(topics.name_of, sliced_sparsely(list(assigned))))),
        members=tuple(members),
        history=history,
    )
