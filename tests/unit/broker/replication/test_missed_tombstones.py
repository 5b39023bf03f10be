"""A follower that may have missed a tombstone or a marker copies the log again, and no other follower does (I3)."""

import asyncio
import logging

import pytest

from raftkafka.broker.logs.cleaner import LogCleaner, LoopWorkers
from raftkafka.model.api.fetch import START_AGAIN, FetchResponse
from raftkafka.record.build import encode_records
from raftkafka.storage.read import runs
from tests.unit.broker.replication.following import following
from tests.unit.broker.replication.lone_replica import stored_batch

DAY_MS = 86_400_000
AFTER_TOMBSTONE = 3


class Leader:
    """Node 1 leads alone. Its log has the keys x and a, the tombstone of a, and then one key for each cleaning."""

    def __init__(self, world, partition):
        self.world, self.partition, self.now_ms = world, partition, 1_000
        world.clock.now_ms = lambda: self.now_ms

    async def write(self, key, value=b"v"):
        self.world.send(self.partition, acks=1, records=memoryview(encode_records([(key, value, self.now_ms, ())])))
        await self.world.until(lambda: self.partition.high_watermark == self.partition.log.log_end_offset)

    async def clean_after_a_day(self):
        self.now_ms += DAY_MS
        await self.write(b"%d" % self.now_ms)
        self.partition.log.cleanup.close_active(at_least=1)
        await self.world.logs.sync_files(self.partition)
        await LogCleaner(logs=self.world.logs, settings=lambda: self.world.live.log, clock=self.world.clock).clean_all()

    async def answer(self, offset, follower=2, **fields):
        asked = self.world.ask(self.partition, offset, follower=follower, **{"last_fetched_epoch": 0} | fields)
        return (asked if isinstance(asked, FetchResponse) else await asked).partitions[0]

    async def sends_back(self, offset, **fields):
        entry = await self.answer(offset, **fields)
        assert bool(len(entry.records)) != (entry.diverging_epoch == START_AGAIN)
        return not len(entry.records)


@pytest.fixture
async def leader(world, monkeypatch):
    """The tombstone expires in the next cleaning."""
    monkeypatch.setattr(LoopWorkers, "compiled", False)  # virtual time cannot wait for a thread
    world.start_brokers(1, 2, 3)
    world.run()
    partition = await world.leading("compacted", 1, 2, 3, cleanup_policy="compact", min_cleanable_dirty_ratio="0")
    world.set_isr(partition.topic_partition, 1)
    await world.until(lambda: partition.leader.isr == (1,))
    made = Leader(world, partition)
    for key, value in (b"x", b"v"), (b"a", b"v"), (b"a", None):
        await made.write(key, value)
    await made.clean_after_a_day()
    return made


async def test_compaction_alone_sends_no_follower_back(leader):
    assert not await leader.sends_back(2)


async def test_a_follower_that_lacks_an_expired_tombstone_starts_again_and_its_progress_does_not_count(leader):
    await leader.clean_after_a_day()
    assert await leader.sends_back(AFTER_TOMBSTONE - 1)
    assert leader.partition.leader.follower(2).fetch_offset == -1
    assert not await leader.sends_back(AFTER_TOMBSTONE, follower=3)


async def test_a_copy_that_began_with_an_empty_log_goes_on_until_its_node_restarts(leader):
    await leader.clean_after_a_day()
    assert not await leader.sends_back(0)
    assert not await leader.sends_back(1)
    assert await leader.sends_back(1, follower=3)
    leader.world.restart(2)
    assert await leader.sends_back(1)


async def test_a_log_without_records_may_begin_anywhere(leader):
    await leader.clean_after_a_day()
    assert not await leader.sends_back(1, last_fetched_epoch=-1)
    leader.partition.raise_log_start(1)
    assert not await leader.sends_back(1, follower=3)


async def test_a_copy_starts_again_if_another_node_has_led_meanwhile(leader):
    await leader.clean_after_a_day()
    assert not await leader.sends_back(0)
    world, key = leader.world, leader.partition.topic_partition
    world.set_isr(key, 1, 3)
    for node in 3, 1:
        world.set_leader(key, node)
        await world.until(lambda node=node: leader.partition.leader_id == node)
    assert await leader.sends_back(1)


async def test_a_follower_that_is_catching_up_keeps_the_tombstone_and_one_that_has_stopped_does_not(leader):
    assert not await leader.sends_back(2)
    await leader.clean_after_a_day()
    assert leader.partition.log.expiry.until == 0
    await leader.clean_after_a_day()
    assert await leader.sends_back(2)


async def test_a_follower_that_has_caught_up_keeps_nothing(leader):
    await leader.answer(2)
    await leader.answer(leader.partition.high_watermark)
    await leader.clean_after_a_day()
    assert leader.partition.log.expiry.until == AFTER_TOMBSTONE


@pytest.mark.parametrize("members", ["isr", "elr"])
async def test_a_replica_that_may_be_elected_is_never_sent_back(leader, members):
    await leader.clean_after_a_day()
    setattr(leader.partition.leader, members, (*getattr(leader.partition.leader, members), 2))
    assert not await leader.sends_back(2)


async def test_an_expiry_during_a_slow_read_is_noticed(leader, monkeypatch):
    world, may_read = leader.world, asyncio.Event()

    async def read_runs(stretches, **options):
        reads = [runs.verified(file.read(position, size), rules) for file, position, size, rules in stretches]
        await may_read.wait()
        return reads

    monkeypatch.setattr(world.disk, "read_cached_run", lambda stretch, **options: None)
    monkeypatch.setattr(world.disk, "read_runs", read_runs)
    answer = asyncio.ensure_future(leader.answer(2))
    for _ in range(2):
        await leader.clean_after_a_day()
    may_read.set()
    assert not len((await answer).records)


@pytest.mark.parametrize("leader_start", [0, 1])
async def test_the_follower_drops_all_that_the_leader_can_send_again_without_reporting_a_loss(caplog, leader_start):
    follower = await following(watermark=3, in_transaction=not leader_start)
    with caplog.at_level(logging.INFO):
        follower.take(diverging_epoch=START_AGAIN, log_start_offset=leader_start)
    assert follower.offsets == (0, leader_start, leader_start)
    assert not follower.log.producers.open_producers()
    assert [each.levelno for each in caplog.records if "copy the log again" in each.message] == [logging.INFO]
    assert "lost" not in caplog.text


async def test_a_transaction_that_is_open_at_the_leaders_start_does_not_wait_for_its_expired_marker():
    follower = await following(watermark=3, in_transaction=True)
    follower.take(diverging_epoch=START_AGAIN, log_start_offset=1)
    assert follower.log.producers.open_producers()
    follower.take(records=stored_batch(5), log_start_offset=1, high_watermark=6)  # in the epoch of its own last batch
    assert (follower.offsets, follower.replica.last_stable_offset) == ((1, 6, 6), 6)


@pytest.mark.parametrize(("offset", "watermark", "until"), [(3, 9, 0), (5, 9, 9), (5, 0, 0)])
async def test_a_follower_that_copies_a_gap_knows_that_something_may_have_expired_there(offset, watermark, until):
    follower = await following(watermark=0)
    follower.take(records=stored_batch(offset), high_watermark=watermark)
    assert (follower.log.log_end_offset, follower.log.expiry.until) == (offset + 1, until)
