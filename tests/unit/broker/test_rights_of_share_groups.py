"""The rules of share groups, for a user with all rights to `own`, only DESCRIBE on `seen`, and none to other names."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.handlers.authorization.rules import Access
from raftkafka.handlers.authorization.table import RULES
from raftkafka.model.api import response_of
from raftkafka.model.api import share_groups as api
from raftkafka.model.api.consumer_groups import NamedPartitions
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch
from raftkafka.model.api.share_state import (
    DescribedSharePartition,
    DescribeSharePartitions,
    DescribeSharePartitionsResponse,
    SharePlace,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclOperation
from raftkafka.settings.values import Settings

NONE, NO_TOPIC, NO_GROUP = ErrorCode.NONE, ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.GROUP_AUTHORIZATION_FAILED
IDS = {name: name.encode().ljust(16, b"-") for name in ("own", "seen", "hidden")}


def allows(context, operation, kind, name):
    return name == "own" or (name, operation) in (("seen", AclOperation.DESCRIBE), ("read", AclOperation.READ))


def checked(request, proceed=lambda passed: response_of(type(passed))(), *, context=None):
    topics = {topic_id: SimpleNamespace(name=name) for name, topic_id in IDS.items()}
    access = Access(
        authorizer=SimpleNamespace(allows=allows, refused=lambda *arguments, api: None),
        image=SimpleNamespace(topic_ids=IDS, topics=topics),
        settings=Settings(),
        context=context or RequestContext(listener="", client_address=""),
        api="",
    )
    return RULES[type(request)](access, request, proceed)


@pytest.mark.parametrize(
    ("group", "member", "topics", "code"),
    [
        ("own", "m", ("own", "seen"), NONE),
        ("own", "m", None, NONE),
        ("own", "m", ("own", "hidden"), NO_TOPIC),
        ("own", "m" * 37, ("hidden",), ErrorCode.INVALID_REQUEST),
        ("own", "m" * 36, ("hidden",), NO_TOPIC),
        ("own", "", ("hidden",), ErrorCode.INVALID_REQUEST),
        ("own", "", ("own",), NONE),  # with the rights, the handler reports the faults
        ("seen", "", ("hidden",), NO_GROUP),
    ],
)
def test_a_heartbeat_is_checked_in_kafkas_order(group, member, topics, code):
    request = api.ShareGroupHeartbeat(group_id=group, member_id=member, member_epoch=0, subscribed_topic_names=topics)
    assert checked(request).error_code is code


@pytest.mark.parametrize("kind", [ShareFetch, ShareAcknowledge])
def test_a_session_needs_read_on_its_group_and_leaves_the_topics_to_the_handler(kind):
    context = RequestContext(listener="", client_address="")
    assert checked(kind(group_id="seen", member_id="m", session_epoch=1)).error_code is NO_GROUP
    assert checked(kind(group_id="", member_id="m", session_epoch=1)).error_code is NONE  # the handler refuses it
    assert checked(kind(group_id="read", member_id="m", session_epoch=1), context=context).error_code is NONE
    assert [context.why_not_read(context, name) for name in ("read", "seen")] == [NONE, NO_TOPIC]


@pytest.mark.parametrize(("topic", "code", "members"), [("seen", NONE, 1), ("hidden", NO_TOPIC, 0)])
def test_a_description_needs_every_assigned_topic(topic, code, members):
    assigned = (NamedPartitions(topic_id=IDS[topic], topic_name=topic, partitions=(0,)),)
    member = api.DescribedShareMember(member_id="m", member_epoch=1, client_id="", client_host="", assignment=assigned)

    def proceed(request):
        groups = [api.DescribedShareGroup(group_id=each, members=(member,)) for each in request.group_ids]
        return api.ShareGroupDescribeResponse(groups=tuple(groups))

    groups = checked(api.ShareGroupDescribe(group_ids=("hidden", "seen")), proceed).groups
    assert [(each.error_code, len(each.members)) for each in groups] == [(NO_GROUP, 0), (code, members)]


@pytest.mark.parametrize(("group", "codes"), [("seen", [NO_TOPIC, NONE]), ("hidden", [NO_GROUP, NO_GROUP])])
def test_unfinished_records_need_the_group_and_their_topic(group, codes):
    def proceed(request):
        rows = [DescribedSharePartition(topic_id=each.topic_id, partition=0) for each in request.partitions]
        return DescribeSharePartitionsResponse(partitions=tuple(rows))

    places = tuple([SharePlace(topic_id=IDS[name], partition=0) for name in ("hidden", "seen")])
    told = checked(DescribeSharePartitions(group_id=group, partitions=places), proceed)
    assert [each.error_code for each in told.partitions] == codes


def test_offsets_of_a_hidden_topic_are_refused_if_named_and_omitted_otherwise():
    def described(group):
        names = IDS if group.topics is None else [each.topic_name for each in group.topics]
        rows = (api.DescribedShareOffset(partition=0, start_offset=7),)
        topics = [api.DescribedShareOffsetsTopic(topic_name=name, partitions=rows) for name in names]
        return api.DescribedShareOffsetsGroup(group_id=group.group_id, topics=tuple(topics))

    named = tuple([api.ShareOffsetsTopic(topic_name=name, partitions=(0,)) for name in ("hidden", "seen")])
    wanted = [
        api.ShareOffsetsGroup(group_id=g, topics=t) for g, t in (("hidden", named), ("own", None), ("seen", named))
    ]
    told = checked(
        api.DescribeShareGroupOffsets(groups=tuple(wanted)),
        lambda passed: api.DescribeShareGroupOffsetsResponse(groups=tuple(map(described, passed.groups))),
    )
    assert [
        (group.error_code, [(at.topic_name, at.partitions[0].start_offset, at.partitions[0].error_code) for at in group.topics])
        for group in told.groups
    ] == [
        (NO_GROUP, []),
        (NONE, [("own", 7, NONE), ("seen", 7, NONE)]),
        (NONE, [("seen", 7, NONE), ("hidden", -1, NO_TOPIC)]),
    ]  # fmt: skip


def test_a_reset_needs_read_and_tells_no_id_of_a_hidden_topic():
    rows = (api.NewStartOffset(partition=0, start_offset=0),)
    topics = tuple([api.NewStartOffsetsTopic(topic_name=name, partitions=rows) for name in IDS])
    request, passed = api.AlterShareGroupOffsets(group_id="read", topics=topics), []
    told = checked(request, lambda left: passed.append(left.topics) or api.AlterShareGroupOffsetsResponse())
    assert passed == [topics[:1]]
    found = [(each.topic_id, each.partitions[0].error_code) for each in told.topics]
    assert found == [(IDS["seen"], NO_TOPIC), (api.UNKNOWN_TOPIC, NO_TOPIC)]
    assert checked(replace(request, group_id="seen")).error_code is NO_GROUP


def test_deleting_offsets_needs_delete_on_the_group_and_read_on_the_topic():
    request, passed = api.DeleteShareGroupOffsets(group_id="own", topic_names=("read", "seen")), []
    told = checked(request, lambda left: passed.append(left.topic_names) or api.DeleteShareGroupOffsetsResponse())
    assert passed == [("read",)]
    assert [(each.topic_name, each.error_code) for each in told.topics] == [("seen", NO_TOPIC)]
    assert checked(replace(request, group_id="read")).error_code is NO_GROUP
    busy = api.DeleteShareGroupOffsetsResponse(error_code=ErrorCode.NON_EMPTY_GROUP)
    assert checked(request, lambda left: busy) == busy
