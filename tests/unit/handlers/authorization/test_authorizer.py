"""The authorizer follows the ACLs in the metadata, and its caches never answer for another caller or older ACLs."""

import asyncio
import json
import logging
from dataclasses import replace

import pytest

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import Pending
from raftkafka.handlers.authorization import authorizer as module
from raftkafka.handlers.authorization.authorizer import Authorizer, CallerNames, Latched
from raftkafka.handlers.authorization.dispatch import AuthorizedDispatch
from raftkafka.metadata.command_codec import encode
from raftkafka.metadata.commands import AddAcl, RemoveAcl
from raftkafka.model.api.cluster import DescribeQuorum, DescribeQuorumResponse, TopicMetadata
from raftkafka.model.api.consumer_groups import ConsumerGroupDescribe, ConsumerGroupHeartbeat
from raftkafka.model.errors import ApiError, ErrorCode, InvariantViolationError
from raftkafka.model.features import SUPPORTED
from raftkafka.model.rights import AclOperation as Op
from raftkafka.model.rights import AclResourceType as Kind
from raftkafka.model.users import user_spelled
from raftkafka.security.acls import Rights
from raftkafka.settings.values import AuthorizerSettings, ConsumerGroupSettings, GroupSettings
from tests.support.rights import grants
from tests.support.rights.api_table import CASES, FIRST, SECOND
from tests.support.rights.checked import HOST, USER, NotingAuthorizer, caller, checked
from tests.support.rights.grants import Right, exactly

ANN, NODE, ROOT = caller(), caller("ANONYMOUS", node_id=2), caller("root")
STRANGERS = (caller("bob"), caller(host="192.0.2.2"))
TOPICS = (TopicMetadata(name=FIRST), TopicMetadata(name=SECOND))
WRITES = Right("WRITE", "TOPIC", FIRST)


class Cluster:
    def __init__(self, *rights, **settings):
        self.store = MetadataStore()
        self.change(AddAcl, *rights)
        settings = AuthorizerSettings(super_users=("User:root",), **settings)
        self.authorizer = Authorizer(settings=settings, store=self.store, now=lambda: 0.0)

    def change(self, command, *rights):
        commands = [command(acl=each.given_to(USER, HOST)) for each in rights]
        self.store.apply(self.store.applied_index + 1, encode(commands))

    def writes(self, context=ANN, name=FIRST):
        return self.authorizer.allows(context, Op.WRITE, Kind.TOPIC, name)


@pytest.fixture
def tests_made(monkeypatch):
    """The names for which the ACLs have been searched."""
    names, test_for = [], Rights.test_for

    def noting(*asked):
        test = test_for(*asked)
        return lambda name: names.append(name) or test(name)

    monkeypatch.setattr(Rights, "test_for", noting)
    return names


def test_a_decision_holds_only_for_its_user_host_operation_type_and_name():
    cluster = Cluster(WRITES)
    for _ in range(2):
        assert cluster.writes()
        assert not any([*map(cluster.writes, STRANGERS), cluster.writes(name=SECOND)])
        assert not cluster.authorizer.allows(ANN, Op.READ, Kind.TOPIC, FIRST)
        assert not cluster.authorizer.allows(ANN, Op.WRITE, Kind.TRANSACTIONAL_ID, FIRST)


def test_a_user_with_another_spelling_shares_no_decision():
    cluster = Cluster(WRITES)
    assert [cluster.writes(caller(each)) for each in (user_spelled(["bob", USER]), "bob")] == [True, False]


def test_nodes_and_super_users_need_no_acl():
    authorizer = Cluster(*grants.denied("ALL TOPIC *")).authorizer
    for context, may in ((NODE, True), (ROOT, True), (ANN, False)):
        assert authorizer.allows(context, Op.WRITE, Kind.TOPIC, FIRST) is may
        assert authorizer.allows_on_any(context, Op.WRITE, Kind.TOPIC) is may
        assert authorizer.visible_topics(context, TOPICS) == (TOPICS if may else ())
    assert [authorizer.is_super_user(each) for each in (ROOT, ANN)] == [True, False]


