"""Plain commits get the same responses, records, offsets and metrics as those that the dispatch serves."""

import asyncio
import gc
import uuid
import weakref
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.handlers.plain_commit import OFFSETS_MAX
from raftkafka.broker.requests.dispatch import Dispatch
from raftkafka.broker.requests.plain_requests import PlainRequests
from raftkafka.listeners.clients.connection import HALF_CLOSED_S, ServerConnection
from raftkafka.listeners.clients.plain.commit import FRAME_MAX_BYTES
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.metadata.commands import DeleteTopic
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetCommitPartition, OffsetCommitTopic, OffsetFetch
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.settings.values import FlushPolicy, Listener, NetworkSettings
from raftkafka.wire.session import PREFACE, ClientSession
from tests.support.partitions import plain_frames
from tests.support.protocol.kafka_frames import framed
from tests.support.protocol.kafka_messages import REQUESTS, built, response_class
from tests.unit.broker.groups.consumers import FOO, Coordinator, joined
from tests.unit.wire.kafka.commit_frames import commit_frame

E = ErrorCode


class Client(plain_frames.Client):
    """A connection to the coordinator of a `world`. `dispatched` counts the commits that were not plain."""

    def __init__(self, node, *, takes_frames=True, has_granted=None, **network):
        world = node.world
        self.node, self.written, self.is_closed = node, b"", False
        self.received, self.counted, self.dispatched, self.is_behind = 0, [], 0, False
        quotas = SimpleNamespace(active=False)
        services = SimpleNamespace(
            store=world.store,
            groups=world.groups,
            replicas=world.replicas,
            clock=world.clock,
            verifier=world.verifier,
            has_lease=lambda: world.lease,
            has_started=lambda: True,
            holds_commit=lambda _: self.is_behind,
        )
        routes = {OffsetCommit: self.commit, OffsetFetch: node.offsets.fetch}
        self.server = BrokerServer(
            listener=Listener(name="PLAINTEXT", host="127.0.0.1", port=0),
            dispatch=Dispatch(routes, client_quotas=quotas, probe=self, now=lambda: 0.0),
            settings=NetworkSettings(**network),
            node_id=1,
            cluster_secret=b"secret",
            probe=self,
            names=world.store,
            plain_requests=PlainRequests(services, {}, quotas=quotas, has_granted=has_granted)
            if takes_frames
            else None,
        )
        self.connection = ServerConnection(self.server._connection_context)
        self.connection.connection_made(self)

    def commit(self, context, request):
        self.dispatched += 1
        return self.node.offsets.commit(context, request)

    def plain_frames(self, api, count, *, is_kafka):
        self.received += count * is_kafka

    async def settle(self):
        await asyncio.sleep(0.01)

    async def ask(self, *frames, version=9):
        await self.send(*frames)
        return self.codes(version)

    def codes(self, version=9):
        """The codes of all rows of the responses since the last call."""
        found = []
        while self.written:
            size = 4 + int.from_bytes(self.written[:4])
            response = response_class(REQUESTS[8]).decode(self.written[4:size], version=version, header=True)
            found += [each.error_code for topic in response.topics for each in topic.partitions]
            self.written = self.written[size:]
        return found


def frame(offset=5, *, partitions=(0,), name="foo", topic_id=FOO, metadata="", **fields):
    rows = [(each, offset, 3, metadata) for each in partitions]
    return commit_frame([(name, uuid.UUID(bytes=topic_id), rows)], **fields)


@pytest.fixture
async def node(world):
    return await Coordinator.of(world)


@pytest.fixture
async def client(node):
    return await Client.connect(node)


async def on_both_ways(node, content, opening=None):
    """Send the same bytes to a node with takers and to one without. Return the number of dispatched commits."""
    seen, clients = [], []
    for takes_frames in (True, False):
        clients.append(client := Client(node, takes_frames=takes_frames))
        await client.send(opening or bytes(framed(built(REQUESTS[18], 0))))
        before = len(node.logged()) if node.partition.log.log_end_offset else 0
        await client.send(content)
        logged = node.logged()[before:] if node.partition.log.log_end_offset else []
        seen.append((client.written, client.is_closed, client.received, client.counted, logged, node.fetch()))
    assert seen[0] == seen[1]
    return clients[0].dispatched


@pytest.mark.long
@pytest.mark.parametrize("version", range(1, 11))
async def test_every_version_is_plain_and_equal_on_both_ways(node, version):
    frames = [frame(7, partitions=(2, 0, 2), metadata=each, version=version) for each in (None, "", "é" * 90)]
    assert await on_both_ways(node, b"".join(frames)) == 0
    assert node.shown() == {"foo": 7}


@pytest.mark.long
@pytest.mark.parametrize("version", range(1, 11))
async def test_a_negative_offset_and_a_retention_are_plain_in_every_version(node, version):
    frames = [frame(offset, version=version, retention_time_ms=offset * -1_000) for offset in (-1, -2)]
    assert await on_both_ways(node, b"".join(frames)) == 0
    value = node.logged()[-1].value
    assert value.offset == -2
    assert value.expire_timestamp_ms == (value.commit_timestamp_ms + 2_000 if 2 <= version <= 4 else -1)


