"""The follower: append, sync, report; truncate as the leader says; pause, switch connections, and stop."""

from __future__ import annotations

import asyncio
import gc
from dataclasses import replace
from itertools import pairwise
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.replication import answers, followed
from raftkafka.broker.replication import leader_connection as link
from raftkafka.model.api.fetch import EpochEndOffset, FetchResponse
from raftkafka.model.errors import CorruptionError, DiskFullError, ErrorCode, StorageError, SyncFailedError
from raftkafka.model.ids import NodeId
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.ports.peer import PeerUnavailableError
from raftkafka.record.build import encode_values
from raftkafka.record.header import TRANSACTIONAL, set_producer, stamp
from raftkafka.storage.replica.producers import ProducerTable
from tests.unit.broker.replication.scripted_leader import Leader


@pytest.fixture
async def leader(world) -> Leader:
    return Leader(world)


async def following(world, name: str = "orders"):
    key = world.create(name, 2, 1)
    await world.until(lambda: world.replicas.get(key) is not None)
    return world.replicas.get(key)


@pytest.fixture
async def orders(world, leader):
    world.start_brokers(1, 2)
    world.run()
    return await following(world)


async def test_it_appends_syncs_and_reports_what_is_synced(world, leader, orders):
    for _ in range(3):
        leader.append(orders, epoch=0)
    leader.watermark = 2
    await world.until(lambda: orders.log.log_end_offset == 3)
    assert orders.high_watermark == 2
    await world.until(lambda: leader.asked[-1].partitions[0].fetch_offset == 3)
    (row,) = leader.asked[-1].partitions
    assert (row.flushed_offset, row.last_fetched_epoch, row.current_leader_epoch) == (3, 0, 0)
    assert (leader.asked[-1].replica_id, leader.asked[-1].replica_epoch) == (1, world.epoch(1))


async def following_without_syncs(world, configs):
    leader = Leader(world)
    world.start_brokers(1, 2)
    world.run()
    key = world.create("orders", 2, 1, **configs)
    await world.until(lambda: leader.asked)
    return leader, world.replicas.get(key)


async def test_it_syncs_at_flush_messages_before_its_fetch_acknowledges(os_world):
    leader, orders = await following_without_syncs(os_world, {"flush.messages": "2"})
    leader.append(orders, epoch=0)
    await os_world.until(lambda: leader.asked[-1].partitions[0].fetch_offset == 1)
    assert orders.log.flushed_offset == 0
    os_world.disk.gate.clear()
    leader.append(orders, epoch=0, size=600_000)
    await asyncio.sleep(2)
    assert (orders.log.log_end_offset, leader.asked[-1].partitions[0].fetch_offset) == (2, 1)
    os_world.disk.gate.set()
    await os_world.until(lambda: leader.asked[-1].partitions[0].fetch_offset == 2)
    assert orders.log.flushed_offset == 2


async def test_it_syncs_after_flush_ms(os_world):
    leader, orders = await following_without_syncs(os_world, {"flush.ms": "5000"})
    leader.append(orders, epoch=0)
    await asyncio.sleep(4)
    assert (orders.log.log_end_offset, orders.log.flushed_offset) == (1, 0)
    await asyncio.sleep(2)
    assert orders.log.flushed_offset == 1


async def test_what_is_not_synced_is_not_reported_as_such(world, leader, orders):
    world.disk.gate.clear()
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 1)
    asked = len(leader.asked)
    await asyncio.sleep(2)
    assert len(leader.asked) == asked
    world.disk.gate.set()
    await world.until(lambda: leader.asked[-1].partitions[0].flushed_offset == 1)


async def test_a_large_answer_is_followed_by_the_next_question_before_its_sync(world, leader, orders):
    world.disk.gate.clear()
    leader.append(orders, epoch=0, size=600_000)
    await world.until(lambda: leader.asked[-1].partitions[0].fetch_offset == 1)
    assert leader.asked[-1].partitions[0].flushed_offset == 0
    assert leader.asked[-1].max_wait_ms == 0
    world.disk.gate.set()
    await world.until(lambda: leader.asked[-1].partitions[0].flushed_offset == 1)


