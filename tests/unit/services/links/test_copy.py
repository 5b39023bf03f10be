"""What a copy appends, skips and refuses, on a real log."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata.links import Mirror
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import Received
from raftkafka.record.build import encode_records
from raftkafka.record.header import CONTROL, TRANSACTIONAL, iter_headers, read_header
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.record.rewrite import emptied, placeholder
from raftkafka.services.links.leader.log_ends import log_ends
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.services.links.leader.transactions_in_gaps import first_offsets
from tests.unit.services.links.source_batches import in_transaction


def batch(offset, *values):
    return bytes(encode_records([(b"k", each, 1_000, ()) for each in values], base_offset=offset))


class Copying:
    now_ms = 1_000

    def __init__(self, world, partition):
        self.world, self.partition, self.log = world, partition, partition.log
        partition.set_mirror(Mirror(link="l", misses_tombstones=True))  # so no gap waits for the controller

    async def begin(self, source_start=0):
        self.copy = Copy(self.partition, self.partition.mirror, lambda: self.now_ms)
        last = (await log_ends([self.partition]))[self.partition].header
        self.copy.begin(read_header(last) if last else None, source_epoch=0, source_start=source_start)

    async def take(self, *batches, start=0, end=1 << 50):
        self.copy.take(Received(ErrorCode.NONE, end, start, memoryview(bytearray(b"".join(batches)))))
        if self.copy.needs_tombstones:
            await self.copy.find_tombstones()
        await self.world.until(lambda: self.partition.high_watermark == self.log.log_end_offset)

    @property
    def asks_for(self):
        return self.copy.wanted(1).offset


@pytest.fixture
async def copying(world):
    world.start_brokers(1)
    world.run()
    made = Copying(world, await world.leading("orders", 1))
    await made.begin()
    return made


async def test_batches_keep_their_offsets_and_a_cut_one_is_left_out(copying):
    await copying.take(batch(0, b"a", b"b"), batch(7, b"c"), batch(8, b"d")[:-1])
    stored = await copying.log.reads.read_cold(0, max_bytes=1 << 20, end=8)
    assert bytes(stored.records)[16:].endswith(batch(7, b"c")[16:])
    assert [(each.base_offset, each.partition_leader_epoch) for _, each in iter_headers(stored.records)] == [
        (0, 0),
        (7, 0),
    ]
    assert copying.asks_for == 8


async def test_a_new_copy_goes_on_only_after_the_source_has_repeated_the_last_batch(copying):
    await copying.take(batch(0, b"a", b"b"))
    await copying.begin()
    await copying.take(start=1)
    assert (copying.asks_for, copying.copy.follow_start()) == (1, False)
    await copying.take(batch(0, b"a", b"b"), batch(2, b"c"), start=1)
    assert (copying.asks_for, copying.copy.follow_start(), copying.log.log_start_offset) == (3, True, 1)


@pytest.mark.parametrize("theirs", [batch(0, b"a", b"x"), batch(1, b"b"), batch(0, b"a", b"b", b"c")])
async def test_other_records_at_a_copied_offset_change_nothing(copying, theirs):
    await copying.take(batch(0, b"a", b"b"))
    await copying.begin()
    await copying.take(theirs, batch(3, b"d"), start=1)
    assert "other records" in copying.copy.divergence
    assert (copying.log.log_end_offset, copying.copy.follow_start()) == (2, False)


async def test_a_last_batch_that_the_source_has_compacted_is_no_difference(copying):
    copying.log.reconfigure(replace(copying.log.config, cleanup_policy="compact"))
    await copying.take(first := batch(0, b"a", b"b"))
    await copying.begin()
    await copying.take(bytes(emptied(read_header(first))), batch(2, b"c"))
    await copying.begin()
    await copying.take(batch(5, b"d"))
    assert (copying.copy.divergence, copying.asks_for) == (None, 6)


DAY_MS = 86_400_000


async def away(copying, away_ms, *producers):
    """A compacted copy that ends within a transaction of each producer."""
    copying.log.reconfigure(replace(copying.log.config, cleanup_policy="compact"))
    await copying.take(*[in_transaction(offset, 0, each) for offset, each in enumerate(producers)])
    copying.now_ms += away_ms


async def follow(copying, source, at_once=100):
    """Fetch from a source that has these batches. Return the offsets that were asked for."""
    asked, by_offset = [], {read_header(each).base_offset: each for each in source}
    while copying.copy.divergence is None and (offset := copying.asks_for) <= max(by_offset):
        asked.append(offset)
        await copying.take(*[each for at, each in by_offset.items() if at >= offset][:at_once])
    return asked


@pytest.mark.parametrize("at_once", [1, 100])
@pytest.mark.parametrize("restarts", [False, True])
async def test_a_transaction_that_the_source_has_compacted_away_is_aborted_in_the_next_gap(copying, at_once, restarts):
    await away(copying, DAY_MS + 1, 7, 8)
    source = [in_transaction(1, 0, 8), batch(2, b"before the gap"), batch(4, b"after it"), in_transaction(5, 1, 7)]
    if restarts:
        await copying.take(source[1])
        await copying.begin()
    await follow(copying, source, at_once)
    assert (copying.copy.divergence, copying.log.log_end_offset) == (None, 6)
    assert first_offsets(copying.log) == {8: 1, 7: 5}


@pytest.mark.parametrize(("away_ms", "asked"), [(DAY_MS, [1]), (DAY_MS + 1, [1, 0, 1])])
async def test_a_transaction_that_the_source_still_has_goes_on_after_a_gap(copying, away_ms, asked):
    await away(copying, away_ms, 7)
    assert await follow(copying, [in_transaction(0, 0), in_transaction(5, 1), in_transaction(9, 2)]) == asked
    assert (first_offsets(copying.log), copying.log.log_end_offset) == ({7: 0}, 10)


async def test_a_marker_that_the_source_has_emptied_aborts_its_transaction(copying):
    await away(copying, DAY_MS + 1, 7)
    header = read_header(in_transaction(2, -1))._replace(attributes=TRANSACTIONAL | CONTROL, producer_epoch=1)
    source = [batch(1, b"a"), bytes(emptied(header))]
    await follow(copying, source)
    assert (first_offsets(copying.log), copying.log.log_end_offset) == ({}, 3)
    await copying.begin()
    await follow(copying, [*source, batch(3, b"b")])
    assert (copying.copy.divergence, copying.log.log_end_offset) == (None, 4)


async def test_a_marker_that_the_source_has_replaced_with_a_placeholder_aborts_its_transaction(copying):
    await away(copying, DAY_MS + 1, 7)
    source = [batch(1, b"a"), bytes(placeholder(read_header(in_transaction(2, -1)))), in_transaction(3, 1)]
    await follow(copying, source)
    assert (first_offsets(copying.log), copying.log.log_end_offset) == ({7: 3}, 4)


async def test_a_last_batch_that_the_source_has_replaced_with_a_placeholder_is_no_difference(copying):
    await away(copying, 0, 7)
    await copying.begin()
    await copying.take(bytes(placeholder(read_header(in_transaction(0, 0)))), batch(1, b"c"))
    assert (copying.copy.divergence, copying.asks_for) == (None, 2)


@pytest.mark.parametrize("removal", ["deleted", "emptied"])
async def test_its_own_marker_is_not_compared_with_that_of_a_replica_that_has_removed_less(copying, removal):
    await away(copying, DAY_MS + 1, 7)
    marker = encode_marker(Marker(False, 0), producer_id=7, producer_epoch=0, timestamp_ms=1_000)
    marker[:8] = (1).to_bytes(8)
    if removal == "deleted":
        await copying.take(start=2, end=2)
        copying.copy.follow_start()
    else:
        await follow(copying, [bytes(emptied(read_header(marker)))])
    assert (first_offsets(copying.log), copying.log.log_end_offset) == ({}, 2)
    await copying.begin()
    await follow(copying, [in_transaction(0, 0), bytes(marker), batch(2, b"a")])
    assert (copying.copy.divergence, copying.log.log_end_offset) == (None, 3)


@pytest.mark.parametrize("is_emptied", [False, True])
@pytest.mark.parametrize("deleter", [7, 8])
async def test_a_lost_transaction_with_a_tombstone_stops_the_copy(copying, is_emptied, deleter):
    """The transaction of producer 8 is still at the source."""
    await away(copying, 0, 7, 8)
    await copying.take(tombstone := in_transaction(2, 1, deleter, None))
    copying.now_ms += DAY_MS + 1
    header = read_header(in_transaction(3, -1))._replace(attributes=TRANSACTIONAL | CONTROL)
    source = [in_transaction(1, 0, 8), *[tombstone] * (deleter == 8), *[bytes(emptied(header))] * is_emptied]
    await follow(copying, [*source, batch(4, b"a")])
    if deleter == 7:
        assert "a transaction that deletes keys" in copying.copy.divergence
    assert first_offsets(copying.log) == ({7: 0, 8: 1} if deleter == 7 else {8: 1})


async def test_a_gap_with_too_few_offsets_for_the_lost_transactions_stops_the_copy_each_time(copying):
    await away(copying, DAY_MS + 1, 7, 8)
    for _ in range(2):
        await follow(copying, [batch(2, b"before the gap"), in_transaction(4, 1, 7)])
        assert "2 transactions may have ended" in copying.copy.divergence
        assert copying.log.log_end_offset == 3
        await copying.begin()


@pytest.mark.parametrize("goes_on", [7, 8])
async def test_a_short_gap_ends_the_transaction_that_does_not_go_on_after_it(copying, goes_on):
    await copying.take(in_transaction(0, 0, 7), in_transaction(1, 0, 8))
    await copying.take(start=3, end=3)
    copying.copy.follow_start()
    source = {3: batch(3, b"a"), 4: batch(4, b"b"), 5: in_transaction(5, 1, goes_on)}
    asked = []
    while (offset := copying.asks_for) in source:
        asked.append(offset)
        await copying.take(source[offset], start=3, end=6)
    assert asked == [3, 3, 4, 5, 3, 4, 5]
    assert (copying.log.producers.open_producers(), copying.log.log_end_offset) == ([goes_on], 6)


async def test_a_damaged_batch_is_not_stored(copying):
    with pytest.raises(ApiError, match="CORRUPT_MESSAGE"):
        await copying.take(batch(0, b"a")[:-1] + b"\xff")
    assert copying.log.log_end_offset == 0


async def test_the_log_may_start_within_a_batch_at_a_very_high_offset(copying):
    start = 20_000_000_000
    await copying.begin(start)
    while copying.asks_for == start:
        await copying.take(batch(start - 1, b"deleted", b"first"), start=start)
        copying.copy.follow_start()
    assert (copying.log.log_start_offset, copying.log.log_end_offset) == (start, start + 1)


async def test_a_copy_of_an_earlier_mark_appends_nothing(copying):
    copying.partition.set_mirror(Mirror(link="l", epoch=1))
    with pytest.raises(ApiError):
        await copying.take(batch(0, b"a"))
    assert copying.log.log_end_offset == 0


@pytest.mark.parametrize("start", [1, 5])
async def test_the_log_start_follows_while_the_disk_is_full(copying, monkeypatch, start):
    def refuse(*_, **__):
        raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR)

    await copying.take(batch(0, b"a"), batch(1, b"b"))
    monkeypatch.setattr(type(copying.partition), "append_copied", refuse)
    with pytest.raises(ApiError):
        await copying.take(batch(5, b"c"), start=start)
    copying.copy.failed("the disk is full", 0)
    assert (copying.copy.follow_start(), copying.log.log_start_offset) == (True, min(start, 2))
    assert not copying.copy.is_behind_start


async def test_a_problem_lasts_until_the_copy_advances_or_lacks_nothing(copying):
    for batches, end, problem in [((), 1, "away"), ((), 0, None), ((batch(0, b"a"),), 9, None)]:
        copying.copy.problem = "away"
        await copying.take(*batches, end=end)
        assert copying.copy.problem == problem
