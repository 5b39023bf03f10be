"""A consumer without a session gets the same bytes whether or not its connection keeps the rows of its last fetch."""

from __future__ import annotations

import asyncio
import struct
from dataclasses import replace
from random import Random

import pytest

from raftkafka.broker.fetch import implicit_sessions
from raftkafka.broker.fetch.implicit_sessions import IDLE_S
from raftkafka.broker.handlers.fetch import FetchHandler
from raftkafka.broker.partitions.roles import set_head
from raftkafka.metadata.commands import AddAcl, CreateTopic, RemoveAcl
from raftkafka.metadata.links import RESTORE_MARK, Mirror
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode, StorageError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.model.tiers import Head
from raftkafka.record.markers import Marker
from raftkafka.wire.kafka.session import KafkaSession

WIDTH = 3


def frame(rows, *, version=16, isolation=0, max_bytes=1 << 20, wait_ms=0, rack=b"") -> memoryview:
    """A Fetch of version 11 or 16. Each row has a name, a key, a leader epoch and an offset."""
    flexible = version > 11
    tags = b"\0" * flexible

    def count(number: int, code: str = "i") -> bytes:
        return bytes([number + 1]) if flexible else struct.pack(f">{code}", number)

    topics: list[tuple[bytes, list[bytes]]] = []
    for name, key, epoch, offset in rows:
        topic = key.topic_id if flexible else count(len(name), "h") + name.encode()
        if not topics or topics[-1][0] != topic:
            topics.append((topic, []))
        start = struct.pack(">iiq", key.partition, epoch, offset) + b"\xff" * (12 if flexible else 8)
        topics[-1][1].append(start + struct.pack(">i", 1 << 20) + tags)
    body = struct.pack(">hhih", 1, version, 7, 0) + (tags or b"\xff" * 4)
    body += struct.pack(">iiibii", wait_ms, 1, max_bytes, isolation, 0, -1) + count(len(topics))
    body += b"".join(topic + count(len(each)) + b"".join(each) + tags for topic, each in topics)
    body += count(0) + count(len(rack), "h") + rack + tags
    return memoryview(struct.pack(">i", len(body)) + body)


class Connection:
    """Any ACL of a user denies it the ACL's topic. A connection that `forgets` keeps nothing between its fetches."""

    def __init__(self, world, *, forgets: bool = False) -> None:
        self.store, self.forgets, self.handler = world.store, forgets, world.fetch
        self.checked: list[str] = []
        self.context = RequestContext(listener="", client_address="", principal="alice", why_not_read=self.why_not_read)
        self.codec = KafkaSession(request_max_bytes=1 << 20, names=world.store)
        if forgets:
            self.handler = FetchHandler(checks=world.fetch.checks, sessions=world.sessions, backlog=world.logs.backlog)
            self.handler._implicit_session = lambda *_: None

    def why_not_read(self, context, topic: str) -> ErrorCode:
        self.checked.append(topic)
        is_denied = denial(context.principal, topic) in self.store.image.acls
        return ErrorCode.TOPIC_AUTHORIZATION_FAILED if is_denied else ErrorCode.NONE

    def send(self, request: memoryview):
        codec = KafkaSession(request_max_bytes=1 << 20, names=self.store) if self.forgets else self.codec
        [incoming] = codec.receive(request).requests
        self.context.kafka_version = incoming.version
        outcome = self.handler(self.context, incoming.request)

        async def answer() -> bytes:
            self.response = await outcome if asyncio.isfuture(outcome) else outcome
            if self.response.reserved is not None:
                self.response.reserved.release()
            return b"".join(codec.encode_response(incoming, self.response))

        return answer()

    def close(self) -> None:
        self.context.fetch_account.close()
        while self.context.on_close:
            self.context.on_close.popitem()[1]()


def denial(user: str, topic: str) -> AclBinding:
    kind, read = AclResourceType.TOPIC, AclOperation.READ
    return AclBinding(resource_type=kind, resource_name=topic, principal=f"User:{user}", operation=read)


