"""A failed record is stored as such, then its dead letter is committed, and only then is it archived (S8)."""

import asyncio
from dataclasses import replace
from random import Random
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.shares import dead_letters
from raftkafka.coordinators.shares.dead_letters import DeadLetters, keeps_redrive_progress
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.model import dead_letters as names
from raftkafka.model.api.share_fetch import Failure
from raftkafka.model.dead_letters import TAKES_CONFIG
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.tiers import Head
from raftkafka.record.build import encode_records
from raftkafka.record.header import GZIP, LZ4, NO_COMPRESSION, ZSTD, read_header
from raftkafka.record.iterate import decode_records
from raftkafka.storage.read.planned_read import ReadResult
from tests.support.partitions.logs import Logs
from tests.unit.broker.no_threads import AtOnce
from tests.unit.broker.replication.lone_replica import LoneReplica
from tests.unit.coordinators.rules.shares.delivery_queue import ACCEPT, REJECT, RELEASE
from tests.unit.coordinators.shares.queues import NOW_MS, Member, acknowledgement, started

NAME = "dlq.g"
READ_ONLY = ApiError(ErrorCode.POLICY_VIOLATION, "read-only")


def topic_with(value="true", leader=1):
    partitions = [SimpleNamespace(leader=leader, leader_epoch=0)]
    return SimpleNamespace(name=NAME, topic_id=b"d" * 16, configs={TAKES_CONFIG: value}, partitions=partitions)


class Cluster:
    """The image, the controller and the other brokers around a queue. `target` is the log of the dead letters."""

    def __init__(self, queue, target) -> None:
        self.queue, self.target, self.has_lease = queue, target, True
        self.topic_ids, self.creation, self.requests = {NAME: topic_with()}, ErrorCode.NONE, []
        self.image, self.topic_by_name = self, self.topic_ids.get
        writer = DeadLetters(
            node_id=1,
            store=self,
            replicas=SimpleNamespace(require=lambda *_: target),
            peers=self,
            channel=self,
            clock=queue.context.clock,
            has_lease=lambda: self.has_lease,
            broker_settings=lambda: queue.share.settings,
        )
        queue.context.write_dead_letters = writer.write_all

    def subscribe(self, listener) -> None:
        """No leader changes."""

    def partition(self, key):
        return self.topic_ids[NAME].partitions[key.partition]

    async def ask(self, request, **_):
        self.requests.append(request)
        if self.creation in (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS):
            self.topic_ids[NAME] = topic_with(dict(request.topics[0].configs)[TAKES_CONFIG])
        return SimpleNamespace(topics=[SimpleNamespace(error_code=self.creation, error_message=None)])

    async def request(self, node, request, *, timeout_s, purpose):
        assert (node, request.acks) == (2, -1)
        assert timeout_s > request.timeout_ms / 1000
        self.requests.append(request)
        self.target.append(request.partitions[0].records, -1, True, NOW_MS)
        return SimpleNamespace(partitions=[SimpleNamespace(error_code=ErrorCode.NONE)])

    def produce(self, value, headers=(), codec=NO_COMPRESSION) -> None:
        batch = encode_records([(b"key", value, 1, headers)], compression=codec)
        self.queue.replica.append(memoryview(batch), -1, False, NOW_MS)

    async def end(self, *kinds) -> int:
        """Deliver and acknowledge the next records. Returns how many dead letters are then stored as due."""
        first = self.queue.deliveries.next_offset
        self.queue.acquire(len(kinds))
        self.queue.acknowledge(*kinds, first=first)
        return await self.due()

    async def fail(self, kind, text, offset=0) -> int:
        """As `end`, for one record and with a failure."""
        queue = self.queue
        queue.acquire(1)
        batch = replace(acknowledgement(kind, first=offset), failure=Failure(type="KeyError", text=text))
        queue.deliveries.acknowledge("m", [batch], queue.settings, 0)
        queue.share.changed()
        return await self.due()

    async def errors(self):
        letters = [dict(each.headers) for each in await self.letters()]
        return [(each.get(names.ERROR_TYPE), each.get(names.ERROR_TEXT)) for each in letters]

    async def due(self) -> int:
        return (await self.queue.stored(3)).letters_due

    async def batches(self):
        return [list(decode_records(each, 0)) for each in await Logs().read_all(self.target.log)]

    async def letters(self):
        return [each for batch in await self.batches() for each in batch]

    async def values(self):
        return [(int(dict(each.headers)[names.OFFSET]), each.value) for each in await self.letters()]


