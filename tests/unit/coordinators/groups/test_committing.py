"""OffsetCommit in the driver: responses, records, offsets, waits and metrics."""

import asyncio
import gc
import weakref
from dataclasses import replace

import pytest

from raftkafka.coordinators.groups.shard import BRIEF_PARTS_MAX
from raftkafka.listeners.clients.connection import HALF_CLOSED_S
from raftkafka.listeners.clients.driver.commit import ROUND_FRAME_MAX_BYTES
from raftkafka.metadata.commands import DeleteTopic
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetCommitPartition, OffsetCommitTopic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.settings.values import FlushPolicy
from raftkafka.wire.session import PREFACE, ClientSession
from tests.support.protocol.kafka_frames import framed
from tests.support.protocol.kafka_messages import REQUESTS, built
from tests.unit.coordinators.groups.commit_connection import Client, frame
from tests.unit.coordinators.groups.consumers import FOO, Coordinator, joined

E = ErrorCode
UNKNOWN = E.UNKNOWN_TOPIC_OR_PARTITION


@pytest.fixture
async def node(world):
    return await Coordinator.of(world)


@pytest.fixture
async def client(node):
    return await Client.connect(node)


@pytest.mark.parametrize("is_observed", [False, True])
@pytest.mark.parametrize("version", range(1, 11))
async def test_every_version_stores_its_fields(node, version, is_observed):
    client = await Client.connect(node, is_observed=is_observed)
    frames = [
        frame(offset, partitions=(2, 0), metadata=metadata, version=version, retention_time_ms=2_000)
        for offset, metadata in ((7, None), (-2, "é" * 90))
    ]
    assert await client.ask(*frames, version=version) == [E.NONE] * 4
    assert (client.dispatched, client.counted) == (2 * is_observed, [("OFFSET_COMMIT", E.NONE)] * 2)
    logged = node.logged()
    rows = [(each.partition, each.value.offset, each.value.metadata) for each in logged]
    assert rows == [(2, 7, ""), (0, 7, ""), (2, -2, "é" * 90), (0, -2, "é" * 90)]
    value = logged[-1].value
    assert value.leader_epoch == (3 if version >= 6 else -1)
    assert node.world.groups.shard_of("g").parts.groups.get("g").offsets.get("foo", 0).topic_id == FOO
    assert value.expire_timestamp_ms == (value.commit_timestamp_ms + 2_000 if 2 <= version <= 4 else -1)