@pytest.mark.parametrize("committed", [1, 3])
async def test_it_truncates_where_the_leader_says_and_nowhere_else(world, leader, orders, committed, caplog):
    leader.watermark = committed
    for _ in range(3):
        leader.append(orders, epoch=0)
    await world.until(lambda: (orders.log.log_end_offset, orders.high_watermark) == (3, committed))
    leader.rows[orders.topic_partition.topic_id] = lambda wanted: (
        {"diverging_epoch": EpochEndOffset(epoch=0, end_offset=1)} if wanted.fetch_offset == 3 else None
    )
    leader.records[orders.topic_partition.topic_id][1:] = []
    await world.until(lambda: orders.log.log_end_offset == 1)
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 2)
    assert orders.offline is None
    assert ("offsets 1 to 2 are lost" in caplog.text) == (committed == 3)


async def test_a_deep_truncation_is_prepared_in_the_background(world, leader, orders, monkeypatch):
    for _ in range(3):
        leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 3)
    monkeypatch.setattr("raftkafka.storage.replica.producers.ProducerTable.can_undo", lambda *_: False)
    monkeypatch.setattr("raftkafka.storage.producers.state.ProducerState.newest_table", only_if_it_may_pause)
    leader.rows[orders.topic_partition.topic_id] = lambda wanted: (
        {"diverging_epoch": EpochEndOffset(epoch=0, end_offset=1)} if wanted.fetch_offset == 3 else None
    )
    leader.records[orders.topic_partition.topic_id][1:] = []
    await world.until(lambda: orders.log.log_end_offset == 1)
    assert (orders.offline, orders.log.producers.end) == (None, 1)


def only_if_it_may_pause(state, upto, *, may_pause=False):
    assert may_pause
    return ProducerTable(0)


@pytest.mark.usefixtures("text_files")
async def test_a_truncation_waits_for_space_and_ends_with_a_failed_sync(world, leader, orders, monkeypatch):
    for _ in range(3):
        leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 3)
    leader.rows[orders.topic_partition.topic_id] = lambda wanted: (
        {"diverging_epoch": EpochEndOffset(epoch=0, end_offset=1)} if wanted.fetch_offset > 1 else None
    )
    leader.records[orders.topic_partition.topic_id][1:] = []
    with monkeypatch.context() as patched:
        patched.setattr(world.disk, "write_atomic", raising(DiskFullError("no space")))
        await asyncio.sleep(2)
        assert (orders.offline, orders.log.log_end_offset) == (None, 3)
    await world.until(lambda: orders.log.log_end_offset == 1)
    await world.logs.checkpoint_recovery_points()
    monkeypatch.setattr(world.disk, "write_atomic", raising(SyncFailedError("EIO")))
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.offline is not None)
    assert world.all_failed == [orders.offline]


def raising(error):
    def refused(*_, **__):
        raise error

    return refused


async def test_behind_the_leaders_log_start_it_begins_again_there(world, leader, orders):
    leader.rows[orders.topic_partition.topic_id] = lambda wanted: (
        {"error_code": ErrorCode.OFFSET_OUT_OF_RANGE, "log_start_offset": 100}
        if wanted.fetch_offset < 100
        else {"log_start_offset": 100, "high_watermark": 100}
    )
    await world.until(lambda: orders.log.log_end_offset == 100)
    assert (orders.log.log_start_offset, orders.high_watermark) == (100, 100)


@pytest.mark.parametrize(
    ("answer", "end"),
    [
        ({"diverging_epoch": EpochEndOffset(epoch=0, end_offset=2)}, 2),
        ({"diverging_epoch": EpochEndOffset(epoch=-1, end_offset=-1)}, 0),
        ({"error_code": ErrorCode.OFFSET_OUT_OF_RANGE, "log_start_offset": 100}, 100),
    ],
    ids=["diverges", "no common epoch", "behind the start"],
)
async def test_many_segments_are_removed_a_few_per_response(world, leader, orders, monkeypatch, answer, end):
    monkeypatch.setattr("raftkafka.broker.replication.answers.SEGMENTS_AT_ONCE", 3)
    topic_id, counts = orders.topic_partition.topic_id, []
    for offset in range(12):
        leader.append(orders, epoch=0)
        await world.until(lambda offset=offset: orders.log.log_end_offset > offset)
        orders.log._segments.roll()

    def row(wanted):
        counts.append(orders.log.segment_count)
        return answer if wanted.fetch_offset != end else {}

    leader.rows[topic_id] = row
    await world.until(lambda: orders.log.log_end_offset == end)
    counts.append(orders.log.segment_count)
    assert (counts[0], orders.offline, orders.log.producers.end) == (13, None, end)
    assert max(before - after for before, after in pairwise(counts)) <= 3
    assert orders.log.log_start_offset <= orders.high_watermark <= end


