"""What the write cache keeps in memory, who sees it, and what a failure costs."""

from __future__ import annotations

import pytest

from raftkafka.broker.logs.cache_sweeper import SWEEP_EVERY_S, TAILS_AT_ONCE
from raftkafka.broker.replication.followed import Followed
from raftkafka.metadata.image import PartitionState
from raftkafka.model.errors import ApiError, FileError, StorageError
from raftkafka.record.batch_cursor import BatchCursor
from raftkafka.record.build import encode_records, encode_values
from raftkafka.record.header import stamp
from raftkafka.settings.values import FlushPolicy, ReplicaSettings
from raftkafka.storage.batches import walk
from raftkafka.storage.segment.write_cache import PIECE_BYTES
from tests.support.simulated.disk import SimFile
from tests.unit.broker.logs.journaled_node import FULL, Node, acknowledged, segment_of, settle

ROOMY_JOURNAL = 16 << 20


def in_file(node, topic="a"):
    return len(list(walk(bytes(node.disk.content(segment_of(topic))))))


async def cached(*topics, **options):
    """Each log has four acknowledged records, and its file has the first two."""
    node = Node(**options)
    partitions = await node.begin(*topics or "a")
    for _ in range(3):
        await node.produce(*partitions)
    assert (set(acknowledged(*partitions)), in_file(node, partitions[0].topic)) == ({4}, 2)
    return node, *partitions


def append_for_a_client(partition, batch, *, awaits_commit):
    state = partition.appender
    return state.append_checked(BatchCursor(memoryview(batch)), 0, len(batch), state.leader_epoch, 1_000, awaits_commit)


def offsets_read(partition, offset):
    read = partition.log.reads.read(offset, max_bytes=1 << 20, end=partition.high_watermark)
    return [batch.base_offset for batch in walk(read.records)]


async def test_a_crash_loses_no_cached_record():
    node, _ = await cached()
    assert await node.ends_after_power_loss("a") == [4]


async def test_the_segment_has_all_records_after_a_sweep_a_checkpoint_or_a_stop():
    for end in (
        lambda node: settle(SWEEP_EVERY_S),
        lambda node: node.checkpointer.checkpoint(),
        lambda node: node.logs.close(broker_epoch=1),
    ):
        node, _ = await cached()
        await end(node)
        assert (in_file(node), node.directory.sweeper.cache.used_bytes) == (4, 0)


async def test_a_record_that_is_acknowledged_before_its_commit_is_in_the_file():
    node, a = await cached()
    append_for_a_client(a, encode_values([b"acks=1"], timestamp_ms=1_000), awaits_commit=False)
    assert in_file(node) == 5


async def test_so_is_the_original_of_a_retry():
    node, a = await cached()
    batch = encode_records([(None, b"twice", 1_000, ())], producer_id=7, producer_epoch=0, base_sequence=0)
    append_for_a_client(a, bytearray(batch), awaits_commit=True)
    assert in_file(node) == 2
    assert append_for_a_client(a, bytearray(batch), awaits_commit=False).first_offset == 4
    assert in_file(node) == 5


@pytest.mark.parametrize("policy", [FlushPolicy.OS, FlushPolicy.INTERVAL])
async def test_a_policy_that_acknowledges_before_the_sync_caches_nothing(policy):
    node = Node(flush_policy=policy)
    node.start()
    node.append(*[await node.open("a")] * 4)
    assert in_file(node) == 4


async def test_a_follower_reports_only_records_that_outlast_its_process():
    node = Node()
    node.start()
    a = await node.open("a", PartitionState(index=0, replicas=(2, 1), isr=(2, 1), leader=2, leader_epoch=0))
    for offset in range(3):
        stamp(batch := encode_values([b"copy"], timestamp_ms=1_000), 0, offset, 0)
        a.log.append_as_follower(bytes(batch), now_ms=1_000)
    assert in_file(node) == 2
    followed = Followed(node_id=1, settings=ReplicaSettings(), reports_syncs=True, durable_start=lambda _: 0)
    followed.add(a)
    followed.look()
    assert ([row.fetch_offset for row in followed.rows], in_file(node)) == ([3], 3)


async def test_a_reader_at_the_end_reads_the_memory_and_any_other_finds_the_records_in_the_file():
    node, a = await cached()
    assert (offsets_read(a, 0), in_file(node)) == ([0, 1, 2, 3], 4)
    for offset in (4, 5):
        await node.produce(a)
        assert (offsets_read(a, offset), in_file(node)) == ([offset], 4)
    assert (a.log.reads.header_at(5).base_offset, in_file(node)) == (5, 6)