async def cluster_of(records=3, *, target=None, **configs) -> Cluster:
    asyncio.get_running_loop().set_default_executor(AtOnce())
    queue = await started(records, **{"dead_letter_topic": NAME, "copies_records": True} | configs)
    replica = await LoneReplica.open(**target or {})
    replica.become()
    return Cluster(queue, replica)


@pytest.fixture
async def cluster(failed_tasks):
    yield await cluster_of()
    assert not failed_tasks


@pytest.mark.parametrize("copies", [True, False])
async def test_a_dead_letter_names_its_record_and_the_cause(copies):
    cluster = await cluster_of(1, delivery_count_limit=1, copies_records=copies)
    cluster.produce(b"job", (("trace", b"7"), (names.GROUP, b"earlier")))
    assert await cluster.end(REJECT, RELEASE) == 0
    rejected, exhausted = await cluster.letters()
    assert dict(rejected.headers)[names.MESSAGE] == b"Offset rejected by client."
    assert (exhausted.key, exhausted.value) == ((b"key", b"job") if copies else (None, None))
    assert list(exhausted.headers[:8]) == [
        ("trace", b"7"),
        (names.TOPIC, b"orders"),
        (names.PARTITION, b"0"),
        (names.OFFSET, b"1"),
        (names.GROUP, b"g"),
        (names.DELIVERY_COUNT, b"1"),
        (names.MESSAGE, b"Offset delivery count exceeded the threshold."),
        (names.TOPIC_ID, cluster.queue.key.topic_id.hex().encode()),
    ]
    assert (names.OMITTED in dict(exhausted.headers)) is not copies
    assert (cluster.queue.context.outcomes["dead_letters"], (await cluster.queue.stored()).losses.given_up) == (2, 0)


async def test_a_dead_letter_has_the_error_of_the_last_attempt_within_its_limit():
    cluster = await cluster_of(delivery_count_limit=2)
    for kind, text, offset in [
        (RELEASE, "first", 0),
        (RELEASE, "last", 0),
        (REJECT, "x" * 2_000, 1),
        (RELEASE, "a", 2),
    ]:
        assert await cluster.fail(kind, text, offset) == 0
    cluster.queue.acquire(1)
    cluster.queue.acknowledge(RELEASE, first=2)
    assert await cluster.due() == 0
    assert await cluster.errors() == [(b"KeyError", b"last"), (b"KeyError", b"x" * 1_024), (None, None)]
    assert dict((await cluster.letters())[1].headers)[names.MESSAGE] == b"Offset rejected by client."


async def test_an_error_waits_with_its_record_and_is_not_stored(cluster):
    cluster.has_lease = False
    assert await cluster.fail(REJECT, "no price") == 1
    assert b"no price" not in cluster.queue.coordinator.states.get(*cluster.queue.key).snapshot
    cluster.has_lease = True
    assert (await cluster.due(), await cluster.errors()) == (0, [(b"KeyError", b"no price")])


async def test_an_error_outlasts_the_contents_of_a_large_letter_but_never_blocks_it():
    cluster = await cluster_of(0, target={"message_max_bytes": 600})
    for offset, text in enumerate(["short", Random(1).randbytes(512).hex()]):
        cluster.produce(Random(1).randbytes(1_000))
        assert await cluster.fail(REJECT, text, offset) == 0
    assert await cluster.errors() == [(b"KeyError", b"short"), (None, None)]