@pytest.mark.parametrize(
    ("fields", "codes"),
    [
        ({"name": "missing"}, [UNKNOWN]),
        ({"topic_id": b"x" * 16, "version": 10}, [E.UNKNOWN_TOPIC_ID]),
        ({"partitions": (0, 4)}, [E.NONE, UNKNOWN]),
        ({"partitions": (-1,)}, [UNKNOWN]),
        ({"partitions": ()}, []),
        ({"partitions": (0,) * 2 * BRIEF_PARTS_MAX}, [E.NONE] * 2 * BRIEF_PARTS_MAX),
        ({"partitions": (0,) * 4, "metadata": "m" * (ROUND_FRAME_MAX_BYTES // 4)}, [E.NONE] * 4),
        ({"metadata": "m" * 4097}, [E.OFFSET_METADATA_TOO_LARGE]),
        ({"generation_id_or_member_epoch": 1, "member_id": "stranger"}, [E.UNKNOWN_MEMBER_ID]),
    ],
    ids=range(9),
)
async def test_a_commit_that_is_refused_or_large_gets_its_codes_from_the_driver(node, client, fields, codes):
    await client.ask(frame())  # so that the next frame begins in a round
    assert await client.ask(frame(**fields), version=fields.get("version", 9)) == codes
    assert (client.dispatched, client.counted[-1]) == (0, ("OFFSET_COMMIT", next(filter(None, codes), E.NONE)))
    assert len(node.logged()) == 1 + codes.count(E.NONE)


@pytest.mark.parametrize(
    ("name", "topic_id", "code"),
    [
        ("foo", NO_TOPIC_ID, E.NONE),
        ("foo", FOO, E.NONE),
        ("t", FOO, E.UNKNOWN_TOPIC_ID),
        ("foo", b"x" * 16, E.UNKNOWN_TOPIC_ID),
    ],
)
async def test_the_name_and_the_id_of_a_native_commit_must_agree(node, name, topic_id, code):
    session, client = ClientSession(response_max_bytes=1 << 20), Client(node)
    row = OffsetCommitPartition(partition=0, committed_offset=5, committed_leader_epoch=2, committed_metadata="m")
    request = OffsetCommit(group_id="g", topics=(OffsetCommitTopic(name=name, topic_id=topic_id, partitions=(row,)),))
    await client.send(PREFACE, *session.encode_request(1, "shop", ApiVersions()))
    for number in (2, 3):
        await client.send(*session.encode_request(number, "shop", request))
    assert (client.dispatched, client.counted) == (0, [("OFFSET_COMMIT", code)] * 2)
    assert node.shown() == ({} if code else {"foo": 5})


async def test_the_gate_sees_a_new_client_id_an_unknown_id_and_a_commit_that_it_may_hold(client):
    assert (await client.ask(frame(), frame(name="missing")), client.gated) == ([E.NONE, UNKNOWN], 0)
    await client.send(frame(topic_id=b"x" * 16, version=10))
    assert client.gated == 1
    client.is_behind = True
    await client.send(frame())
    assert client.gated == 2
    client.is_behind = False
    await client.send(frame().replace(b"shop", b"chop"))
    assert (client.gated, client.dispatched) == (3, 0)


@pytest.mark.parametrize("version", [1, 9])
async def test_a_cut_frame_closes_the_connection_and_commits_nothing(node, version):
    whole = frame(metadata="m", version=version)
    for size in range(0, len(whole) - 4, 3):
        client = await Client.connect(node)
        assert (await client.ask(size.to_bytes(4), whole[4 : 4 + size]), client.is_closed) == ([], True)
    assert node.shown() == {}


async def test_a_frame_above_the_listeners_limit_closes_the_connection(node, client):
    client.connection._exchange.session.request_max_bytes = len(frame()) - 5
    assert (await client.ask(frame()), client.is_closed, node.shown()) == ([], True, {})


async def test_a_classic_member_needs_its_generation_and_renews_its_session(node, client):
    member = {"member_id": await node.formed(), "generation_id_or_member_epoch": 1}
    for offset in range(3):
        await asyncio.sleep(6)
        assert await client.ask(frame(offset, **member)) == [E.NONE]
    assert (client.dispatched, node.state()) == (0, "Stable")
    assert await client.ask(frame(**member | {"generation_id_or_member_epoch": 2})) == [E.ILLEGAL_GENERATION]
    assert await client.ask(frame(**member, group_instance_id="other")) == [E.UNKNOWN_MEMBER_ID]
    assert await client.ask(frame()) == [E.UNKNOWN_MEMBER_ID]
    assert node.shown() == {"foo": 2}


async def test_a_consumer_needs_its_epoch_and_a_version_that_knows_epochs(node, client):
    (a,) = await joined(node, "a")
    member = {"member_id": "a", "generation_id_or_member_epoch": a.epoch}
    assert (await client.ask(frame(1, **member)), client.dispatched) == ([E.NONE], 0)
    assert await client.ask(frame(**member, version=8), version=8) == [E.UNSUPPORTED_VERSION]
    assert await client.ask(frame(**member | {"generation_id_or_member_epoch": 1})) == [E.STALE_MEMBER_EPOCH]
    assert node.shown() == {"foo": 1}


async def test_an_offset_of_a_deleted_topic_does_not_reach_its_successor(node, client):
    (a,) = await joined(node, "a")
    member = {"member_id": "a", "generation_id_or_member_epoch": a.epoch}
    assert await client.ask(frame(**member)) == [E.NONE]
    node.world.commit(DeleteTopic(topic_id=FOO))
    node.create("foo", b"n" * 16, 4)
    assert await client.ask(frame(**member)) == [E.UNKNOWN_TOPIC_OR_PARTITION]
    assert await client.ask(frame(**member, version=10), version=10) == [E.UNKNOWN_TOPIC_ID]
    assert node.shown() == {}


async def test_records_that_do_not_fit_a_batch_are_refused(node, client):
    node.partition.reconfigure(replace(node.partition.log.config, message_max_bytes=100))
    assert await client.ask(frame()) == [E.UNKNOWN_SERVER_ERROR]


@pytest.mark.parametrize("lacks", ["lease", "leadership"])
async def test_only_the_coordinator_appends(node, client, lacks):
    assert await client.ask(frame()) == [E.NONE]
    if lacks == "lease":
        node.world.lease = False
    else:
        node.hand_over()
    assert await client.ask(frame()) == [E.NOT_COORDINATOR]
    assert (client.gated, node.partition.log.log_end_offset) == (1, 1)


async def test_commits_are_answered_and_shown_after_their_sync_in_the_order_of_the_log(node, client):
    node.world.disk.gate.clear()
    assert await client.ask(frame(5), frame(9, name="missing"), frame(8)) == []
    as_object = node.commit(9, topic="foo")
    assert (await client.ask(frame(7)), node.shown()) == ([], {})
    node.world.disk.gate.set()
    await as_object
    await client.settle()
    assert (client.codes(), node.shown()) == ([E.NONE, E.UNKNOWN_TOPIC_OR_PARTITION, E.NONE, E.NONE], {"foo": 7})


async def test_without_syncs_a_commit_is_answered_at_once(make_world):
    node = await Coordinator.of(make_world(log={"flush_policy": FlushPolicy.OS}))
    node.world.disk.gate.clear()
    client = await Client.connect(node)
    assert await client.ask(frame(1), frame(2)) == [E.NONE] * 2
    assert node.shown() == {"foo": 2}


async def test_a_request_of_another_api_waits_for_the_commit(node, client):
    node.world.disk.gate.clear()
    await client.send(frame(0x1234_5678), bytes(framed(built(REQUESTS[9], 2, group_id="g", topics=None))))
    assert (client.written, client.counted) == (b"", [])
    node.world.disk.gate.set()
    await client.settle()
    assert (0x1234_5678).to_bytes(8) in client.written


async def test_no_more_commits_wait_than_the_connection_allows(node):
    client = await Client.connect(node, in_flight_max=2)
    node.world.disk.gate.clear()
    await client.send(*[frame(each) for each in range(5)])
    assert node.partition.log.log_end_offset == 2
    node.world.disk.gate.set()
    await client.settle()
    assert (client.codes(), client.dispatched) == ([E.NONE] * 5, 0)


async def test_a_lease_that_lapses_during_the_sync_withholds_the_acknowledgement(node, client):
    node.world.disk.gate.clear()
    await client.send(frame())
    node.world.lease = False
    node.world.disk.gate.set()
    await client.settle()
    assert (client.codes(), client.counted) == ([E.NOT_COORDINATOR], [("OFFSET_COMMIT", E.NOT_COORDINATOR)])
    node.world.lease = True
    assert node.shown() == {"foo": 5}


async def test_a_deposed_coordinator_fails_the_commits_that_wait(node, client):
    node.world.disk.gate.clear()
    await client.send(frame(partitions=(0, 1)))
    node.hand_over()
    await client.settle()
    assert (client.codes(), client.dispatched) == ([E.NOT_COORDINATOR] * 2, 0)


async def test_an_append_that_fails_creates_no_group(node, client, monkeypatch):
    def refuse(*_, **__):
        raise ApiError(E.NOT_ENOUGH_REPLICAS)

    monkeypatch.setattr(node.partition, "append", refuse)
    assert await client.ask(frame(partitions=(0, 1))) == [E.COORDINATOR_NOT_AVAILABLE] * 2
    assert list(node.world.groups.shard_of("g")) == []


async def test_a_commit_that_times_out_is_answered_once_and_still_counts(node, client):
    node.world.disk.gate.clear()
    await client.send(frame())
    await asyncio.sleep(5.1)
    assert client.codes() == [E.COORDINATOR_NOT_AVAILABLE]
    node.world.disk.gate.set()
    await client.settle()
    assert (client.codes(), len(client.counted), node.shown()) == ([], 1, {"foo": 5})


async def test_a_half_closed_connection_waits_for_its_commit(make_world):
    node = await Coordinator.of(make_world(groups={"offsets_commit_timeout_ms": 60_000}))
    client = await Client.connect(node)
    node.world.disk.gate.clear()
    await client.send(frame())
    client.connection.eof_received()
    await asyncio.sleep(HALF_CLOSED_S + 1)
    node.world.disk.gate.set()
    await client.settle()
    assert (client.codes(), client.is_closed) == ([E.NONE], True)


@pytest.mark.long
async def test_a_waiting_commit_outlives_its_connection_and_does_not_keep_it(node):
    client = await Client.connect(node)
    node.world.disk.gate.clear()
    await client.send(frame())
    client.connection.connection_lost(None)
    await client.settle()
    left = weakref.ref(client)
    del client
    gc.collect()
    assert left() is None
    node.world.disk.gate.set()
    await node.world.until(lambda: node.shown() == {"foo": 5})