@pytest.mark.parametrize("is_open", [False, True])
def test_the_setting_opens_only_resources_without_an_acl(is_open):
    cluster, bob = Cluster(WRITES, allow_without_acls=is_open), STRANGERS[0]
    assert (cluster.writes(bob), cluster.writes(bob, SECOND)) == (False, is_open)
    assert cluster.authorizer.visible_topics(bob, TOPICS) == (TOPICS[1:] if is_open else ())


def test_a_removed_right_ends_at_once_and_a_decided_one_counts_only_in_its_image():
    cluster = Cluster(WRITES)
    granting, authorizer = cluster.store.image, cluster.authorizer
    assert cluster.writes()
    assert authorizer.at(granting) is authorizer
    cluster.change(RemoveAcl, WRITES)
    assert authorizer.at(granting).allows(ANN, Op.WRITE, Kind.TOPIC, FIRST)
    assert not cluster.writes()


def test_the_visible_topics_follow_the_list_and_the_caller():
    authorizer = Cluster(WRITES).authorizer
    for topics in (TOPICS, TOPICS[1:], TOPICS[:1]):
        assert authorizer.visible_topics(ANN, topics) == tuple(each for each in topics if each.name == FIRST)
        assert [authorizer.visible_topics(each, topics) for each in STRANGERS] == [(), ()]
    assert authorizer.visible_topics(ANN, topics) is topics  # whose encoding all clients share


async def test_decisions_outlast_other_changes_of_the_metadata(world, tests_made):
    world.start_brokers(1)
    authorizer = Authorizer(settings=AuthorizerSettings(), store=world.store, now=lambda: 0.0)
    for name in (FIRST, SECOND):
        assert not authorizer.allows(ANN, Op.WRITE, Kind.TOPIC, FIRST)
        world.create(name, 1)
    assert tests_made == [FIRST]


def test_a_client_cannot_fill_the_memory_with_decisions(monkeypatch, tests_made):
    monkeypatch.setattr(module, "DECISIONS_MAX", module.TEST_WEIGHT + 3)
    cluster, longest = Cluster(), "a" * module.CACHED_NAME_MAX_CHARS
    for name in (longest, longest + "a", "b", "c") * 2:
        cluster.writes(name=name)
    assert tests_made == [longest, longest + "a", "b", "c", longest + "a", "b", "c"]


def test_the_lists_of_visible_topics_are_bounded(monkeypatch):
    monkeypatch.setattr(module, "LISTINGS_MAX", 4)  # a caller and its grants take an entry each
    authorizer = Cluster(WRITES).authorizer
    first = authorizer.visible_topics(ANN, TOPICS)
    assert authorizer.visible_topics(ANN, TOPICS) is first
    authorizer.visible_topics(STRANGERS[0], TOPICS)
    assert authorizer.visible_topics(ANN, TOPICS) is not first


def test_a_refusal_is_one_line_of_the_audit_log(caplog):
    caplog.set_level(logging.INFO, "raftkafka.audit")
    Cluster().authorizer.refused(ANN, Op.READ, Kind.GROUP, "billing", api="JOIN_GROUP")
    [line] = map(json.loads, caplog.messages)
    told = [line[each] for each in ("event", "principal", "host", "operation", "resource_type", "resource_name", "api")]
    assert told == ["refused", "User:ann", HOST, "READ", "GROUP", "billing", "JOIN_GROUP"]


@pytest.mark.parametrize(
    ("needs", "kind", "operations"),
    [
        (["READ GROUP billing"], Kind.GROUP, [Op.READ, Op.DESCRIBE]),
        (["ALTER_CONFIGS GROUP billing"], Kind.GROUP, [Op.ALTER_CONFIGS, Op.DESCRIBE_CONFIGS]),
        (["ALL TOPIC billing", "ALL GROUP other"], Kind.GROUP, []),
        (["CREATE CLUSTER"], Kind.CLUSTER, []),
        (["CREATE CLUSTER", "DESCRIBE CLUSTER"], Kind.CLUSTER, [Op.CREATE, Op.DESCRIBE]),
    ],
)
def test_authorized_operations_are_kafkas_bits_and_those_of_the_cluster_need_describe(needs, kind, operations):
    names = CallerNames(None, NotingAuthorizer(exactly(*needs)), ANN)
    bits = names.allowed(kind) if kind is Kind.CLUSTER else names.allowed(kind, "billing")
    assert bits == sum(1 << each for each in operations)