async def test_the_three_steps_keep_their_order(cluster):
    cluster.queue.coordinator.is_away = True
    cluster.target.become(isr=(1, 2), partition_epoch=1)
    await cluster.end(REJECT)
    assert await cluster.values() == []
    cluster.queue.coordinator.is_away = False
    assert (await cluster.due(), await cluster.values()) == (1, [(0, b"0")])
    cluster.target.fetched_by(2)
    assert (await cluster.due(), await cluster.values()) == (0, [(0, b"0")])


async def test_a_leader_whose_claim_is_void_writes_nothing(cluster):
    cluster.queue.coordinator.states.reset(*cluster.queue.key, snapshot.encode(0))
    cluster.queue.acquire(1)
    cluster.queue.deliveries.acknowledge("m", [acknowledgement(REJECT)], cluster.queue.settings, 0)
    for _ in range(2):
        await cluster.queue.context.write_dead_letters(cluster.queue.share)
    assert await cluster.values() == []


async def test_later_failures_are_written_too_and_then_the_writer_rests(cluster):
    assert [await cluster.end(REJECT), await cluster.end(ACCEPT, REJECT)] == [0, 0]
    assert await cluster.values() == [(0, b"0"), (2, b"2")]
    await asyncio.wait_for(cluster.queue.context.write_dead_letters(cluster.queue.share), 1)


async def test_an_archived_record_makes_room_for_a_sleeping_member():
    cluster = await cluster_of(partition_max_record_locks=1)
    cluster.has_lease = False
    await cluster.end(REJECT)
    member = Member(cluster.queue)
    cluster.has_lease = True
    assert (await cluster.due(), member.woken) == (0, 1)


async def test_the_leader_of_the_topic_may_be_another_broker(cluster):
    cluster.topic_ids[NAME] = topic_with(" TRUE ", leader=2)
    assert (await cluster.end(REJECT), len(cluster.requests), await cluster.values()) == (0, 1, [(0, b"0")])


OBSTACLES = {
    "does not begin with other.": lambda cluster: cluster.queue.configure(dead_letter_prefix="other."),
    "does not exist": lambda cluster: cluster.topic_ids.clear(),
    "lacks the config": lambda cluster: cluster.topic_ids.update({NAME: topic_with("false")}),
    "has no leader": lambda cluster: cluster.topic_ids.update({NAME: topic_with(leader=-1)}),
    "lost touch with the controller": lambda cluster: setattr(cluster, "has_lease", False),
    "in-sync replicas": lambda cluster: cluster.target.set_min_insync_replicas(2),
    "read-only": lambda cluster: setattr(cluster.target.appender, "read_only", READ_ONLY),
}


@pytest.mark.parametrize("reason", OBSTACLES)
async def test_a_record_waits_for_whatever_blocks_its_letter_until_the_topic_is_unset(cluster, reason):
    OBSTACLES[reason](cluster)
    assert (await cluster.end(REJECT, ACCEPT, REJECT), await cluster.values(), cluster.requests) == (2, [], [])
    assert reason in cluster.queue.share.obstacle
    cluster.queue.configure(dead_letter_topic="")
    assert (await cluster.due(), cluster.queue.share.obstacle) == (0, None)
    assert (await cluster.queue.stored()).losses.given_up == 2


async def test_a_bug_is_the_obstacle_until_a_letter_is_written(failed_tasks):
    cluster = await cluster_of()
    cluster.topic_ids[NAME].partitions = []
    assert await cluster.end(REJECT) == 1
    assert "ZeroDivisionError" in cluster.queue.share.obstacle
    cluster.topic_ids[NAME] = topic_with()
    assert await cluster.due() == 0
    cluster.queue.coordinator.is_away = True
    await cluster.end(REJECT)
    assert (await cluster.values(), cluster.queue.share.obstacle) == ([(0, b"0")], None)


async def test_a_closed_share_partition_has_no_obstacle(failed_tasks):
    cluster = await cluster_of()
    cluster.topic_ids[NAME].partitions = []
    await cluster.end(REJECT)
    cluster.queue.share.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert (await cluster.due(), cluster.queue.share.obstacle) == (1, None)


