"""Gaps at the end of a source's log, and the doubt about tombstones, on a real log in virtual time."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.metadata.links import Mirror
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.tiers import Head
from raftkafka.ports.source import Leader, Received, SourceCluster, SourceConfig, SourceTopic
from raftkafka.record.build import encode_records
from raftkafka.record.header import read_header
from raftkafka.record.rewrite import emptied
from raftkafka.services.links.leader.log_ends import log_ends
from raftkafka.services.links.leader.missed_tombstones import Completeness
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.services.links.leader.quiet_copies import QuietCopies
from tests.unit.services.links.source_batches import in_transaction

HOUR_MS = 3_600_000
NOW_MS = 1_000 * HOUR_MS


def batch(offset, count=1, at_ms=1_000):
    return bytes(encode_records([(b"k", b"v", at_ms, ())] * count, base_offset=offset))


class Source:
    """One partition, its broker and a stream from it. A fetch at an offset in `withheld` returns no records."""

    def __init__(self):
        self.batches, self.start, self.end, self.stable = [], 0, 0, None
        self.withheld, self.is_throttled, self.topic_configs = (), False, {}

    def answer(self, offset, max_bytes=1 << 20):
        found = [each for each in self.batches if read_header(each).last_offset >= offset]
        if offset in self.withheld or self.is_throttled:
            found = []
        records = bytearray(b"".join(found if max_bytes > 1 else found[:1]))
        return Received(ErrorCode.NONE, self.end, self.start, memoryview(records))

    async def metadata(self, topics):
        topic = SourceTopic(name="orders", leaders=(Leader(1, 0),))
        return SourceCluster(cluster_id="source", brokers={1: ("source", 9092)}, topics={"orders": topic})

    async def offsets(self, cluster, places, timestamp, *, read_committed=False):
        if timestamp == LATEST:
            return dict.fromkeys(places, self.stable if read_committed and self.stable is not None else self.end)
        headers = map(read_header, self.batches)
        return dict.fromkeys(places, next((h.base_offset for h in headers if h.max_timestamp >= timestamp), -1))

    async def configs(self, resource_type, names):
        return dict.fromkeys(names, self.topic_configs)

    def stream(self, node_id):
        return self

    def want(self, place, wanted):
        self.asked = place, wanted

    async def fetch(self, **_):
        place, wanted = self.asked
        return {place: self.answer(wanted.offset, wanted.max_bytes)}

    def forget(self, place): ...

    def close(self): ...


class Link:
    def __init__(self, world, partition):
        self.world, self.partition, self.log, self.source = world, partition, partition.log, Source()
        self.skipped_ms, self.copies = -int(asyncio.get_running_loop().time() * 1000), {}
        self.completeness = Completeness(self.log)
        remote = SimpleNamespace(link=SimpleNamespace(name="l"), source=self.source, metadata=self.source.metadata)
        self.watch = QuietCopies(remote, self.copies, self.now_ms)
        partition.set_mirror(Mirror(link="l", created_ms=NOW_MS))

    def now_ms(self):
        return NOW_MS + self.skipped_ms + int(asyncio.get_running_loop().time() * 1000)

    def compacts(self, delete_retention_ms=HOUR_MS):
        self.log.reconfigure(
            replace(self.log.config, cleanup_policy="compact", delete_retention_ms=delete_retention_ms)
        )

    async def begin(self, *, remembers=True):
        if not remembers:
            self.completeness = Completeness(self.log)
        partition = self.partition
        self.copy = self.copies[partition.name] = Copy(
            partition, partition.mirror, self.now_ms, completeness=self.completeness
        )
        last = (await log_ends([partition]))[partition].header
        self.copy.begin(read_header(last) if last else None, source_epoch=0, source_start=self.source.start)

    async def fetch(self, *batches, end=None, max_bytes=1 << 20):
        """The source gets these batches, and answers once."""
        self.source.batches += batches
        self.source.end = end or (read_header(batches[-1]).next_offset if batches else self.source.end)
        self.copy.take(self.source.answer(self.copy.wanted(1).offset, max_bytes))
        await self.world.until(lambda: self.partition.high_watermark == self.log.log_end_offset)

    async def rest(self, seconds=8):
        """The log end and the problem after that time."""
        await asyncio.sleep(seconds)
        return self.log.log_end_offset, self.watch.problem(self.copy)


@pytest.fixture
async def link(world):
    world.start_brokers(1)
    world.run()
    made = Link(world, await world.leading("orders", 1))
    await made.begin()
    yield made
    made.watch.stop()


# The end


@pytest.mark.parametrize("end", [3, 9, 1 << 33])
async def test_a_gap_at_the_end_is_filled_and_the_copy_goes_on_behind_it(link, end):
    await link.fetch(batch(0, 2), end=end)
    assert await link.rest() == (end, None)
    await link.begin()
    await link.fetch()
    assert link.copy.is_verified
    await link.fetch(batch(end))
    assert (link.copy.divergence, link.log.log_end_offset) == (None, end + 1)


async def test_the_batch_before_a_filler_is_still_compared(link):
    await link.fetch(batch(0, 2), end=9)
    await link.rest()
    link.source.batches = [batch(0, 2, at_ms=2_000)]
    await link.begin()
    await link.fetch()
    assert "other records at offset 0" in link.copy.divergence


async def test_a_replica_that_still_has_batches_in_the_filled_gap_is_no_difference(link):
    await link.fetch(batch(0, 2), end=9)
    await link.rest()
    await link.begin()
    await link.fetch(batch(2, 7), batch(9))
    assert (link.copy.divergence, link.log.log_end_offset) == (None, 10)


@pytest.mark.parametrize("start", [0, 4])
async def test_a_log_without_any_batch_is_copied(link, start):
    link.source.start = start
    await link.fetch(end=9)
    assert await link.rest() == (9, None)
    link.copy.follow_start()
    assert link.log.log_start_offset == start


@pytest.mark.parametrize("end", [2, 9])
async def test_a_copy_is_verified_if_compaction_has_removed_its_last_batch_and_all_behind_it(link, end):
    link.compacts()
    await link.fetch(batch(0), batch(1, at_ms=2_000))
    del link.source.batches[1]
    await link.begin()
    await link.fetch(end=end)
    assert (*await link.rest(), link.copy.is_verified) == (end, None, True)


@pytest.mark.parametrize(
    ("at_ms", "withheld", "configs", "why"),
    [
        (2_000, range(9), {}, None),
        (1_000, [2], {}, None),
        (1_000, range(2, 9), {}, None),
        (1_000, range(9), {}, "does not return the records before them"),
        (1_000, range(2, 9), {"remote.storage.enable": SourceConfig("true", True)}, "tiered storage"),
    ],
)
async def test_records_that_the_source_withholds_are_not_skipped(link, at_ms, withheld, configs, why):
    link.compacts()
    await link.fetch(batch(0, 2))
    link.source.withheld, link.source.topic_configs = withheld, configs
    await link.fetch(batch(2, 7, at_ms))
    end, problem = await link.rest(60)
    assert (end, why in problem if why else problem is None) == (2, True)
    link.source.withheld = ()
    await link.fetch()
    assert await link.rest(0) == (9, None)


@pytest.mark.parametrize(("last_ms", "end", "is_filled"), [(2_000, 99, True), (1_000, 3, True), (1_000, 99, False)])
async def test_a_long_gap_without_compaction_needs_timestamps_that_rise(link, last_ms, end, is_filled):
    await link.fetch(batch(0), batch(1, at_ms=last_ms), end=end)
    reached, problem = await link.rest()
    assert (reached, problem is None) == (end if is_filled else 2, is_filled)


@pytest.mark.parametrize("copied", [0, 2])
@pytest.mark.parametrize("is_tiered", [False, True])
async def test_withheld_records_that_no_search_by_time_finds_are_not_skipped(link, copied, is_tiered):
    count = 5 if is_tiered else 99
    link.source.topic_configs = {"remote.storage.enable": SourceConfig("true", True)} if is_tiered else {}
    if copied:
        await link.fetch(batch(0, copied, at_ms=-1))
    link.source.withheld = range(copied + count)
    await link.fetch(batch(copied, count, at_ms=-1))
    end, problem = await link.rest(60)
    assert (end, "does not skip them" in problem) == (copied, True)


async def test_the_search_for_newer_records_counts_those_in_the_store(link):
    await link.fetch(batch(0, at_ms=2_000), batch(1, at_ms=1_000))
    state = link.partition.state
    link.partition.lead(replace(state, head=Head(manifest="m", end=1, max_timestamp=2_000)), min_insync_replicas=1)
    link.log.cleanup.advance_log_start(1)
    link.source.withheld = range(9)
    await link.fetch(batch(2, 7, 3_000))
    assert await link.rest(60) == (2, None)


async def test_a_throttled_answer_proves_nothing(link):
    link.source.is_throttled = True
    await link.fetch(end=9)
    assert await link.rest(60) == (0, None)


@pytest.mark.parametrize(("code", "end"), [(ErrorCode.UNSUPPORTED_VERSION, 9), (ErrorCode.NETWORK_EXCEPTION, 1)])
async def test_a_source_need_not_offer_its_configs_but_has_to_answer(link, code, end):
    link.source.topic_configs = ApiError(code)
    await link.fetch(batch(0), end=9)
    assert await link.rest() == (end, None)


@pytest.mark.parametrize("end", [3, 9])
async def test_a_transaction_that_was_compacted_away_is_aborted_in_the_gap_at_the_end(link, end):
    link.compacts()
    await link.fetch(batch(0, at_ms=500), in_transaction(1, 0))
    del link.source.batches[1]
    await link.fetch(end=end)
    assert (*await link.rest(), link.log.producers.open_producers()) == (end, None, [])


async def test_a_lost_transaction_with_a_tombstone_stops_the_copy_before_the_gap_at_the_end(link):
    link.compacts()
    await link.fetch(in_transaction(0, 0, value=None))
    link.source.batches.clear()
    await link.fetch(end=9)
    assert await link.rest() == (1, None)
    assert "a transaction that deletes keys" in link.copy.divergence


@pytest.mark.parametrize(("stable", "why"), [(0, "a transaction is open"), (9, "its marker is missing")])
async def test_the_place_of_a_marker_is_not_filled_while_the_source_has_its_transaction(link, stable, why):
    link.source.stable = stable
    await link.fetch(in_transaction(0, 0), end=9)
    end, problem = await link.rest()
    assert (end, why in problem) == (1, True)


# Tombstones

AFTER_A_PAUSE = {
    "a gap before the batches": ([batch(5)], True),
    "a gap between them": ([batch(1), batch(5)], True),
    "a gap in one": ([bytes(emptied(read_header(batch(1, 2))))], True),
    "no gap": ([batch(1, 2), batch(3)], False),
}


@pytest.mark.long
@pytest.mark.parametrize("remembers", [False, True])
@pytest.mark.parametrize("pause_ms", [HOUR_MS - 60_000, HOUR_MS + 1])
@pytest.mark.parametrize("name", AFTER_A_PAUSE)
async def test_a_copy_waits_before_a_gap_that_may_hide_a_tombstone(link, name, pause_ms, remembers):
    batches, has_gap = AFTER_A_PAUSE[name]
    link.compacts()
    await link.fetch(batch(0))
    link.skipped_ms += pause_ms + 1_000
    await link.begin(remembers=remembers)
    await link.fetch(*batches)
    waits = has_gap and pause_ms > HOUR_MS
    assert (link.completeness.is_doubted, link.copy.is_ready, link.log.log_end_offset == 1) == (waits, not waits, waits)
    link.partition.set_mirror(replace(link.partition.mirror, misses_tombstones=True))
    await link.begin()
    await link.fetch()
    assert link.log.log_end_offset == link.source.end


async def test_a_gap_at_the_end_may_hide_a_tombstone_too(link):
    link.compacts()
    await link.fetch(batch(0))
    link.skipped_ms += 2 * HOUR_MS
    await link.fetch(end=9)
    assert (await link.rest(), link.completeness.is_doubted) == ((1, None), True)


async def test_a_retention_that_was_shortened_during_the_pause_counts(link):
    link.compacts()
    await link.fetch(batch(0))
    link.skipped_ms += 60_000
    await link.begin()
    await link.fetch(batch(5))
    await link.rest(2)
    assert not link.completeness.is_doubted
    link.compacts(1_000)
    await link.rest(2)
    assert link.completeness.is_doubted


@pytest.mark.parametrize(("retention_ms", "idle_s"), [(0, 20), (20_000, 60)])
async def test_an_idle_copy_stays_complete(link, retention_ms, idle_s):
    link.compacts(retention_ms)
    await link.fetch(batch(0))
    await link.rest(idle_s)
    if retention_ms:
        await link.begin()
    await link.fetch(batch(5), end=9)
    assert (await link.rest(), link.completeness.is_doubted) == ((9, None), False)


@pytest.mark.parametrize(
    ("retention_ms", "step_ms", "has_throttle", "is_doubted"),
    [
        (0, 5_000, False, False),
        (HOUR_MS, HOUR_MS // 4, False, True),
        (0, 5_000, True, True),
        (HOUR_MS, 5_000, True, False),
    ],
)
async def test_a_first_copy_is_doubted_only_if_it_is_slow(link, retention_ms, step_ms, has_throttle, is_doubted):
    link.compacts(retention_ms)
    link.completeness.has_throttle = has_throttle
    link.skipped_ms += 2 * HOUR_MS
    link.source.batches = [batch(each) for each in range(2, 20, 2)]
    for _ in link.source.batches:
        await link.fetch(end=19, max_bytes=1)
        link.skipped_ms += step_ms
    assert link.completeness.is_doubted == is_doubted


@pytest.mark.parametrize(("lag", "is_doubted"), [(2, False), (8, True)])
async def test_a_copy_that_never_catches_up_is_judged_by_its_delay(link, lag, is_doubted):
    """The source writes every ten minutes."""
    link.compacts()
    link.source.batches = [batch(2 * each) for each in range(lag)]
    for each in range(lag, 30):
        await link.fetch(batch(2 * each), max_bytes=1)
        link.skipped_ms += HOUR_MS // 6
    assert link.completeness.is_doubted == is_doubted


async def test_records_that_the_source_has_deleted_raise_no_doubt(link):
    link.compacts()
    await link.fetch(batch(0))
    link.skipped_ms += 2 * HOUR_MS
    link.source.batches, link.source.start = [], 3
    await link.begin()
    await link.fetch(batch(5), batch(9))
    assert (link.completeness.is_doubted, link.log.log_end_offset) == (False, 10)


@pytest.mark.parametrize(("written_ms", "is_doubted"), [(NOW_MS - HOUR_MS // 2, False), (NOW_MS - 2 * HOUR_MS, True)])
async def test_a_log_that_was_taken_over_is_as_old_as_its_last_record(link, written_ms, is_doubted):
    link.compacts()
    await link.fetch(batch(0, at_ms=written_ms))
    link.partition.set_mirror(Mirror(link="back", taken_over_ms=NOW_MS))
    await link.begin(remembers=False)
    await link.fetch(batch(5))
    assert link.completeness.is_doubted == is_doubted