async def create(world, name: str, mark: int = 0) -> list:
    topic_id = name.encode().ljust(16, bytes([mark + 1]))
    world.commit(CreateTopic(name=name, topic_id=topic_id, partitions=((1,),) * WIDTH, configs={}))
    keys = [TopicIdPartition(topic_id, index) for index in range(WIDTH)]
    await world.until(lambda: all((each := world.replicas.get(key)) and each.is_leader for key in keys))
    return [world.replicas.get(key) for key in keys]


@pytest.fixture
async def partitions(world):
    world.start_brokers(1, 2)
    world.run()
    made = [*await create(world, "a"), *await create(world, "b")]
    await write(world, *made)
    return made


async def write(world, *partitions) -> None:
    world.send(*partitions, acks=1)
    await committed(world, *partitions)


async def committed(world, *partitions) -> None:
    await world.until(lambda: all(each.high_watermark == each.log.log_end_offset for each in partitions))


def at_end(partitions) -> list:
    return [(each.topic, each.topic_partition, each.leader_epoch, each.high_watermark) for each in partitions]


async def end_transaction_or_begin_one(world, one) -> None:
    epoch = one.leader_epoch
    if one.log.producers.open_producers():
        one.append_marker(Marker(False, 0), producer_id=7, producer_epoch=0, epoch=epoch, now_ms=1_000)
    else:
        one.log.producers.allow(7, 0)
        one.append_in_transaction([(b"key", b"value", 1_000, ())], (7, 0), epoch=epoch, now_ms=1_000)
    await committed(world, one)


CHANGES = {
    "records": write,
    "transaction": end_transaction_or_begin_one,
    "deleted records": lambda world, one: one.raise_log_start(one.last_stable_offset),
    "retention": lambda world, one: one.log.cleanup.advance_log_start(one.last_stable_offset),
    "epoch": lambda world, one: one.lead(replace(one.state, leader_epoch=one.leader_epoch + 1), min_insync_replicas=1),
    "leader": lambda world, one: one.follow(replace(one.state, leader=2, leader_epoch=one.leader_epoch + 1)),
    "offline": lambda world, one: one.take_offline(StorageError("a test"), level=0),
    "restore": lambda world, one: one.set_mirror(Mirror(link=RESTORE_MARK)),
    "rights": lambda world, one: world.commit(AddAcl(acl=denial("alice", one.topic))),
    "deleted topic": lambda world, one: world.delete(one.topic_partition),
}


async def change(kind: str, world, one) -> None:
    if asyncio.iscoroutine(work := CHANGES[kind](world, one)):
        await work


async def both(connections, request: memoryview) -> bytes:
    kept, fresh = [each.send(request) for each in connections]
    kept, fresh = await kept, await fresh
    assert kept == fresh
    return kept


@pytest.fixture
async def pair(world, partitions) -> list[Connection]:
    return [Connection(world), Connection(world, forgets=True)]


@pytest.mark.parametrize("kind", CHANGES)
async def test_a_change_applies_to_a_repeated_request(world, partitions, pair, kind):
    request = frame(at_end(partitions), isolation=1)
    before = await both(pair, request)
    await change(kind, world, partitions[1])
    assert await both(pair, request) != before


async def test_a_new_head_applies_to_a_repeated_request(partitions, pair):
    partitions[1].raise_log_start(1)
    request = frame(at_end(partitions))
    before = await both(pair, request)
    set_head(partitions[1], Head(start=0, end=1))
    assert await both(pair, request) != before


async def test_a_new_user_is_checked(world, partitions, pair):
    world.commit(AddAcl(acl=denial("bob", "a")))
    request = frame(at_end(partitions))
    before = await both(pair, request)
    for each in pair:
        each.context.principal = "bob"
    assert await both(pair, request) != before


async def test_a_new_isolation_level_shows_other_records(world, partitions, pair):
    rows = at_end(partitions)
    await change("transaction", world, partitions[0])
    await both(pair, frame(rows, isolation=1))
    await both(pair, frame(rows, isolation=0))
    assert pair[0].response.partitions[0].records