async def test_the_next_leader_writes_the_letters_that_are_due(cluster):
    cluster.has_lease = False
    await cluster.end(REJECT)
    cluster.queue.share.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    cluster.has_lease = True
    await SharePartition("g", cluster.queue.replica, cluster.queue.context).stored.synced()
    assert (await cluster.due(), await cluster.values()) == (0, [(0, b"0")])


async def test_a_record_beyond_the_read_of_a_step_is_not_taken_for_deleted(monkeypatch):
    monkeypatch.setattr(dead_letters, "STEP_BYTES", 3_000)
    cluster = await cluster_of(0)
    for value in (b"0", b"1"):
        cluster.produce(value, ((names.MESSAGE, bytes(2_000)),))
    assert (await cluster.end(REJECT, REJECT), await cluster.values()) == (0, [(0, b"0"), (1, b"1")])


@pytest.mark.parametrize("code", [ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS, ErrorCode.POLICY_VIOLATION])
async def test_a_missing_topic_is_created_if_the_cluster_allows_it(cluster, code):
    cluster.queue.configure(creates_dead_letter_topics=True)
    assert (await cluster.end(REJECT), cluster.requests) == (0, [])
    cluster.topic_ids.clear()
    cluster.creation = code
    cluster.queue.acquire(1)
    cluster.queue.acknowledge(REJECT, first=1)
    is_refused = code is ErrorCode.POLICY_VIOLATION
    assert (await cluster.queue.stored(0.04)).letters_due == is_refused
    assert cluster.queue.share.obstacle == (f"{NAME} cannot be created: {code.name}" if is_refused else None)


async def test_a_step_has_a_bounded_number_of_letters(monkeypatch):
    monkeypatch.setattr(dead_letters, "DEAD_LETTERS_MAX", 2)
    monkeypatch.setattr(dead_letters, "STEPS_MAX", 1)
    cluster = await cluster_of(7)
    assert await cluster.end(REJECT, REJECT, REJECT, ACCEPT, REJECT, REJECT, REJECT) == 0
    assert [len(each) for each in await cluster.batches()] == [2, 2, 2]
    assert await cluster.values() == [(offset, b"%d" % offset) for offset in (0, 1, 2, 4, 5, 6)]


async def test_a_step_reads_and_sends_a_bounded_size_but_at_least_one_letter(monkeypatch):
    for step_bytes, together, sizes in (1, True, [1, 1, 1]), (3_600, True, [2, 1]), (1, False, [1, 1, 1]):
        monkeypatch.setattr(dead_letters, "STEP_BYTES", step_bytes)
        cluster, values = await cluster_of(0), [bytes([each]) * 1_000 for each in range(3)]
        for batch in [values] if together else [[each] for each in values]:
            cluster.queue.replica.produce(*batch)
        assert await cluster.end(REJECT, REJECT, REJECT) == 0
        assert [len(each) for each in await cluster.batches()] == sizes
        assert await cluster.values() == list(enumerate(values))


async def test_only_so_many_share_partitions_write_at_once(monkeypatch):
    monkeypatch.setattr(dead_letters, "STEPS_MAX", 1)
    cluster, other = await cluster_of(), await cluster_of()
    other.queue.context.write_dead_letters = cluster.queue.context.write_dead_letters
    cluster.target.become(isr=(1, 2), partition_epoch=1)
    other.queue.acquire(1)
    other.queue.acknowledge(REJECT)
    await cluster.end(REJECT)
    assert len(await cluster.values()) == 1


@pytest.mark.parametrize("limit", ["message_max_bytes", "segment_bytes"])
async def test_a_letter_that_is_too_large_is_sent_alone_then_compressed_then_without_its_contents(limit):
    cluster = await cluster_of(1, target={limit: 600})
    cluster.produce(bytes(1_000))
    cluster.produce(Random(1).randbytes(1_000), (("trace", b"7"),))
    assert await cluster.end(REJECT, REJECT, REJECT) == 0
    assert await cluster.values() == [(0, b"0"), (1, bytes(1_000)), (2, None)]
    cluster.queue.configure(copies_records=False)
    cluster.produce(b"job", (("trace", Random(1).randbytes(1_000)),))
    assert await cluster.end(REJECT) == 0
    for letter in (await cluster.letters())[2:]:
        assert (len(letter.headers), letter.headers[0]) == (8, (names.TOPIC, b"orders"))
        assert b"too large" in dict(letter.headers)[names.OMITTED]