async def test_an_empty_log_begins_with_the_batch_that_has_the_leaders_log_start(world, leader, orders):
    batch = bytearray(encode_values([b"value"] * 5, timestamp_ms=1))
    stamp(batch, 0, 97, 0)

    def row(wanted):
        if wanted.fetch_offset < 100:
            return {"error_code": ErrorCode.OFFSET_OUT_OF_RANGE, "log_start_offset": 100}
        records = bytes(batch) if wanted.fetch_offset < 102 else b""
        return {"records": records, "log_start_offset": 100, "high_watermark": 102}

    leader.rows[orders.topic_partition.topic_id] = row
    await world.until(lambda: orders.log.log_end_offset == 102)
    assert orders.log.log_start_offset == 100
    await world.until(lambda: orders.high_watermark == 102)


@pytest.mark.parametrize(("isr", "is_kept"), [((2, 1), True), ((2,), False)])
async def test_a_tiered_log_drops_a_tail_that_its_leader_cannot_vouch_for(world, leader, orders, isr, is_kept):
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 1)
    orders.log.reconfigure(replace(orders.log.config, is_tiered=True))
    orders.state = replace(orders.state, isr=isr)
    orders.appender.tier_start = 1  # Otherwise the follower would first look for the record in its store.
    epochs = orders.log.epochs
    leader.rows[orders.topic_partition.topic_id] = lambda _: {"log_start_offset": 1, "high_watermark": 1}
    await world.until(lambda: orders.log.log_start_offset == 1)
    assert bool(len(epochs)) is is_kept


@pytest.mark.long
@pytest.mark.parametrize(
    "head",
    [NO_HEAD, Head(manifest="m", end=1), Head(manifest="m", start=1, end=1)],
    ids=["local", "tiered", "tiered and purged"],
)
@pytest.mark.parametrize(
    ("isr", "next_epoch", "is_kept"), [((2, 1), 2, True), ((2,), 0, False), ((2,), 2, False), ((2,), None, False)]
)
async def test_an_open_transaction_that_its_leader_cannot_vouch_for_is_dropped(
    world, leader, orders, head, isr, next_epoch, is_kept
):
    """A common epoch shows that the logs agree, but not that the leader still has the marker."""
    topic_id, batch = orders.topic_partition.topic_id, encode_values([b"x"], timestamp_ms=1)
    batch[22] |= TRANSACTIONAL
    set_producer(batch, 0, producer_id=7, producer_epoch=0, base_sequence=0)
    stamp(batch, 0, 0, 0)
    leader.records[topic_id], leader.watermark = [bytes(batch)], 1
    await world.until(lambda: orders.high_watermark == 1)
    world.set_leader(orders.topic_partition, 1)
    world.set_leader(orders.topic_partition, 2)
    orders.state, orders.head = replace(orders.state, isr=isr), head
    orders.remote = SimpleNamespace(producers_after=lambda _, offset: ProducerTable(offset))
    orders.log.cleanup.is_in_store = lambda: True
    if next_epoch is not None:
        leader.append(orders, epoch=next_epoch)
    leader.rows[topic_id] = lambda wanted: {
        "log_start_offset": 1,
        "high_watermark": 1,
        "records": b"".join(leader.records[topic_id][wanted.fetch_offset :]),
    }
    await world.until(lambda: orders.log.log_start_offset == 1)
    assert bool(orders.log.producers.open_producers()) is is_kept
    takes_those_of_a_chunk = head.start < head.end and not is_kept
    assert list(orders.log.producers.entries) == ([] if takes_those_of_a_chunk else [7])


