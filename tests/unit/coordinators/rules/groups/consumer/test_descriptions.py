"""What ConsumerGroupDescribe and DescribeGroups show of a consumer group."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.groups.consumer.descriptions import described, described_as_classic
from raftkafka.model.api.consumer_groups import DescribedConsumer, DescribedConsumerGroup, NamedPartitions
from raftkafka.model.consumer_protocol import decode_assignment, decode_subscription
from tests.unit.coordinators.rules.groups.consumer.groups import (
    NOW,
    REBALANCE_S,
    SETTINGS,
    TOPICS,
    at,
    by_name,
    classic_member,
    group_of,
    held,
    member,
    topic_id,
)


@pytest.fixture
def group():
    profile = {"instance_id": "i", "rack_id": "r", "client_id": "client", "client_host": "/host", "assignor": "range"}
    holding = held("a1 a0 d0", revoking="b0", unreported="a1")
    group = group_of(member("m", holding, "c1", names="ba", regex="c", **profile), epoch=5, target_epoch=4)
    group.note("from before", NOW)
    return group


def named(name: str, *indexes: int) -> NamedPartitions:
    return NamedPartitions(topic_id=topic_id(name), topic_name=name, partitions=indexes)


def test_a_description_has_all_that_a_member_may_be_reading_but_no_deleted_topic(group):
    one = DescribedConsumer(
        member_id="m",
        instance_id="i",
        rack_id="r",
        member_epoch=3,
        client_id="client",
        client_host="/host",
        subscribed_topic_names=("a", "b"),
        subscribed_topic_regex="c",
        assignment=(named("a", 0, 1), named("b", 0)),
        target_assignment=(named("c", 1),),
        member_type=1,
        revoking=(named("b", 0),),
        unreported=(named("a", 1),),
    )
    expected = DescribedConsumerGroup(
        group_id="g", group_state="Assigning", group_epoch=5, assignment_epoch=4, assignor_name="range", members=(one,)
    )
    for history in ((), tuple(group.history)):
        found = described(group, TOPICS, SETTINGS.assignors, include_history=bool(history), now=NOW)
        assert found == replace(expected, history=history)


def test_the_time_of_a_removal_is_the_end_of_the_rebalance_timeout_and_never_in_the_past():
    group = group_of(one := classic_member())
    group.expect_step(one, NOW)
    for now_s, removal_s in ((5, REBALANCE_S), (REBALANCE_S + 5, REBALANCE_S + 5)):
        (found,) = described(group, TOPICS, SETTINGS.assignors, include_history=False, now=at(now_s)).members
        assert (found.member_type, found.removal_time_ms) == (0, at(removal_s).wall_ms)


def test_an_older_client_sees_the_group_in_the_classic_formats(group):
    found = described_as_classic(group, TOPICS, SETTINGS.assignors, include_history=True)
    assert (found.group_state, found.protocol_type, found.protocol_data) == ("Assigning", "consumer", "range")
    assert (found.generation_id, found.history) == (5, tuple(group.history))
    (one,) = found.members
    assert (one.member_id, one.group_instance_id, one.client_id, one.client_host) == ("m", "i", "client", "/host")
    assert decode_subscription(one.member_metadata).topics == ("a", "b")
    assert decode_assignment(one.member_assignment).partitions == by_name("a0 a1")
    assert described_as_classic(group_of(), TOPICS, SETTINGS.assignors, include_history=False).protocol_data == ""


def test_the_topics_for_the_check_of_rights_are_those_assigned_revoked_or_in_a_target(group):
    found = described_as_classic(group, TOPICS, SETTINGS.assignors, include_history=False)
    assert (sorted(found.assigned_topics), found.history) == (["a", "b", "c"], ())