@pytest.mark.long
@pytest.mark.parametrize(
    "fields",
    [
        {"name": "missing"},
        {"topic_id": b"x" * 16, "version": 10},
        {"partitions": (0, 4)},
        {"partitions": (-1,)},
        {"partitions": ()},
        {"partitions": (0,) * (OFFSETS_MAX + 1)},
        {"partitions": (0,) * 4, "metadata": "m" * (FRAME_MAX_BYTES // 4)},
        {"metadata": "m" * 4097},
        {"generation_id_or_member_epoch": 1, "member_id": "stranger"},
    ],
    ids=lambda fields: "-".join(fields),
)
async def test_a_commit_that_is_refused_or_large_is_dispatched(node, fields):
    assert await on_both_ways(node, frame(**fields)) == 1


@pytest.mark.parametrize(
    ("name", "topic_id", "dispatched"), [("foo", NO_TOPIC_ID, 0), ("foo", FOO, 0), ("t", FOO, 1), ("foo", b"x" * 16, 1)]
)
async def test_a_native_commit_is_plain_if_its_name_and_id_agree(node, name, topic_id, dispatched):
    session = ClientSession(response_max_bytes=1 << 20)
    row = OffsetCommitPartition(partition=0, committed_offset=5, committed_leader_epoch=2, committed_metadata="m")
    request = OffsetCommit(group_id="g", topics=(OffsetCommitTopic(name=name, topic_id=topic_id, partitions=(row,)),))
    opening = PREFACE + b"".join(session.encode_request(1, "shop", ApiVersions()))
    assert await on_both_ways(node, b"".join(session.encode_request(2, "shop", request)), opening) == dispatched
    assert await on_both_ways(node, b"".join(session.encode_request(2, "other", request)), opening) == 1


async def test_another_client_id_is_dispatched(client):
    assert await client.ask(frame().replace(b"shop", b"chop")) == [E.NONE]
    assert client.dispatched == 1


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
    assert (client.dispatched, node.shown()) == (3, {"foo": 2})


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


@pytest.mark.parametrize("right", [(AclResourceType.GROUP, "g"), (AclResourceType.TOPIC, "foo")])
async def test_each_commit_needs_the_rights_to_its_group_and_its_topic(node, right):
    granted = {(AclResourceType.GROUP, "g"), (AclResourceType.TOPIC, "foo")}
    client = await Client.connect(
        node, has_granted=lambda _, operation, *resource: operation == AclOperation.READ and resource in granted
    )
    await client.send(frame(version=10))
    assert client.dispatched == 0
    granted.remove(right)
    await client.send(frame(version=10))
    assert client.dispatched == 1


async def test_a_commit_that_the_gate_would_hold_is_dispatched(client):
    client.is_behind = True
    await client.send(frame())
    assert client.dispatched == 1


async def test_records_that_do_not_fit_a_batch_are_dispatched(node, client):
    node.partition.reconfigure(replace(node.partition.log.config, message_max_bytes=100))
    assert (await client.ask(frame()), client.dispatched) == ([E.UNKNOWN_SERVER_ERROR], 1)


@pytest.mark.parametrize("lacks", ["lease", "leadership"])
async def test_only_the_coordinator_appends(node, client, lacks):
    assert await client.ask(frame()) == [E.NONE]
    if lacks == "lease":
        node.world.lease = False
    else:
        node.hand_over()
    assert await client.ask(frame()) == [E.NOT_COORDINATOR]
    assert (client.dispatched, node.partition.log.log_end_offset) == (1, 1)


async def test_commits_are_answered_and_shown_after_their_sync_in_the_order_of_the_log(node, client):
    node.world.disk.gate.clear()
    assert await client.ask(frame(5), frame(9, name="missing"), frame(8)) == []
    general = node.commit(9, topic="foo")
    assert (await client.ask(frame(7)), node.shown()) == ([], {})
    node.world.disk.gate.set()
    await general
    await client.settle()
    assert (client.codes(), node.shown()) == ([E.NONE, E.UNKNOWN_TOPIC_OR_PARTITION, E.NONE, E.NONE], {"foo": 7})


async def test_without_syncs_a_commit_is_answered_at_once(make_world):
    node = await Coordinator.of(make_world(log={"flush_policy": FlushPolicy.OS}))
    node.world.disk.gate.clear()
    assert await on_both_ways(node, frame(1) + frame(2)) == 0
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


async def test_an_append_that_fails_is_reported_as_by_the_dispatch(node, monkeypatch):
    def refuse(*_, **__):
        raise ApiError(E.NOT_ENOUGH_REPLICAS)

    monkeypatch.setattr(node.partition, "append", refuse)
    assert await on_both_ways(node, frame(partitions=(0, 1))) == 0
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