@pytest.mark.parametrize(("own", "stored"), [(NO_COMPRESSION, GZIP), (GZIP, GZIP), (LZ4, LZ4), (ZSTD, ZSTD)])
async def test_a_large_letter_has_the_codec_of_its_record_or_gzip(own, stored):
    cluster = await cluster_of(0, target={"message_max_bytes": 1_000})
    cluster.produce(bytes(5_000), codec=own)
    assert await cluster.end(REJECT) == 0
    assert await cluster.values() == [(0, bytes(5_000))]
    assert [read_header(each).compression for each in await Logs().read_all(cluster.target.log)] == [stored]


async def test_a_deleted_record_gets_a_letter_without_contents(cluster):
    cluster.queue.acquire(3)
    cluster.queue.replica.raise_log_start(1)
    cluster.queue.acknowledge(REJECT, REJECT, REJECT)
    assert (await cluster.due(), await cluster.values()) == (0, [(0, None), (1, b"1"), (2, b"2")])


async def test_a_record_that_the_new_leader_does_not_serve_yet_waits(cluster):
    replica = cluster.queue.replica
    cluster.queue.acquire(1)
    replica.become(isr=(1, 2), partition_epoch=1)
    replica.appender.high_watermark = 0
    cluster.queue.acknowledge(REJECT)
    assert (await cluster.due(), await cluster.values()) == (1, [])
    replica.fetched_by(2)
    assert (await cluster.due(), await cluster.values()) == (0, [(0, b"0")])


@pytest.mark.parametrize("watermark", [0, 3], ids=["truncated", "compacted"])
async def test_a_record_that_the_log_no_longer_has_does_not_wait(cluster, monkeypatch, watermark):
    async def read_nothing(_, offset, **__):
        return ReadResult(b"", offset, offset)

    monkeypatch.setattr(dead_letters, "read_cold", read_nothing)
    cluster.queue.acquire(1)
    cluster.queue.replica.log.truncation.truncate_to(watermark)
    cluster.queue.replica.truncated()
    cluster.queue.acknowledge(REJECT)
    assert (await cluster.due(), await cluster.values()) == (0, [(0, None)])


@pytest.mark.parametrize("error", [CorruptionError("damage"), StorageError("EIO")], ids=repr)
async def test_an_unreadable_log_goes_offline_and_its_record_stays(cluster, monkeypatch, error):
    async def fail(*_, **__):
        raise error

    monkeypatch.setattr(dead_letters, "read_cold", fail)
    assert (await cluster.end(REJECT), cluster.queue.replica.offline) == (1, error)


async def test_a_download_holds_up_no_other_letter_and_is_not_needed_without_a_topic(monkeypatch):
    monkeypatch.setattr(dead_letters, "STEPS_MAX", 1)
    cluster, tiered = await cluster_of(), await cluster_of()
    tiered.queue.context.write_dead_letters = cluster.queue.context.write_dead_letters
    download = asyncio.get_running_loop().create_future()
    tiered.queue.replica.remote = SimpleNamespace(read_cold=lambda *_, **__: download)
    tiered.queue.replica.become(head=Head(manifest="m", end=2))
    tiered.queue.replica.raise_log_start(2)
    assert [await tiered.end(REJECT), await cluster.end(REJECT)] == [1, 0]
    tiered.queue.configure(dead_letter_topic="")
    download.set_exception(ApiError(ErrorCode.KAFKA_STORAGE_ERROR))
    assert await tiered.due() == 0


def test_only_a_redrive_group_in_a_dead_letter_topic_keeps_mere_progress():
    image = SimpleNamespace(topics={"letters": topic_with(), "plain": topic_with("false")})
    places = [("g.redrive", "letters"), ("g", "letters"), ("g.redrive", "plain"), ("g.redrive", "deleted")]
    assert [keeps_redrive_progress(image, *each) for each in places] == [True, False, False, False]