async def test_an_answer_to_an_older_epoch_is_thrown_away(world, leader, orders):
    before = len(leader.asked)
    world.set_leader(orders.topic_partition, 1)
    world.set_leader(orders.topic_partition, 2)
    leader.append(orders, epoch=2)
    await world.until(lambda: orders.log.log_end_offset == 1)
    assert {each.partitions[0].current_leader_epoch for each in leader.asked[before:]} == {2}


async def test_a_new_partition_does_not_wait_for_the_long_poll_of_the_others(world, leader, orders):
    await world.until(lambda: leader.asked and leader.asked[-1].max_wait_ms == 500)
    began = asyncio.get_running_loop().time()
    other = await following(world, "other")
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.log_end_offset == 1)
    assert asyncio.get_running_loop().time() - began < 0.1
    assert len(set(leader.purposes)) > 1


@pytest.mark.parametrize(
    ("code", "longest_s"),
    [
        (ErrorCode.NOT_LEADER_OR_FOLLOWER, 0.2),
        (ErrorCode.UNKNOWN_LEADER_EPOCH, 0.2),
        (ErrorCode.KAFKA_STORAGE_ERROR, 0.2),
    ],
)
async def test_a_refused_partition_pauses_and_the_others_go_on(world, leader, orders, code, longest_s):
    other = await following(world, "other")
    leader.rows[orders.topic_partition.topic_id] = lambda wanted: {"error_code": code}
    await asyncio.sleep(1)
    before = len(leader.asked)
    await asyncio.sleep(1)
    assert len(leader.asked) - before < 2 * 1 / (longest_s / 2.5)
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.log_end_offset == 1, timeout_s=1)
    del leader.rows[orders.topic_partition.topic_id]
    leader.append(orders, epoch=0)
    began = asyncio.get_running_loop().time()
    await world.until(lambda: orders.log.log_end_offset == 1)
    assert asyncio.get_running_loop().time() - began < longest_s


@pytest.mark.parametrize(
    "trouble", [PeerUnavailableError("down"), FetchResponse(error_code=ErrorCode.STALE_BROKER_EPOCH, partitions=())]
)
async def test_a_leader_in_trouble_is_asked_again_after_a_pause(world, leader, orders, trouble):
    leader.whole = trouble
    await asyncio.sleep(1)
    before = len(leader.asked)
    await asyncio.sleep(1)
    assert 5 <= len(leader.asked) - before <= 11
    leader.whole = None
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 1)


async def test_damaged_bytes_are_not_appended_and_asked_for_again(world, leader, orders):
    leader.append(orders, epoch=0)
    whole = leader.records[orders.topic_partition.topic_id][0]
    leader.records[orders.topic_partition.topic_id][0] = whole[:-1] + bytes([whole[-1] ^ 1])
    await asyncio.sleep(1)
    assert (orders.log.log_end_offset, orders.offline) == (0, None)
    leader.records[orders.topic_partition.topic_id][0] = whole
    await world.until(lambda: orders.log.log_end_offset == 1)


async def test_a_new_leader_is_asked_again_soon_and_one_that_takes_its_time_less_often(world, leader, orders):
    """A thousand partitions that each fetch fifty times a second keep the leader from opening their logs."""
    leader.rows[orders.topic_partition.topic_id] = lambda wanted: {"error_code": ErrorCode.NOT_LEADER_OR_FOLLOWER}
    world.set_leader(orders.topic_partition, 1)
    world.set_leader(orders.topic_partition, 2)
    before = len(leader.asked)
    await asyncio.sleep(0.07)
    assert len(leader.asked) - before >= 3
    await asyncio.sleep(0.5)
    before = len(leader.asked)
    await asyncio.sleep(1)
    assert len(leader.asked) - before <= 11


