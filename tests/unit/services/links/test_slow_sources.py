"""Copies from a broker that answers as Kafka does with tiered storage, in virtual time."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from math import inf
from types import SimpleNamespace

import pytest

from raftkafka.adapters.source.connection import Options
from raftkafka.adapters.source.fetching import SessionStream
from raftkafka.adapters.source.logs import Logs
from raftkafka.broker.replication.progress import on_replica_fetch
from raftkafka.metadata.links import Mirror
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.ports.source import Leader, SourceCluster, SourceTopic
from raftkafka.record.build import encode_records
from raftkafka.record.header import read_header
from raftkafka.services.links.leader import standstill, stragglers
from raftkafka.services.links.leader.link_copier import LinkCopier
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.wire.kafka import client as wire

pytestmark = pytest.mark.long

VALUE = bytes(50_000)
OPTIONS = Options(security=None, client_id="test", timeout_s=15.0, security_option="")


@dataclass
class Topic:
    """One partition, whose batches have one record. A remote read of more than `remote_bytes` takes too long."""

    end: int = 0
    start: int = 0
    remote_bytes: float | None = None
    value: bytes = VALUE

    def read(self, offset, max_bytes, *, is_first):
        found = bytearray()
        for at in range(offset, self.end):
            batch = encode_records([(None, self.value, 1_000, ())], base_offset=at)
            if len(found) + len(batch) > max_bytes and (found or not is_first):
                break
            found += batch
        return found


@dataclass
class Broker(Logs):
    """The client of a source with one broker, and that broker. Kafka before 4.2 has `one_remote_read` per fetch."""

    topics: dict[str, Topic] = field(default_factory=dict)
    has_sessions: bool = True
    one_remote_read: bool = False
    remote_wait_s: float = 0.5
    quota_bytes: float = inf
    fetches: int = 0
    _options = OPTIONS

    @property
    def cluster(self):
        topics = {each: SourceTopic(name=each, leaders=(Leader(1, 0),)) for each in self.topics}
        return SourceCluster(cluster_id="source", brokers={1: ("source", 9092)}, topics=topics)

    async def metadata(self, topics):
        return self.cluster

    def stream(self, node_id):
        return SessionStream(Connection(self), OPTIONS.run)

    def _of(self, node_id, *, for_records):
        return Connection(self)

    async def offsets(self, cluster, places, timestamp):
        return {each: self.topics[each[0]].start for each in places}


class Connection:
    address = "source:9092"

    def __init__(self, broker):
        self.broker, self.rows, self.told = broker, {}, {}

    async def serves(self, api):
        return False

    def close(self): ...

    async def request(self, api, *, topics, max_bytes, max_wait_ms, session_epoch=-1, forgotten=(), **_):
        assert api is wire.FETCH
        broker = self.broker
        broker.fetches += 1
        if session_epoch <= 0:
            self.rows, self.told = {}, {}
        self.rows |= {each["name"]: each["partitions"][0] for each in topics}
        for each in forgotten:
            del self.rows[each["name"]]
            self.told.pop(each["name"], None)
        records, is_late = self._read(max_bytes)
        size = sum(map(len, records.values()))
        await asyncio.sleep(min(broker.remote_wait_s, 15) if is_late else 0.04 if size else max_wait_ms / 1000)
        if is_late and broker.remote_wait_s >= 15:
            raise ApiError(ErrorCode.NETWORK_EXCEPTION, "source:9092 does not answer")
        is_throttled = size > broker.quota_bytes
        return {
            "throttle_time_ms": int(is_throttled),
            "error_code": ErrorCode.NONE,
            "session_id": int(broker.has_sessions and session_epoch >= 0),
            "topics": [] if is_throttled else self._news(records),
        }

    def _read(self, left):
        records, is_first, is_late, remote_reads = {}, True, False, 0
        for name, row in self.rows.items():
            topic, limit = self.broker.topics[name], max(0, min(left, row["max_bytes"]))
            found = topic.read(row["fetch_offset"], limit, is_first=is_first)
            used = len(found)
            if found and topic.remote_bytes is not None:
                remote_reads += 1
                if self.broker.one_remote_read and remote_reads > 1:
                    found = b""
                elif len(found) > topic.remote_bytes:
                    found, is_late = b"", True
                used = 0 if self.broker.one_remote_read else limit
            records[name], left, is_first = found, left - used, is_first and not used
        return records, is_late

    def _news(self, records):
        news = []
        for name, found in records.items():
            topic = self.broker.topics[name]
            if found:
                self.rows[name] = self.rows.pop(name)
            elif self.told.get(name) == (topic.start, topic.end):
                continue
            self.told[name] = topic.start, topic.end
            row = {"partition": 0, "error_code": ErrorCode.NONE, "aborted": None, "records": memoryview(found)}
            row |= {"high_watermark": topic.end, "log_start_offset": topic.start}
            news.append({"name": name, "topic_id": NO_TOPIC_ID, "partitions": [row]})
        return news


class Link:
    def __init__(self, world):
        self.world, self.broker, self.copies = world, Broker(), {}
        remote = SimpleNamespace(
            link=SimpleNamespace(name="l"),
            source=self.broker,
            metadata=self.broker.metadata,
            prefer_another_broker=lambda: None,
            close=lambda: None,
        )
        self.copier = LinkCopier(remote, save_starts=world.logs.save_log_starts)

    async def follow(self, replicas=(1,), **topics):
        for name, topic in topics.items():
            self.broker.topics[name] = topic
            partition = await self.world.leading(name, *replicas)
            partition.set_mirror(Mirror(link="l", misses_tombstones=True))  # so no gap waits for the controller
            self.copies[name] = Copy(partition, partition.mirror, self.world.clock.now_ms)
        for name in topics:
            self.copier.add(self.copies[name])

    def end(self, name):
        return self.copies[name].partition.log.log_end_offset

    async def catches_up(self, *names, within_s):
        async with asyncio.timeout(within_s):
            while any(self.end(each) < self.broker.topics[each].end for each in names):
                await asyncio.sleep(0.05)

    @property
    def problems(self):
        return {name: each.problem for name, each in self.copies.items() if each.problem}


@pytest.fixture
async def link(world):
    world.start_brokers(1, 2)
    world.run()
    made = Link(world)
    yield made
    made.copier.stop()


@pytest.fixture(params=["sessions", "no sessions", "one remote read", "one remote read and no sessions"])
def any_broker(request, link):
    link.broker.has_sessions = "no sessions" not in request.param
    link.broker.one_remote_read = "one remote read" in request.param


async def test_an_ordinary_source_is_read_in_large_responses(link):
    await link.follow(first=Topic(end=400), second=Topic(end=400), idle=Topic())
    await link.catches_up("first", "second", within_s=2)
    assert link.broker.fetches <= 10
    await asyncio.sleep(20)
    assert link.problems == {}


@pytest.mark.usefixtures("any_broker")
@pytest.mark.parametrize("remote_bytes", [60_000, 1_500_000])
async def test_a_slow_store_gets_smaller_reads(link, remote_bytes):
    await link.follow(**{name: Topic(end=60, remote_bytes=remote_bytes) for name in "abc"})
    await link.catches_up(*"abc", within_s=40)
    assert link.problems == {}


@pytest.mark.usefixtures("any_broker")
async def test_unreadable_partitions_are_named_and_hold_up_no_other(link):
    lost = {name: Topic(end=30, remote_bytes=0) for name in "abcdefghij"}
    await link.follow(**lost, remote=Topic(end=20, remote_bytes=inf), local=Topic(end=25))
    await link.catches_up("remote", "local", within_s=14)
    await asyncio.sleep(14)
    assert link.problems == dict.fromkeys(lost, stragglers.EMPTY)
    link.broker.topics["local"].end += 1
    await link.catches_up("local", within_s=0.7)
    for each in lost.values():
        each.remote_bytes = inf
    await link.catches_up(*lost, within_s=60)
    assert link.problems == {}


@pytest.mark.usefixtures("any_broker")
async def test_a_busy_partition_does_not_hide_a_slow_one(link):
    await link.follow(slow=Topic(end=30, remote_bytes=300_000), busy=Topic(value=b"v"))
    for _ in range(150):
        link.broker.topics["busy"].end += 1
        await asyncio.sleep(0.1)
    assert link.end("slow") == 30


async def test_a_read_that_hangs_is_named_and_holds_up_no_other(link):
    link.broker.remote_wait_s = inf
    await link.follow(hung=Topic(end=3, remote_bytes=0), local=Topic(end=5))
    await asyncio.sleep(16)
    assert "does not answer" in link.problems["hung"]
    await link.catches_up("local", within_s=40)
    link.broker.topics["local"].end += 1
    await link.catches_up("local", within_s=0.7)
    assert list(link.problems) == ["hung"]


async def test_a_batch_beyond_the_quota_is_named_and_holds_up_no_other(link):
    await link.follow(large=Topic(), small=Topic(value=b"v"))
    await asyncio.sleep(5)
    link.broker.quota_bytes = 1_000
    link.broker.topics["large"].end = link.broker.topics["small"].end = 1
    await link.catches_up("small", within_s=20)
    assert link.problems == {"large": stragglers.STARVED}
    link.broker.quota_bytes = inf
    await link.catches_up("large", within_s=5)
    assert link.problems == {}


async def test_a_throttle_that_lets_nothing_through_is_named(link):
    link.copier.set_rate(100)
    await link.follow(held=Topic(end=3), idle=Topic())
    await asyncio.sleep(15)
    assert link.problems == {"held": standstill.THROTTLED}
    link.copier.set_rate(0)
    await link.catches_up("held", within_s=5)
    assert link.problems == {}


async def test_many_partitions_under_a_throttle_all_advance_and_show_no_problem(link):
    link.copier.set_rate(400_000)
    await link.follow(**{f"t{each:02}": Topic(end=100) for each in range(40)})
    for _ in range(30):
        await asyncio.sleep(1)
        assert link.problems == {}
    assert all(0 < link.end(each) < 100 for each in link.copies)


@pytest.mark.parametrize("has_diverged", [False, True])
async def test_a_copy_that_waits_for_its_follower_says_so_and_follows_the_start_once_verified(link, has_diverged):
    topic = Topic(end=10, value=b"v")
    await link.follow((1, 2), waiting=topic)
    partition = link.copies["waiting"].partition
    await link.catches_up("waiting", within_s=1)
    on_replica_fetch(partition, 2, fetch_offset=10, flushed_offset=10, broker_epoch=link.world.epoch(2))
    for _ in range(2):
        topic.end += 1
        await link.catches_up("waiting", within_s=1)
    topic.end += 1
    await asyncio.sleep(15)
    assert (link.end("waiting"), link.problems) == (12, {"waiting": standstill.SLOW_REPLICAS})
    topic.start, topic.value = 7, b"other" if has_diverged else b"v"
    await asyncio.sleep(5)
    assert (link.end("waiting"), partition.log.log_start_offset) == (12, 0 if has_diverged else 7)


@pytest.mark.parametrize("one_remote_read", [False, True])
async def test_first_batches_tell_an_unreadable_log_from_an_empty_one(one_remote_read, world):
    topics = {"lost": Topic(end=9, remote_bytes=0), "slow": Topic(end=9, remote_bytes=60_000), "ended": Topic(end=2)}
    broker = Broker(topics, one_remote_read=one_remote_read)
    found = await broker.first_batches(broker.cluster, {(name, 0): (2, 1 << 20) for name in topics})
    assert found["lost", 0].code is ErrorCode.OFFSET_NOT_AVAILABLE
    assert (read_header(found["slow", 0].header).base_offset, found["ended", 0]) == (2, None)


async def test_single_fetches_ask_for_less_until_a_slow_store_delivers(world):
    broker = Broker({"slow": Topic(end=30, remote_bytes=110_000)})
    answers = [
        await broker.fetch(broker.cluster, ("slow", 0), 0, max_bytes=1 << 20, read_committed=False) for _ in range(4)
    ]
    assert [bool(each.records) for each in answers] == [False, False, True, True]
