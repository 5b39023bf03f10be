"""Which requests wait, for what, and for how long. Time is virtual."""

from __future__ import annotations

import asyncio
from unittest.mock import AsyncMock

import pytest

from raftkafka.broker.membership.catch_up import APPLY_MAX_S, CatchUp
from raftkafka.handlers.apis.groups import GroupsHandler
from raftkafka.handlers.requests.readiness import LOGS_WAIT_S, METADATA_WAIT_S, START_WAIT_S, Readiness
from raftkafka.model.api.cluster import ApiVersions, DescribeQuorum, DescribeQuorumResponse, Metadata
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetFetch, OffsetFetchGroup
from raftkafka.model.api.configs import AlterConfigs
from raftkafka.model.api.groups import ListGroups
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.sasl import CLUSTER_SECRET, SaslHandshake
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch, SharePartitionRow
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.consensus import OutcomeUnknownError

CLIENT = RequestContext(listener="PLAINTEXT", client_address="test")
NODE = RequestContext(listener="PLAINTEXT", client_address="test", node_id=2)
ORDERS = TopicIdPartition(b"orders".ljust(16, b"\1"), 0)


@pytest.fixture
async def starting(world):
    world.start_brokers(1, 2)
    world.consensus.leader_id = 2
    world.committed = 0
    world.is_in_touch = True
    world.peers.answer = lambda node, request: DescribeQuorumResponse(
        leader_id=2, term=1, commit_index=world.committed, voters=()
    )
    world.run()
    readiness = Readiness(
        node_id=1,
        store=world.store,
        replicas=world.replicas,
        reconciler=world.reconciler,
        catch_up=CatchUp(consensus=world.consensus, store=world.store, channel=world.channel),
        has_lease=lambda: world.is_in_touch,
        groups=world.groups.topic,
        transactions=world.transactions.topic,
    )
    yield readiness
    await readiness.stop()


@pytest.fixture
def readiness(starting):
    starting.started()
    return starting


@pytest.fixture
def slow_disk(world, monkeypatch):
    """New logs open once the event is set."""
    released, open_log = asyncio.Event(), world.logs.open

    async def slowly(key, topic):
        await released.wait()
        return await open_log(key, topic)

    monkeypatch.setattr(world.logs, "open", slowly)
    return released


def write(key):
    row = ProducePartition(topic_id=key.topic_id, partition=key.partition, records=memoryview(b""))
    return Produce(acks=1, timeout_ms=1_000, partitions=(row,))


async def waited_s(readiness, request, *, context=CLIENT, is_kafka=True):
    """Hold the request as a connection does."""
    now, passed = asyncio.get_running_loop().time, 0
    began = now()
    while (wait := readiness.hold(context, request, is_kafka, False, passed)) is not None:
        passed = await wait
    return pytest.approx(now() - began, abs=0.05)


def later(seconds, action):
    asyncio.get_running_loop().call_later(seconds, action)


@pytest.mark.parametrize(
    ("request_", "is_kafka"),
    [(ApiVersions(), True), (Metadata(), True), (ListGroups(), True), (ListGroups(), False)],
)
async def test_a_client_waits_for_the_start(starting, request_, is_kafka):
    later(3, starting.started)
    assert await waited_s(starting, request_, is_kafka=is_kafka) == 3


async def test_a_node_that_does_not_start_sends_its_clients_away(starting):
    later(START_WAIT_S + 1, starting.started)
    with pytest.raises(ApiError):
        await waited_s(starting, Metadata())


async def test_nodes_and_operators_reach_a_starting_node(starting):
    assert await waited_s(starting, SaslHandshake(mechanism=CLUSTER_SECRET), is_kafka=False) == 0
    assert await waited_s(starting, ListGroups(), context=NODE, is_kafka=False) == 0
    assert await waited_s(starting, DescribeQuorum(), is_kafka=False) == 0
    assert await waited_s(starting, SaslHandshake(mechanism="SCRAM-SHA-256"), is_kafka=False) == 1


async def test_a_users_login_waits_for_entries_that_this_node_has_not_applied(world, readiness, monkeypatch):
    login, as_node = SaslHandshake(mechanism="PLAIN"), SaslHandshake(mechanism=CLUSTER_SECRET)
    world.committed = 1_000
    monkeypatch.setattr(CatchUp, "has_unapplied", False)
    assert await waited_s(readiness, login) == 0
    monkeypatch.setattr(CatchUp, "has_unapplied", True)
    assert await waited_s(readiness, as_node, is_kafka=False) == 0
    assert await waited_s(readiness, login) == METADATA_WAIT_S


async def test_metadata_is_never_answered_without_brokers(world, readiness):
    world.fence(1)
    world.fence(2)
    later(2, lambda: world.restart(2))
    assert await waited_s(readiness, Metadata()) == 2


async def test_a_write_waits_for_the_image_and_then_for_the_log(world, readiness, slow_disk):
    world.committed = world.consensus.index + 1
    later(1, lambda: world.create("orders", 1))
    later(2, slow_disk.set)
    assert await waited_s(readiness, write(ORDERS)) == 2
    assert world.replicas.get(ORDERS).is_leader


async def test_a_write_to_a_led_partition_never_waits(world, readiness):
    await world.leading()
    world.committed = world.consensus.index + 1
    assert await waited_s(readiness, write(ORDERS)) == 0
    assert not world.peers.asked