async def test_a_full_disk_holds_the_follower_up_and_no_longer(world, leader, orders, monkeypatch, caplog):
    def full(records, *, now_ms):
        raise DiskFullError("no space")

    with monkeypatch.context() as patched:
        patched.setattr(orders.log, "append_as_follower", full)
        leader.append(orders, epoch=0)
        await asyncio.sleep(0.9)
        assert (orders.offline, orders.lacks_space) == (None, True)
        assert len([line for line in caplog.messages if "is full" in line]) == 1
        assert world.offline_news.is_set(), "the controller hears of it at once"
        asked = len(leader.asked)
        await asyncio.sleep(0.05)
        assert len(leader.asked) - asked <= 1, "what cannot be written is not fetched"
    await world.until(lambda: orders.log.log_end_offset == 1)


async def test_a_failing_disk_takes_all_replicas_on_it_offline(world, leader, orders, monkeypatch):
    other = await following(world, "other")
    monkeypatch.setattr(orders.log, "append_as_follower", raising(StorageError("EIO")))
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.offline is not None)
    assert other.offline is orders.offline
    assert world.all_failed == [orders.offline]


async def test_damage_takes_one_replica_offline_and_the_others_go_on(world, leader, orders, monkeypatch):
    other = await following(world, "other")
    monkeypatch.setattr(orders.log, "append_as_follower", raising(CorruptionError("a bit has flipped")))
    leader.append(orders, epoch=0)
    leader.append(other, epoch=0)
    await world.until(lambda: orders.offline is not None)
    await world.until(lambda: other.log.log_end_offset == 1)
    await asyncio.sleep(1)
    assert all(row.topic_id == other.topic_partition.topic_id for row in leader.asked[-1].partitions)


async def test_a_partition_deleted_during_a_fetch_leaves_the_others_followed(world, leader, orders):
    other = await following(world, "other")
    await asyncio.sleep(1)
    # The fetch for both partitions is parked; when its response arrives, one is appended to and the other is gone.
    world.delete(orders.topic_partition)
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.log_end_offset == 1)
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.log_end_offset == 2)


async def test_who_was_served_goes_behind_the_others(world, leader, orders):
    other = await following(world, "other")
    await asyncio.sleep(0.1)
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 1)
    await world.until(lambda: leader.asked[-1].partitions[0].topic_id == other.topic_partition.topic_id)


async def test_without_a_leader_nobody_is_asked(world, leader, orders):
    world.fence(2)
    await asyncio.sleep(1)
    before = len(leader.asked)
    await asyncio.sleep(5)
    assert len(leader.asked) == before
    assert orders.is_leader


async def test_the_last_partition_takes_its_fetcher_with_it(world, leader, orders):
    world.delete(orders.topic_partition)
    await asyncio.sleep(1)
    before = len(leader.asked)
    await asyncio.sleep(5)
    assert len(leader.asked) == before
    assert world.fetchers._by_leader == {}


async def test_a_partition_has_one_leader_at_a_time(world, leader, orders):
    world.start_brokers(3)
    world.fetchers.follow(orders, NodeId(3))
    assert list(world.fetchers._by_leader) == [3]
    world.fetchers.forget(orders.topic_partition)
    world.fetchers.forget(orders.topic_partition)
    assert world.fetchers._by_leader == {}


@pytest.mark.long
async def test_a_question_that_fails_while_the_fetcher_stops_is_no_news(world, orders, leader):
    loop = asyncio.get_running_loop()
    complaints: list[object] = []
    loop.set_exception_handler(lambda _, context: complaints.append(context))
    failing: asyncio.Future[FetchResponse] = loop.create_future()
    world.peers.answer = lambda node, request: failing
    asked = len(world.peers.asked)
    await world.until(lambda: len(world.peers.asked) > asked)
    # Both happen in one loop iteration: the failure is set, and the task that would have retrieved it is gone.
    failing.set_exception(PeerUnavailableError("the connection was lost"))
    await asyncio.sleep(0)
    world.fetchers.stop()
    for _ in range(5):
        await asyncio.sleep(0)
    gc.collect()
    assert complaints == []


# Sessions