async def test_a_follower_is_read_again_by_every_fetch(partitions, pair):
    await change("leader", None, one := partitions[0])
    request = frame(at_end(partitions), rack=b"r")
    before = await both(pair, request)
    one.log.truncation.truncate_to(0)
    one.truncated()
    assert await both(pair, request) != before


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3))
async def test_a_random_history_gives_the_same_bytes(world, partitions, pair, seed):
    random, named = Random(seed), {"version": 16, "isolation": 0, "rack": b""}
    offsets = dict.fromkeys(range(len(partitions)), 0)
    for step in range(120):
        one = random.choice(partitions)
        acl = denial(random.choice(["alice", "bob"]), one.topic)
        match random.randrange(40):
            case 0:
                world.delete(one.topic_partition)
                made = await create(world, one.topic, step + 1)
                partitions[:] = [
                    made[at % WIDTH] if old.topic == one.topic else old for at, old in enumerate(partitions)
                ]
            case 1:
                world.commit(AddAcl(acl=acl))
                await both(pair, frame(at_end(partitions), **named))
                world.commit(RemoveAcl(acl=acl))
            case 2 | 3:
                named = {
                    "version": random.choice([11, 16]),
                    "isolation": random.randrange(2),
                    "rack": random.choice([b"", b"r"]),
                }
            case number if number < 20:
                await change(
                    random.choice(["records", "transaction", "deleted records", "retention", "epoch"]), world, one
                )
        turn = step % len(partitions)
        listed = [at for at in [*offsets][turn:] + [*offsets][:turn] if random.random() < 0.95]
        listed += listed[:1] * (random.random() < 0.05)
        rows = [(*at_end(partitions)[at][:3], offsets[at]) for at in listed]
        wait_ms = random.choice([0, 0, 20])
        request = frame(rows, max_bytes=random.choice([1, 1 << 20]), wait_ms=wait_ms, **named)
        answers = [each.send(request) for _ in range(1 + (random.random() < 0.1)) for each in pair]
        if wait_ms and random.random() < 0.5:
            await write(world, random.choice(partitions))
        sent = [await each for each in answers]
        assert sent[::2] == sent[1::2], step
        for at, entry in zip(listed, pair[0].response.partitions, strict=False):
            if entry.records or entry.error_code:
                offsets[at] = partitions[at].high_watermark
    assert len(pair[0].checked) < 0.7 * len(pair[1].checked)


async def test_a_rotated_request_costs_only_its_changes(world, partitions):
    connection, rows = Connection(world), at_end(partitions)
    await connection.send(frame(rows))
    before = connection.response.partitions
    await write(world, partitions[0])
    connection.checked.clear()
    await connection.send(frame(rows[1:] + rows[:1]))
    assert connection.checked == ["a"]
    assert list(map(id, connection.response.partitions[:-1])) == list(map(id, before[1:]))


@pytest.mark.parametrize("end", ["closed", "closed while waiting", "idle", "over the limit", "error"])
async def test_nothing_is_kept_of_a_session_that_has_ended(world, partitions, monkeypatch, end):
    connection, rows = Connection(world), at_end(partitions)
    if end == "over the limit":
        monkeypatch.setattr(implicit_sessions, "IDLE_ROWS_MAX", len(rows) - 1)
    elif end == "error":
        rows[0] = (*rows[0][:3], 1_000)
    await connection.send(frame(rows))
    if end == "closed":
        connection.close()
    elif end == "closed while waiting":
        answer = connection.send(frame(rows, wait_ms=10))
        connection.close()
        await answer
    await asyncio.sleep(2 * IDLE_S if end == "idle" else 0.1)
    assert [len(each.waiting_fetches) for each in partitions] == [0] * len(partitions)
    assert world.fetch.implicit_sessions.idle_rows == 0
    assert connection.codec._last_fetch._known() is None


async def test_only_new_rows_can_hold_a_fetch_for_a_coming_leadership(world, partitions):
    connection, rows = Connection(world), at_end(partitions)
    await connection.send(frame(rows[1:]))
    await change("leader", world, partitions[0])
    listed = connection.codec.receive(frame(rows)).requests[0].request.partitions
    assert (listed.new, world.replicas.leads_all(listed)) == ([listed[0]], False)


async def test_the_codec_forgets_rows_that_are_no_longer_listed(world):
    codec, kept = KafkaSession(request_max_bytes=1 << 20, names=world.store), None
    for index in range(100):
        rows = [("a", TopicIdPartition(bytes(16), at), 0, index) for at in (0, index + 1)]
        kept = codec.receive(frame(rows)).requests[0].request.partitions
        assert sum(map(len, kept.known.values())) <= 20
