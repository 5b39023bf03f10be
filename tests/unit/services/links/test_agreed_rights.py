"""A link changes ACLs only on the word of most brokers of its source, and only those that its patterns select."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.model.api.links import LinkState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclResourceType, PatternType
from raftkafka.model.source_rights import SourceAcls
from raftkafka.model.topics import SCHEMAS_TOPIC, SUBJECT_PREFIX
from raftkafka.services.links.controller.selection import Selection
from tests.unit.metadata.link_commands import ACLS
from tests.unit.services.links.standby import GONE, SETTINGS, Standby

A, B = ACLS
TOPIC, GROUP = AclResourceType.TOPIC, AclResourceType.GROUP


@pytest.fixture
async def here():
    here = Standby()
    here.alter_link(copies_acls=True)
    return here


async def follow(here, *lists):
    """The ACLs here after a round in which the source's brokers have these lists, or the code of its failure."""
    for node_id, acls in enumerate(lists, 1):
        here.source.rights[node_id] = acls if isinstance(acls, SourceAcls) else SourceAcls(acls=dict.fromkeys(acls))
    try:
        await here.controller.acls_and_quotas.follow_acls()
    except ApiError as error:
        return error.code
    return set(here.image.acls)


async def test_one_outdated_broker_neither_grants_nor_revokes(here):
    assert await follow(here, [A, B], [A], [A]) == {A}
    assert await follow(here, [], [A], [A]) == {A}
    assert await follow(here, [B], [A], [B]) == {B}
    assert await follow(here, [A, B], [B, A], []) == {A, B}


async def test_half_of_the_brokers_are_no_majority(here):
    undecided = ErrorCode.BROKER_NOT_AVAILABLE
    assert await follow(here, [A], [B], [A, B]) is undecided
    assert await follow(here, [A], [A], [], []) is undecided
    plain = SourceAcls(acls={A: None})
    for origins in ({"copies": {A: None}}, {"inherited": {A: None}}):
        assert await follow(here, plain, plain, *[replace(plain, **origins)] * 2) is undecided
    here.source.faults |= {("acls", 2): GONE, ("acls", 3): GONE}
    assert (await follow(here, [A], [A], [A], [A]), here.image.acls) == (undecided, {})


async def test_a_promotion_asks_most_brokers_even_if_the_first_shows_no_change(here):
    await follow(here, [A], [A], [A])
    assert await follow(here, [A], [], []) == {A}
    await here.promote()
    assert (here.link.state, here.image.acls) == (LinkState.PROMOTED, {})


async def test_a_link_that_is_paused_during_a_round_changes_nothing(here):
    here.meanwhile["decision"] = lambda _: here.alter_link(state=LinkState.PAUSED)
    assert await follow(here, [A], [A], [A]) == set()


async def test_a_slow_round_does_not_bring_back_what_a_later_one_has_revoked(here):
    async def submit(decide):
        if not has_waited:
            has_waited.append(True)
            await asyncio.sleep(5)
        await usual(decide)

    has_waited, usual = [], here.context.submit
    here.context = replace(here.context, submit=submit)
    slow = asyncio.ensure_future(follow(here, [A], [A], [A]))
    await asyncio.sleep(1)
    await follow(here, [], [], [])
    await slow
    assert here.image.acls == {}


async def test_a_link_without_acls_copies_none(here):
    here.alter_link(copies_acls=False)
    assert await follow(here, [A], [A], [A]) == set()


@pytest.mark.parametrize(
    ("code", "is_failure"),
    [
        (ErrorCode.SECURITY_DISABLED, False),
        (ErrorCode.UNSUPPORTED_VERSION, True),
        (ErrorCode.CLUSTER_AUTHORIZATION_FAILED, True),
        (ErrorCode.NETWORK_EXCEPTION, True),
    ],
)
async def test_copied_acls_stay_if_the_source_stops_telling_them(here, code, is_failure):
    await follow(here, [A], [A], [A])
    here.source.faults["acls"] = ApiError(code, "refused")
    assert await follow(here) == (code if is_failure else {A})
    assert set(here.image.acls) == {A}


async def test_a_mirrored_topic_keeps_its_acls_when_the_patterns_drop_it(here):
    here.alter_link(topics=("other",), groups=())
    of_topic = replace(A, resource_name="orders")
    theirs = [A, of_topic, replace(of_topic, resource_type=GROUP)]
    assert await follow(here, theirs, theirs, theirs) == {of_topic}


def test_only_an_acl_that_names_one_unselected_topic_subject_or_group_stays_behind():
    patterns = {"topics": ("t.*",), "excluded_topics": ("tmp",), "groups": ("g.*",), "excluded_groups": ("guest",)}
    selection = Selection(replace(SETTINGS, **patterns))
    cases = [
        (TOPIC, "trades", True),
        (TOPIC, "tmp", False),
        (TOPIC, "games", False),
        (TOPIC, "*", True),
        (TOPIC, f"{SUBJECT_PREFIX}trades", False),
        (GROUP, "games", True),
        (GROUP, "guest", False),
        (GROUP, "trades", False),
        (GROUP, "*", True),
        (AclResourceType.TRANSACTIONAL_ID, "other", True),
        (AclResourceType.CLUSTER, "kafka-cluster", True),
    ]
    for kind, name, follows in cases:
        acl = replace(A, resource_type=kind, resource_name=name)
        assert selection.has_acl(acl) == follows, acl
        assert selection.has_acl(replace(acl, pattern_type=PatternType.PREFIXED)), acl
    of_subject = replace(A, resource_name=f"{SUBJECT_PREFIX}trades")
    assert Selection(replace(SETTINGS, topics=(SCHEMAS_TOPIC,))).has_acl(of_subject)