async def test_in_a_session_only_what_has_changed_is_asked_for(world, leader, orders):
    leader.session = {}
    other = await following(world, "other")
    await world.until(lambda: leader.asked[-1].session_epoch > 2)
    assert leader.asked[-1].partitions == leader.asked[-1].forgotten == ()
    before = len(leader.asked)
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.flushed_offset == 1 and not leader.asked[-1].partitions)
    spelled_out = [row for each in leader.asked[before:] for row in each.partitions]
    assert {row.topic_id for row in spelled_out} == {other.topic_partition.topic_id}
    assert (spelled_out[-1].fetch_offset, spelled_out[-1].flushed_offset) == (1, 1)
    assert leader.session[orders.topic_partition.topic_id].fetch_offset == 0


async def test_every_sync_and_every_log_start_is_reported_in_a_session(world, leader, orders):
    leader.session = {}
    await world.until(lambda: leader.asked[-1].session_epoch > 1)
    world.disk.gate.clear()
    leader.append(orders, epoch=0, size=600_000)
    row = lambda: leader.session[orders.topic_partition.topic_id]  # noqa: E731
    await world.until(lambda: row().fetch_offset == 1)
    assert (row().flushed_offset, leader.asked[-1].max_wait_ms) == (0, 0)
    world.disk.gate.set()
    await world.until(lambda: row().flushed_offset == 1, timeout_s=0.1)
    orders.set_follower_watermark(1)
    orders.log.cleanup.advance_log_start(1)
    await world.until(lambda: row().log_start_offset == 1, timeout_s=2)


async def test_who_pauses_or_goes_offline_leaves_the_session_and_who_pauses_comes_back(world, leader, orders):
    leader.session = {}
    other = await following(world, "other")
    topic = orders.topic_partition.topic_id
    leader.rows[topic] = lambda wanted: {"error_code": ErrorCode.KAFKA_STORAGE_ERROR}
    await world.until(lambda: topic not in leader.session and other.topic_partition.topic_id in leader.session)
    del leader.rows[topic]
    await world.until(lambda: topic in leader.session)
    orders.take_offline(StorageError("EIO"))
    await world.until(lambda: topic not in leader.session)


async def test_a_question_that_waits_is_called_back_for_a_new_partition_and_the_session_goes_on(world, leader, orders):
    leader.session = {}
    await world.until(lambda: leader.asked[-1].session_epoch > 2 and leader.asked[-1].max_wait_ms == 500)
    before, began = len(leader.asked), asyncio.get_running_loop().time()
    other = await following(world, "other")
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.log_end_offset == 1)
    assert asyncio.get_running_loop().time() - began < 0.1
    since = leader.asked[before - 1 :]
    assert all(later.session_epoch == earlier.session_epoch + 1 for earlier, later in pairwise(since))
    assert {row.topic_id for each in since for row in each.partitions} == {other.topic_partition.topic_id}
    assert (since[1].max_wait_ms, since[1].partitions, len(set(leader.purposes[before - 1 :]))) == (0, (), 1)


async def test_who_was_refused_is_named_again_however_late_the_loop_comes_to_it(world, leader, orders):
    """Unless the follower sends a refused row again, the leader never counts it as following that partition."""
    leader.session = {}
    other = await following(world, "other")
    topic = orders.topic_partition.topic_id
    await world.until(lambda: leader.session.keys() == {topic, other.topic_partition.topic_id})
    world.disk.gate.clear()
    leader.rows[topic] = lambda wanted: {"error_code": ErrorCode.NOT_LEADER_OR_FOLLOWER}
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.log_end_offset == 1)
    del leader.rows[topic]
    before = len(leader.asked)
    await asyncio.sleep(1)  # the sync takes longer than the pause
    assert len(leader.asked) == before
    world.disk.gate.set()
    named = lambda: {row.topic_id for each in leader.asked[before:] for row in each.partitions}  # noqa: E731
    await world.until(lambda: topic in named(), timeout_s=1)


async def test_what_answer_and_call_back_bring_twice_is_appended_once(world, leader, orders):
    leader.session = {}
    await world.until(lambda: leader.asked[-1].session_epoch > 2 and leader.asked[-1].max_wait_ms == 500)
    leader.append(orders, epoch=0)
    leader.append(orders, epoch=0)
    await following(world, "other")
    await world.until(lambda: orders.log.flushed_offset == 2)
    await world.until(lambda: leader.session[orders.topic_partition.topic_id].flushed_offset == 2)
    assert orders.offline is None