async def test_a_request_to_a_coordinator_waits_only_until_its_log_is_open(world, readiness, slow_disk):
    request = OffsetFetch(groups=(OffsetFetchGroup(group_id="g"),))
    world.create(OFFSETS_TOPIC, 1)
    later(2, slow_disk.set)
    assert await waited_s(readiness, request) == 2
    world.committed = world.consensus.index + 1
    assert await waited_s(readiness, request) == 0
    wait = readiness.hold(CLIENT, request, True, True, 0)
    assert wait is not None, "it names a topic that this node may not know yet"
    wait.close()


async def test_a_topic_that_does_not_exist_costs_one_shared_question(world, readiness):
    assert await asyncio.gather(*[waited_s(readiness, write(ORDERS)) for _ in range(10)]) == [0] * 10
    assert len(world.peers.asked) == 1


async def test_a_disk_that_hangs_delays_one_write_and_no_metadata(world, readiness, slow_disk):
    world.create("orders", 1)
    assert await waited_s(readiness, Metadata(topics=("orders",))) == 0
    assert await waited_s(readiness, write(ORDERS)) == LOGS_WAIT_S
    assert await waited_s(readiness, write(ORDERS)) == 0


@pytest.mark.parametrize("kind", [ShareFetch, ShareAcknowledge])
async def test_a_share_session_waits_for_a_log_that_is_being_opened(world, readiness, slow_disk, kind):
    world.create("orders", 1)
    later(2, slow_disk.set)
    row = SharePartitionRow(topic_id=ORDERS.topic_id, partition=0)
    assert await waited_s(readiness, kind(group_id="g", member_id="m", session_epoch=1, partitions=(row,))) == 2


async def test_an_image_that_stays_behind_delays_few_requests(world, readiness):
    world.committed = world.consensus.index + 1
    assert await waited_s(readiness, Metadata(topics=("orders",))) == METADATA_WAIT_S
    assert await waited_s(readiness, write(ORDERS)) == APPLY_MAX_S - METADATA_WAIT_S
    assert await waited_s(readiness, write(ORDERS)) == 0


async def test_nothing_waits_for_a_dead_controller(world, readiness):
    world.peers.answer = None
    assert await waited_s(readiness, Metadata(topics=("orders",))) == 0
    assert await waited_s(readiness, write(ORDERS)) == 0


async def test_a_node_without_a_lease_sends_only_kafka_producers_elsewhere_for_metadata(world, readiness):
    await world.leading()
    world.is_in_touch = False
    reader = RequestContext(listener="PLAINTEXT", client_address="reader")
    native = RequestContext(listener="PLAINTEXT", client_address="native")
    assert await waited_s(readiness, write(ORDERS)) == 0
    assert await waited_s(readiness, write(ORDERS), context=native, is_kafka=False) == 0
    assert await waited_s(readiness, Metadata(), context=reader) == 0
    assert await waited_s(readiness, Metadata(), context=native, is_kafka=False) == 0
    with pytest.raises(ApiError, match="lost touch"):
        await waited_s(readiness, Metadata())


async def test_a_producer_keeps_its_connection_if_the_lease_is_back(world, readiness):
    await world.leading()
    world.is_in_touch = False
    assert await waited_s(readiness, write(ORDERS)) == 0
    world.is_in_touch = True
    assert await waited_s(readiness, Metadata()) == 0


async def test_configs_are_replaced_against_current_metadata(world, readiness):
    world.committed = world.consensus.index + 1
    later(1, lambda: world.create("orders", 2))
    assert await waited_s(readiness, AlterConfigs(resources=())) == 1


async def test_groups_are_not_listed_as_complete_before_their_log_is_open(world, readiness, slow_disk):
    groups = GroupsHandler(
        node_id=1, coordinator=world.groups, transactions=world.transactions.topic, store=world.store
    )
    world.create(OFFSETS_TOPIC, 1)
    assert groups.list_groups(CLIENT, ListGroups()).error_code is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    slow_disk.set()
    await world.until(lambda: groups.list_groups(CLIENT, ListGroups()).error_code is ErrorCode.NONE)


async def test_a_commit_from_outside_a_group_waits_for_entries_that_this_node_has_yet_to_apply(
    world, readiness, monkeypatch
):
    await world.leading(OFFSETS_TOPIC)
    world.committed = world.consensus.index + 1
    outside, member = [OffsetCommit(group_id="g", generation_id=each, topics=()) for each in (-1, 1)]
    monkeypatch.setattr(CatchUp, "has_unapplied", False)
    assert await waited_s(readiness, outside) == 0
    monkeypatch.setattr(CatchUp, "has_unapplied", True)
    later(1, lambda: world.create("orders", 1))
    assert [await waited_s(readiness, each) for each in (member, outside)] == [0, 1]


async def test_metadata_is_confirmed_only_once_it_has_all_that_the_controller_has_committed(world, readiness):
    catch_up = readiness._catch_up
    world.committed = world.consensus.index + 1
    assert (await catch_up.confirm(), catch_up.may_help) == (False, False)
    later(1, lambda: world.create("orders", 1))
    assert await catch_up.confirm(), "a failure is no reason not to ask"
    world.consensus.leader_id = None
    assert not await catch_up.confirm()


async def test_a_controller_confirms_its_metadata_only_while_a_majority_follows_it(world, readiness, monkeypatch):
    world.consensus.elect(1)
    assert await readiness._catch_up.confirm()
    monkeypatch.setattr(world.consensus, "confirm_leadership", AsyncMock(side_effect=OutcomeUnknownError("cut off")))
    assert not await readiness._catch_up.confirm()
