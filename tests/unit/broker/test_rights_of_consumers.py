"""The rules of the consumer protocol, for a user who may use only the names that begin with `own`."""

from types import SimpleNamespace

import pytest

from raftkafka.handlers.authorization.rules import Access
from raftkafka.handlers.authorization.table import RULES
from raftkafka.model.api.consumer_groups import (
    ConsumerGroupDescribe,
    ConsumerGroupDescribeResponse,
    ConsumerGroupHeartbeat,
    ConsumerGroupHeartbeatResponse,
    DescribedConsumer,
    DescribedConsumerGroup,
    NamedPartitions,
)
from raftkafka.model.api.groups import DescribedGroup, DescribeGroups, DescribeGroupsResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.settings.values import Settings

OWN, FOREIGN = (NamedPartitions(topic_id=bytes(16), topic_name=name, partitions=(0,)) for name in ("own", "foreign"))


@pytest.fixture
def access():
    audited = []
    return Access(
        authorizer=SimpleNamespace(
            allows=lambda context, operation, kind, name: context.principal == "alice" and name.startswith("own"),
            refused=lambda context, operation, kind, name, api: audited.append(name),
            audited=audited,
        ),
        image=None,
        settings=Settings(),
        context=RequestContext(listener="", client_address="", principal="alice"),
        api="",
    )


def beat(access, group, topics):
    request = ConsumerGroupHeartbeat(group_id=group, member_epoch=0, subscribed_topic_names=topics)
    return RULES[ConsumerGroupHeartbeat](access, request, lambda passed: ConsumerGroupHeartbeatResponse()).error_code


@pytest.mark.parametrize(
    ("group", "topics", "code", "audited"),
    [
        ("own", None, ErrorCode.NONE, []),
        ("own", ("own", "own-2"), ErrorCode.NONE, []),
        ("own", ("own", "foreign"), ErrorCode.TOPIC_AUTHORIZATION_FAILED, ["foreign"]),
        ("other", ("foreign",), ErrorCode.GROUP_AUTHORIZATION_FAILED, ["other"]),
    ],
)
def test_a_heartbeat_needs_its_group_and_every_topic(access, group, topics, code, audited):
    assert (beat(access, group, topics), access.authorizer.audited) == (code, audited)


def test_a_regex_finds_only_visible_topics_and_audits_none(access):
    beat(access, "own", None)
    assert list(filter(access.context.may_describe, ["own", "foreign"])) == ["own"]
    assert not access.authorizer.audited


def describe(access, **partitions):
    member = DescribedConsumer(member_id="m", member_epoch=1, client_id="", client_host="", **partitions)

    def proceed(request):
        groups = [DescribedConsumerGroup(group_id=each, group_epoch=3, members=(member,)) for each in request.group_ids]
        return ConsumerGroupDescribeResponse(groups=tuple(groups))

    other, own = RULES[ConsumerGroupDescribe](access, ConsumerGroupDescribe(group_ids=("other", "own")), proceed).groups
    assert other == DescribedConsumerGroup(group_id="other", error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)
    return own


@pytest.mark.parametrize("field", ["assignment", "target_assignment"])
def test_a_group_with_a_hidden_topic_is_not_described(access, field):
    group = describe(access, **{field: (OWN, FOREIGN)})
    assert (group.error_code, group.group_epoch, group.members) == (ErrorCode.TOPIC_AUTHORIZATION_FAILED, 0, ())
    assert "foreign" not in repr(group)


def test_a_group_with_visible_topics_is_described(access):
    [member] = describe(access, assignment=(OWN,), subscribed_topic_names=("own", "foreign")).members
    assert member.assignment == (OWN,)


@pytest.mark.parametrize(("topics", "is_shown"), [((), True), (("own",), True), (("own", "foreign"), False)])
def test_the_classic_view_of_a_consumer_group_needs_the_same_rights(access, topics, is_shown):
    group = DescribedGroup(group_id="own", group_state="Stable", assigned_topics=topics)
    response = DescribeGroupsResponse(groups=(group,))
    [told] = RULES[DescribeGroups](access, DescribeGroups(groups=("own",)), lambda request: response).groups
    expected = (ErrorCode.NONE, "Stable") if is_shown else (ErrorCode.TOPIC_AUTHORIZATION_FAILED, "")
    assert (told.error_code, told.group_state) == expected