async def test_a_call_back_that_repeats_records_still_moves_the_watermark(world, leader, orders):
    """The leader has then sent that watermark, and an idle partition gets no later one."""
    leader.session = {}
    await world.until(lambda: leader.asked[-1].session_epoch > 2 and leader.asked[-1].max_wait_ms == 500)
    leader.append(orders, epoch=0)
    (batch,), watermarks = leader.records.pop(topic_id := orders.topic_partition.topic_id), [1, 0]

    def once_interrupted(_):
        has_call_back = any(each.max_bytes == 0 for each in leader.asked)
        return {"records": batch, "high_watermark": watermarks.pop()} if has_call_back and watermarks else None

    leader.rows[topic_id] = once_interrupted
    await following(world, "other")
    await world.until(lambda: orders.high_watermark == 1)
    assert orders.log.log_end_offset == 1


async def test_a_leader_that_calls_nothing_back_is_asked_on_another_connection(world, leader, orders):
    leader.session = {}
    await world.until(lambda: leader.asked[-1].session_epoch > 2 and leader.asked[-1].max_wait_ms == 500)
    leader.deaf = True
    world.peers.answer = lambda node, request: asyncio.get_running_loop().create_future()
    asked = len(world.peers.asked)
    await world.until(lambda: len(world.peers.asked) > asked, timeout_s=1)
    purpose = world.peers.asked[-1][2]
    other = await following(world, "other")
    await asyncio.sleep(link.CALL_BACK_S / 2)
    world.peers.answer = leader.answer
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.log_end_offset == 1, timeout_s=2 * link.CALL_BACK_S)
    assert leader.purposes[-1] != purpose


async def test_a_session_grows_step_by_step(world, leader, monkeypatch):
    monkeypatch.setattr(followed, "ROWS_MAX", 2)
    world.start_brokers(1, 2)
    leader.session = {}
    keys = [world.create(f"topic-{number}", 2, 1) for number in range(5)]
    world.run()
    topics = {key.topic_id for key in keys}
    await world.until(lambda: leader.session.keys() == topics)
    assert max(len(each.partitions) for each in leader.asked) == 2
    assert sum(each.session_epoch == 0 for each in leader.asked) == 1
    assert all(each.max_wait_ms == 0 for each in leader.asked if len(each.partitions) == 2)
    await world.until(lambda: leader.asked[-1].max_wait_ms == 500)


async def test_without_a_session_every_question_names_all(world, leader, monkeypatch):
    monkeypatch.setattr(followed, "ROWS_MAX", 2)
    world.start_brokers(1, 2)
    keys = [world.create(f"topic-{number}", 2, 1) for number in range(5)]
    world.run()
    await world.until(lambda: leader.asked and leader.asked[-1].max_wait_ms == 500)
    assert {row.topic_id for row in leader.asked[-1].partitions} == {key.topic_id for key in keys}


@pytest.mark.long
@pytest.mark.parametrize("code", [ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH])
async def test_a_lost_session_costs_one_whole_question_and_no_pause(world, leader, orders, code):
    leader.session = {}
    await world.until(lambda: leader.asked[-1].session_epoch > 2)
    leader.once.append(FetchResponse(error_code=code, partitions=()))
    before = len(leader.asked)
    await world.until(lambda: not leader.once)
    await world.until(lambda: any(each.session_epoch == 0 for each in leader.asked[before:]), timeout_s=0.05)
    (again,) = [each for each in leader.asked[before:] if each.session_epoch == 0]
    assert len(again.partitions) == 1
    assert again.session_id == (0 if code is ErrorCode.FETCH_SESSION_ID_NOT_FOUND else 9)


async def test_a_session_ends_with_its_connection(world, leader, orders):
    leader.session = {}
    await world.until(lambda: leader.asked[-1].session_epoch > 2)
    leader.whole = PeerUnavailableError("lost")
    await world.until(lambda: leader.asked[-1].session_epoch == 0)
    leader.whole = None
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 1)