async def test_a_kafka_client_resolves_names_and_addresses_as_the_store_does(world):
    world.start_brokers(1)
    topic_id, names = world.create(FIRST, 1).topic_id, CallerNames(world.store, None, ANN)
    assert (names.topic_id(FIRST), names.topic_name(topic_id), names.feature_level) == (
        topic_id,
        FIRST,
        SUPPORTED.highest,
    )
    assert names.address(1, "PLAINTEXT") == ("127.0.0.1", 9_001, "rack1")


def test_a_regex_matches_by_the_current_rights_of_the_user_and_host_that_have_subscribed():
    request, reads = CASES["ConsumerGroupHeartbeat"][0].make(), Right("READ", "GROUP", "billing")
    tests = [checked(request, [reads, Right("DESCRIBE", "TOPIC", FIRST)]).context.may_describe for _ in range(2)]
    assert list(filter(tests[0], (FIRST, SECOND))) == [FIRST]
    assert tests[0] == tests[1]
    assert hash(tests[0]) == hash(tests[1])
    cluster = Cluster(reads, WRITES)
    root, ann = replace(ROOT), replace(ANN)
    for context in (root, ann):
        dispatch_of(cluster)(context, request)
    cluster.change(RemoveAcl, WRITES)
    assert (root.may_describe(FIRST), ann.may_describe(FIRST)) == (True, False)
    assert root.may_describe != ann.may_describe


@pytest.mark.parametrize(
    "asked",
    [ConsumerGroupHeartbeat(group_id="g", member_id="m", member_epoch=1), ConsumerGroupDescribe(group_ids=("g",))],
    ids=["heartbeat", "describe"],
)
def test_a_disabled_consumer_protocol_is_reported_before_a_missing_right(asked):
    groups = GroupSettings(consumer=ConsumerGroupSettings(protocols=("classic",)))
    found = checked(asked, [], settings={"groups": groups})
    assert (found.errors, found.passed) == ({ErrorCode.UNSUPPORTED_VERSION}, [])


def dispatch_of(cluster, handler=lambda context, request: context, *, is_current=lambda: True, routes=()):
    return AuthorizedDispatch(
        handler, routes=dict.fromkeys(routes), authorizer=cluster.authorizer, store=cluster.store, is_current=is_current
    )


def test_an_api_without_a_rule_stops_the_start_and_is_not_served():
    kind = type("Unheard", (), {"api_key": 30_000})
    with pytest.raises(InvariantViolationError, match=r"no authorization rule: UNHEARD$"):
        dispatch_of(Cluster(), routes=(DescribeQuorum, kind))
    with pytest.raises(ApiError, match="UNSUPPORTED_VERSION"):
        dispatch_of(Cluster())(ROOT, kind())


def test_a_node_does_not_wait_for_the_acls():
    assert dispatch_of(Cluster(), is_current=lambda: False)(NODE, DescribeQuorum()) is NODE


async def test_a_request_that_waits_for_the_acls_keeps_its_user():
    """Meanwhile, the connection may log in again."""
    answer, current = DescribeQuorumResponse(), []

    def handler(context, request):
        return Pending.of(asyncio.sleep(0, answer))

    dispatch = dispatch_of(Cluster(Right("DESCRIBE", "CLUSTER")), handler, is_current=lambda: bool(current))
    contexts = [replace(ANN), caller("bob")]
    permitted, refused = [asyncio.ensure_future(dispatch(each, DescribeQuorum())) for each in contexts]
    contexts[1].principal = "root"
    current.append(True)
    assert await permitted == answer
    with pytest.raises(ApiError, match="CLUSTER_AUTHORIZATION_FAILED"):
        await refused


def test_a_node_that_was_current_once_stays_so():
    latched = Latched(iter([False, True, False]).__next__)
    assert [latched() for _ in range(3)] == [False, True, True]