async def test_a_truncation_removes_cached_records():
    node, a = await cached()
    a.log.truncation.truncate_to(3)
    await node.produce(a, value=b"another")
    assert bytes(node.disk.content(segment_of("a"))).count(b"value") == 3
    assert await node.ends_after_power_loss("a") == [4]


async def test_a_busy_log_is_written_in_large_pieces():
    node, a = await cached(journal_bytes=ROOMY_JOURNAL)
    sizes = []
    node.disk.host.on_write = lambda path, count: count and path.endswith(".log") and sizes.append(count)
    for _ in range(300):
        await node.produce(a, value=bytes(1_000))
    assert [PIECE_BYTES - 1_200 < each <= PIECE_BYTES for each in sizes] == [True, True]
    assert offsets_read(a, 0) == list(range(304))


async def test_all_logs_share_one_limit_and_a_sweep_reaches_them_all():
    node = Node()
    topics = [f"t{number}" for number in range(2 * TAILS_AT_ONCE + 1)]
    partitions, cache = await node.begin(*topics), node.directory.sweeper.cache
    for _ in range(10):
        await node.produce(*partitions, value=bytes(100))
        assert sum(len(each.appender.segment.tail.content) for each in partitions) == cache.used_bytes <= 64 << 10
    assert cache.used_bytes > 0
    await settle(SWEEP_EVERY_S + 0.1)
    assert ({in_file(node, each) for each in topics}, cache.used_bytes, cache.tails) == ({11}, 0, {})


async def test_a_removed_segment_is_noticed_after_the_next_sweep(monkeypatch):
    node, a = await cached()
    monkeypatch.setattr(SimFile, "is_removed", property(lambda file: file.path.endswith(".log")))
    node.disk.fail("sync", ".log", FileError("it was removed"))
    await settle(SWEEP_EVERY_S)
    await node.produce(a)
    assert (acknowledged(a), str(a.offline)) == ([4], "it was removed")


async def test_a_disk_that_fills_up_takes_the_cached_records_and_then_refuses_appends():
    node, a = await cached()
    node.disk.capacity_bytes = node.disk.used_bytes()
    await settle(SWEEP_EVERY_S)
    with pytest.raises(ApiError, match="no space left"):
        node.append(a, value=bytes(10_000))
    assert (in_file(node), a.offline, offsets_read(a, 0)) == (4, None, [0, 1, 2, 3])


@pytest.mark.parametrize("refusal", [("preallocate", lambda file, size: False), ("keeps_reservations", False)])
async def test_nothing_is_cached_without_reserved_space(monkeypatch, refusal):
    monkeypatch.setattr(SimFile, *refusal)
    node = Node()
    node.append(*await node.begin("a") * 3)
    assert in_file(node) == 4


async def test_nothing_is_cached_on_a_disk_without_room():
    node = Node()
    node.disk.capacity_bytes, node.disk.host.used_bytes = 1 << 30, 1_000 << 20
    node.start()
    node.append(*[await node.open("a")] * 4)
    assert in_file(node) == 4


@pytest.mark.parametrize("error", [FULL, FileError("too large"), StorageError("input/output error")])
@pytest.mark.parametrize("first", ["sweep", "checkpoint", "read", "stop"])
async def test_a_failed_write_takes_the_directory_offline_and_the_journal_keeps_the_records(first, error):
    node, a = await cached()
    commits = node.live_commits()
    node.disk.fail("append", ".log", error)
    if first == "sweep":
        await settle(SWEEP_EVERY_S)
    elif first == "stop":
        with pytest.raises(StorageError, match=str(error)):
            await node.checkpointer.close()
    elif first == "read":
        with pytest.raises(StorageError, match=str(error)):
            offsets_read(a, 0)
        node.disk.fail()  # a second attempt would succeed
    with pytest.raises(StorageError, match=str(error)):
        await node.checkpointer.checkpoint()
    assert (a.offline is not None, len(node.failures), node.live_commits()) == (True, 1, commits)
    assert await node.ends_after_power_loss("a") == [4]


async def test_nothing_is_written_to_a_failed_directory():
    node, _ = await cached()
    node.directory.fail(StorageError("input/output error"))
    await settle(SWEEP_EVERY_S)
    assert (in_file(node), await node.ends_after_power_loss("a")) == (2, [4])