async def test_many_batches_are_appended_in_pieces(world, leader, orders, monkeypatch):
    monkeypatch.setattr(answers, "APPEND_BATCHES", 4)
    monkeypatch.setattr(answers, "APPEND_BYTES", 9 * len(world.batch()))
    append, counts = orders.log.append_as_follower, []

    def counted(records, **named):
        appended = append(records, **named)
        counts.append(appended.records)
        return appended

    monkeypatch.setattr(orders.log, "append_as_follower", counted)
    for _ in range(10):
        leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 10)
    assert counts == [4, 4, 2]


async def test_a_bug_in_one_append_takes_only_that_replica_offline(world, leader, orders, failed_tasks):
    other = await following(world, "other")
    orders.set_follower_watermark = lambda _: 1 / 0
    leader.append(other, epoch=0)
    await world.until(lambda: other.log.log_end_offset == 1)
    assert (orders.offline is not None, other.offline, failed_tasks) == (True, None, [TaskKind.REPLICA_APPEND])


async def test_a_fetcher_restarts_after_a_bug(world, leader, orders, failed_tasks):
    leader.whole = ZeroDivisionError()
    await world.until(lambda: failed_tasks)
    leader.whole = None
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 1)
    assert failed_tasks == [TaskKind.FETCHER]


@pytest.mark.parametrize("ending", ["in sync", "deleted", "damaged"])
async def test_a_replica_that_moves_in_waits_for_those_that_catch_up(world, leader, orders, ending):
    world.set_isr(orders.topic_partition, 2)
    world.reassign(key := world.create("moved", 2), 2, 1)
    await world.until(lambda: world.replicas.get(key) is not None)
    leader.append(moved := world.replicas.get(key), epoch=0)
    await asyncio.sleep(5)
    assert moved.log.log_end_offset == 0
    if ending == "in sync":
        world.set_isr(orders.topic_partition, 2, 1)
    elif ending == "deleted":
        world.delete(orders.topic_partition)
    else:
        leader.rows[orders.topic_partition.topic_id] = lambda _: {"error_code": ErrorCode.KAFKA_STORAGE_ERROR}
    await world.until(lambda: moved.log.log_end_offset == 1)


async def test_a_truncation_to_the_log_start_keeps_the_producers_of_deleted_records(world, leader, orders):
    batch = encode_values([b"x"], timestamp_ms=1)
    set_producer(batch, 0, producer_id=7, producer_epoch=0, base_sequence=0)
    stamp(batch, 0, 0, 0)
    leader.records[orders.topic_partition.topic_id] = [bytes(batch)]
    leader.append(orders, epoch=0)
    await world.until(lambda: orders.log.log_end_offset == 2)
    orders.log.cleanup.advance_log_start(1)
    leader.rows[orders.topic_partition.topic_id] = lambda _: {"diverging_epoch": EpochEndOffset(epoch=0, end_offset=1)}
    await world.until(lambda: orders.log.log_end_offset == 1)
    assert list(orders.log.producers.entries) == [7]


async def test_an_idle_follower_has_no_problem(orders):
    await asyncio.sleep(60)
    assert node_problems().current() == []


@pytest.mark.long
@pytest.mark.parametrize("ending", ["answer", "deletion"])
async def test_a_partition_that_the_leader_keeps_refusing_is_a_problem(world, leader, orders, ending):
    leader.rows[orders.topic_partition.topic_id] = lambda _: {"error_code": ErrorCode.KAFKA_STORAGE_ERROR}
    await asyncio.sleep(20)
    assert node_problems().current() == []
    await asyncio.sleep(30)
    [problem] = node_problems().current()
    assert str(problem.key) == "fetcher (orders-0)"
    assert "KAFKA_STORAGE_ERROR" in problem.causes[0]
    if ending == "answer":
        leader.rows.clear()
    else:
        world.delete(orders.topic_partition)
    await asyncio.sleep(3)
    assert node_problems().current() == []


async def test_a_leader_that_refuses_every_fetch_is_one_problem(leader, orders):
    leader.whole = FetchResponse(error_code=ErrorCode.CLUSTER_AUTHORIZATION_FAILED, partitions=())
    await asyncio.sleep(50)
    assert [str(each.key) for each in node_problems().current()] == ["fetcher (node 2)"]
    leader.whole = None
    await asyncio.sleep(3)
    assert node_problems().current() == []
