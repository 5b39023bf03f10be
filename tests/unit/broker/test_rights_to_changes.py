"""The controller checks a client's rights against the image on which it decides, and no rule passes on the unknown."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import replace

import pytest

from raftkafka.handlers.apis.envelope import EnvelopeHandler
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.changes import ChangeRights
from raftkafka.handlers.authorization.dispatch import AuthorizedDispatch
from raftkafka.handlers.authorization.permits import Permits
from raftkafka.handlers.authorization.reading import ReadRights
from raftkafka.handlers.authorization.rules import at_controller
from raftkafka.handlers.authorization.table import CONTROLLER_RULES, RULES
from raftkafka.handlers.requests.dispatch import routing_table
from raftkafka.metadata.commands import AddAcl, InitializeCluster, RemoveAcl, TakeOffice
from raftkafka.model.api.acls import DeleteAcls
from raftkafka.model.api.broker_lifecycle import BrokerHeartbeat
from raftkafka.model.api.cluster import Metadata, MetadataResponse, TopicMetadata
from raftkafka.model.api.delete_records import DeleteRecords, DeleteRecordsPartition
from raftkafka.model.api.envelope import Envelope
from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.api.log_dirs import DescribeLogDirs
from raftkafka.model.api.topics import CreateTopics, DeleteTopics, NewTopic, TopicToDelete
from raftkafka.model.api.transactions import (
    AddPartitionsToTxn,
    DescribedTransaction,
    DescribeTransactions,
    DescribeTransactionsResponse,
    TxnTopic,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError
from raftkafka.model.errors import ErrorCode as E
from raftkafka.model.features import SUPPORTED
from raftkafka.model.rights import CLUSTER_NAME, AclBinding, AclFilter
from raftkafka.model.rights import AclOperation as Op
from raftkafka.model.rights import AclResourceType as Kind
from raftkafka.model.users import spellings_of, user_spelled
from raftkafka.settings.values import AuthorizerSettings
from raftkafka.wire.native import envelope

ANN = RequestContext(listener="SSL", client_address="10.0.0.1:1", principal="ann", client_host="10.0.0.1")
NODE = RequestContext(listener="SSL", client_address="10.0.0.2:1", node_id=2)
CREATE = CreateTopics(topics=(NewTopic(name="orders", num_partitions=1, replication_factor=1),))
DELETE = DeleteTopics(topics=(TopicToDelete(name="orders"),))
UNKNOWN_ID = b"?" * 16
PASSED = "passed to the handler"


def acl(operation, name="orders", kind=Kind.TOPIC):
    return AclBinding(resource_type=kind, resource_name=name, principal="User:ann", operation=operation)


@pytest.fixture
async def secured(world):
    """Node 1 is the controller. `world.checked` applies the rules of the receiving node to a request of Ann."""
    world.commit(
        InitializeCluster(cluster_id="cluster", feature_level=SUPPORTED.highest), TakeOffice(node_id=1, epoch=100)
    )
    world.start_brokers(1)
    authorizer = Authorizer(settings=AuthorizerSettings(class_name="x"), store=world.store, now=lambda: 0.0)
    world.controller.guard = ChangeRights(authorizer=authorizer, settings=world.settings)
    world.allow = lambda *acls: world.commit(*[AddAcl(acl=each) for each in acls])

    def checked(request, handler=lambda context, request: PASSED, settings=world.settings, context=ANN):
        return AuthorizedDispatch(
            handler, routes={}, authorizer=authorizer, store=world.store, is_current=lambda: True, settings=settings
        )(context, request)

    world.checked, world.has_acls = checked, True
    permits = Permits(
        authorizer=authorizer, store=world.store, settings=world.settings, is_current=lambda: world.has_acls
    )
    world.fetching.checks.rights = ReadRights(permits)
    world.consensus.elect(1)
    await world.until(lambda: world.controller.active)
    return world


def codes(rows):
    return [each.error_code for each in rows]


def test_the_controller_has_a_rule_for_each_api_that_is_left_to_it():
    assert {api for api, rule in RULES.items() if rule is at_controller} <= CONTROLLER_RULES.keys()


async def test_a_topic_that_is_created_in_the_same_batch_is_not_deleted_without_the_right(secured):
    secured.allow(acl(Op.DESCRIBE))
    ask = secured.controller.handle
    before, _, behind = await asyncio.gather(ask(DELETE, ANN), ask(CREATE), ask(DELETE, ANN))
    assert codes(before.topics + behind.topics) == [E.UNKNOWN_TOPIC_OR_PARTITION, E.TOPIC_AUTHORIZATION_FAILED]
    assert "orders" in secured.store.image.topic_ids


async def test_a_right_that_is_removed_in_the_same_batch_does_not_count(secured):
    secured.allow(acl(Op.CREATE))
    ask = secured.controller.handle
    _, created = await asyncio.gather(ask(DeleteAcls(filters=(AclFilter(),))), ask(CREATE, ANN))
    assert codes(created.topics) == [E.TOPIC_AUTHORIZATION_FAILED]
    assert not secured.store.image.topics


@pytest.mark.parametrize(
    ("rights", "code", "name"),
    [
        ([], E.TOPIC_AUTHORIZATION_FAILED, None),
        ([acl(Op.DESCRIBE)], E.TOPIC_AUTHORIZATION_FAILED, "orders"),
        ([acl(Op.DELETE)], E.NONE, "orders"),
        ([acl(Op.DELETE, CLUSTER_NAME, Kind.CLUSTER)], E.NONE, "orders"),
    ],
)
async def test_deletion_by_id(secured, rights, code, name):
    topic_id = secured.create("orders", 1).topic_id
    secured.allow(acl(Op.READ, "other"), *rights)
    [told] = (await secured.controller.handle(DeleteTopics(topics=(TopicToDelete(topic_id=topic_id),)), ANN)).topics
    assert (told.error_code, told.name) == (code, name)
    assert (topic_id in secured.store.image.topics) == (code is not E.NONE)


@pytest.mark.parametrize("is_visible", [False, True])
async def test_a_collision_names_only_a_visible_topic(secured, is_visible):
    secured.create("merger_plans", 1)
    secured.allow(acl(Op.CREATE, "merger.plans"), acl(Op.DESCRIBE, "merger_plans" if is_visible else "other"))
    [told] = (await secured.controller.handle(CreateTopics(topics=(NewTopic(name="merger.plans"),)), ANN)).topics
    assert told.error_code is E.INVALID_TOPIC_EXCEPTION
    assert ("merger_plans" in told.error_message) == is_visible


async def test_a_controller_that_cannot_check_gets_only_the_permitted_rows(secured):
    secured.allow(acl(Op.DESCRIBE), acl(Op.DELETE, "mine"))
    secured.consensus.elect(2)
    await secured.until(lambda: not secured.controller.active)

    def answer(node, request):
        raise ApiError(E.SECURITY_DISABLED if isinstance(request, Envelope) else E.REQUEST_TIMED_OUT)

    secured.peers.answer = answer
    mine = TopicToDelete(name="mine")
    with pytest.raises(ApiError, match="REQUEST_TIMED_OUT"):
        await secured.channel.ask(
            DeleteTopics(topics=(*DELETE.topics, TopicToDelete(topic_id=UNKNOWN_ID), mine)), timeout_s=1, caller=ANN
        )
    assert [request for _, request, _ in secured.peers.asked][1:] == [DeleteTopics(topics=(mine,))]


def test_an_envelope_keeps_the_spellings_of_a_user():
    sent = replace(ANN, principal=user_spelled(["CN=ann", "commonName=ann"]))
    caller, request = envelope.enclosed_request(envelope.enclose_request(sent, DELETE))
    assert (spellings_of(caller.principal), caller.client_host) == (("CN=ann", "commonName=ann"), "10.0.0.1")
    assert (caller.listener, caller.is_node, request) == ("SSL", False, DELETE)


async def test_only_nodes_send_envelopes_and_only_with_requests_of_clients(secured):
    handler = routing_table({Envelope: EnvelopeHandler(controller=secured.controller, envelopes=envelope)})[Envelope]
    sealed = envelope.enclose_request(ANN, DELETE)
    with pytest.raises(ApiError, match="CLUSTER_AUTHORIZATION_FAILED"):
        await handler(ANN, sealed)
    heartbeat = envelope.enclose_request(ANN, BrokerHeartbeat(broker_id=1, broker_epoch=1, applied_index=0))
    for wrong in (heartbeat, replace(sealed, request_data=b"\x01"), replace(sealed, principal=())):
        assert (await handler(NODE, wrong)).error_code is E.INVALID_REQUEST


async def test_a_controller_without_an_authorizer_leaves_the_check_to_the_broker(secured):
    """It would otherwise carry out the request of any user."""
    secured.create("orders", 1)
    secured.controller.guard = None
    handler = EnvelopeHandler(controller=secured.controller, envelopes=envelope)
    with pytest.raises(ApiError, match="SECURITY_DISABLED"):
        await handler(NODE, envelope.enclose_request(ANN, DELETE))
    assert "orders" in secured.store.image.topic_ids


async def test_an_unknown_id_reaches_no_handler(secured):
    row = DeleteRecordsPartition(topic_id=UNKNOWN_ID, partition=0, offset=0)
    assert codes(secured.checked(DeleteRecords(partitions=(row,))).partitions) == [E.UNKNOWN_TOPIC_ID]


async def test_a_transaction_shows_only_visible_topics(secured):
    secured.allow(acl(Op.DESCRIBE), acl(Op.DESCRIBE, "shop", Kind.TRANSACTIONAL_ID))
    topics = tuple([TxnTopic(name=each, partitions=(0,)) for each in ("merger-plans", "orders")])
    found = DescribeTransactionsResponse(transactions=(DescribedTransaction(transactional_id="shop", topics=topics),))
    [told] = secured.checked(DescribeTransactions(transactional_ids=("shop",)), lambda *_: found).transactions
    assert told.topics == topics[1:]


async def test_no_acl_adds_an_internal_topic_to_a_transaction(secured):
    secured.create("orders", 1)
    secured.allow(acl(Op.WRITE, "*"), acl(Op.WRITE, "shop", Kind.TRANSACTIONAL_ID))
    topics = tuple([TxnTopic(name=each, partitions=(0,)) for each in ("__consumer_offsets", "missing", "orders")])
    told = secured.checked(AddPartitionsToTxn(transactional_id="shop", producer_id=1, producer_epoch=0, topics=topics))
    assert codes(each.partitions[0] for each in told.topics) == [
        E.TOPIC_AUTHORIZATION_FAILED,
        E.UNKNOWN_TOPIC_OR_PARTITION,
        E.OPERATION_NOT_ATTEMPTED,
    ]


@pytest.mark.parametrize(("creates", "code"), [(True, E.TOPIC_AUTHORIZATION_FAILED), (False, E.NONE)])
async def test_metadata_needs_create_only_if_the_broker_creates_topics(secured, creates, code):
    secured.allow(acl(Op.DESCRIBE))

    def handler(context, request):
        topics = tuple([TopicMetadata(name=each) for each in request.topics])
        return MetadataResponse(brokers=(), cluster_id="cluster", controller_id=1, topics=topics)

    settings = replace(secured.settings, auto_create_topics_enable=creates)
    told = secured.checked(Metadata(topics=("orders",), allow_auto_topic_creation=True), handler, settings)
    assert codes(told.topics) == [code]


async def test_moving_a_replica_needs_more_than_describing_it(secured):
    secured.allow(acl(Op.DESCRIBE, CLUSTER_NAME, Kind.CLUSTER))
    assert secured.checked(DescribeLogDirs()) == PASSED
    with pytest.raises(ApiError, match="CLUSTER_AUTHORIZATION_FAILED"):
        secured.checked(DescribeLogDirs(for_move=True))


@pytest.mark.parametrize("for_move", [False, True])
async def test_a_refused_move_is_audited_and_refused_sizes_are_not(secured, caplog, for_move):
    caplog.set_level(logging.INFO, "raftkafka.audit")
    secured.allow(acl(Op.DESCRIBE))
    with pytest.raises(ApiError, match="CLUSTER_AUTHORIZATION_FAILED"):
        secured.checked(DescribeLogDirs(topics=("orders",), for_move=for_move))
    assert ["alter" in each.lower() for each in caplog.messages] == [True] * for_move


async def test_a_fetch_waits_for_the_acls_of_a_new_node_but_not_for_ever(secured):
    secured.run()
    await secured.leading("orders", 1)
    row = FetchPartition(topic_id=secured.store.topic_id("orders"), partition=0, fetch_offset=0)
    request, secured.has_acls = Fetch(max_wait_ms=0, partitions=(row,)), False
    with pytest.raises(ApiError) as refused:
        await secured.fetch(replace(ANN), request)
    assert refused.value.code is E.COORDINATOR_NOT_AVAILABLE
    answer = secured.fetch(replace(ANN), request)
    await asyncio.sleep(1)
    assert not answer.done()
    secured.has_acls = True
    assert codes((await answer).partitions) == [E.TOPIC_AUTHORIZATION_FAILED]


async def test_a_session_follows_the_rights_of_its_user_and_serves_no_other(secured):
    secured.run()
    await secured.leading("orders", 1)
    secured.allow(acl(Op.READ))
    context = replace(ANN)
    first = Fetch(
        session_epoch=0,
        max_wait_ms=0,
        partitions=(
            FetchPartition(topic_id=secured.store.topic_id("orders"), partition=0, fetch_offset=0, max_bytes=100),
        ),
    )
    opened = secured.checked(first, secured.fetch, context=context)
    assert codes(opened.partitions) == [E.NONE]
    secured.commit(RemoveAcl(acl=acl(Op.READ)))
    following = replace(first, session_id=opened.session_id, session_epoch=1, partitions=())
    stranger = replace(ANN, principal="bob")
    assert secured.checked(following, secured.fetch, context=stranger).error_code is E.FETCH_SESSION_ID_NOT_FOUND
    assert codes(secured.checked(following, secured.fetch, context=context).partitions) == [
        E.TOPIC_AUTHORIZATION_FAILED
    ]
