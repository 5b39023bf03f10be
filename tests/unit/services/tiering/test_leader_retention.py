"""The leader deletes uploaded records only by a time that it can trust, and only as far as it knows their age."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.object_store import BadObjectError, StoreError, Versioned
from raftkafka.services.tiering.leader_retention import LeaderRetention
from raftkafka.services.tiering.overdue_hold import hold_ms_of
from raftkafka.services.tiering.remote_retention import retained_despite_loss, retained_from
from raftkafka.settings.values import ObjectStoreSettings
from raftkafka.testing.clock import MovableClock
from tests.unit.services.tiering.uploaded import NOW_MS, uploaded

HOUR_MS = 3_600_000
BATCH_BYTES = 79


class Leader:
    """A node with one partition, and the clocks of the node and the store, in hours."""

    def __init__(self, tier):
        self.tier, self.node_h, self.store_h, self.commits = tier, 0, None, []
        tier.check_leader, tier.store.get_versioned = self.check_leader, self.read_owner

    def check_leader(self, epoch):
        if epoch != self.tier.leader_epoch:
            raise ApiError(ErrorCode.FENCED_LEADER_EPOCH)
        return self.tier

    async def read_owner(self, _):
        return None if self.store_h is None else Versioned(b"", 1, self.store_h * HOUR_MS)

    async def raise_start(self, tier, start):
        self.commits.append(start)

    def now_ms(self):
        return self.node_h * HOUR_MS

    def start(self, *, node_h, store_h, hold_ms=0, group_holds=None):
        self.tier.restart()
        self.node_h, self.store_h, self.tier.remote, self.commits = node_h, store_h, self, []
        return LeaderRetention(self.tier.objects, self, group_holds, hold_ms=hold_ms)

    def configure(self, **config):
        self.tier.log.reconfigure(replace(self.tier.log.config, **config))

    def lose(self, suffix):
        self.tier.store.objects = {key: each for key, each in self.tier.store.objects.items() if suffix not in key}
        self.tier.restart()

    async def start_despite_loss(self, now_ms=0):
        return await retained_despite_loss(self.tier, self.tier.objects, now_ms)


@pytest.fixture
async def leading(monkeypatch):
    """Makes a partition with a segment for each of the hours. The first `sent` are uploaded, two of them in a page."""
    monkeypatch.setattr("raftkafka.services.tiering.segment_upload.PAGE_SEGMENTS", 2)

    async def make(sent=3, hours=(10, 20, 30)):
        tier = await stack.enter_async_context(uploaded(retention_ms=HOUR_MS))
        for count, hour in enumerate(hours):
            tier.append(hour * HOUR_MS)
            tier.roll()
            if count < sent:
                await tier.upload()
        return Leader(tier)

    async with AsyncExitStack() as stack:
        yield make


async def test_uploaded_records_expire_by_the_stores_time_if_the_node_is_ahead(leading):
    """That is an error only if it keeps records."""
    leader = await leading()
    for store_h in (25, 22):
        await leader.start(node_h=25, store_h=store_h).apply(leader.tier)
        assert leader.commits == [2]
    for store_h, commits, cause in [(15, [1], "10 h ahead"), (5, [], "20 h ahead"), (None, [], "owner is missing")]:
        with pytest.raises(StoreError, match=cause):
            await leader.start(node_h=25, store_h=store_h).apply(leader.tier)
        assert leader.commits == commits


def test_only_a_directory_holds_overdue_records_and_for_at_most_six_hours():
    for url, delay_h, hold_h in [("file:///s", 24, 6), ("file:///s", 1, 1), ("s3://b", 24, 0)]:
        settings = ObjectStoreSettings(url=url, delete_delay_ms=delay_h * HOUR_MS)
        assert hold_ms_of(settings, SimpleNamespace(now_ms=lambda: 0)) == hold_h * HOUR_MS
        assert hold_ms_of(settings, MovableClock()) == 0


async def test_records_that_are_overdue_at_a_start_wait_although_the_directory_confirms_the_clock(leading):
    leader = await leading()
    for _ in range(2):  # The second start waits as long as the first.
        retention = leader.start(node_h=36, store_h=36, hold_ms=600_000)
        for _ in range(2):
            with pytest.raises(StoreError, match="has not seen that time pass"):
                await retention.apply(leader.tier)
            await asyncio.sleep(299)
        assert leader.commits == []
    await asyncio.sleep(3)
    await retention.apply(leader.tier)
    assert leader.commits == [3]


async def test_a_stop_of_under_a_day_and_a_shorter_retention_of_a_running_leader_are_not_held(leading):
    leader = await leading()
    await leader.start(node_h=34, store_h=34, hold_ms=HOUR_MS).apply(leader.tier)
    assert leader.commits == [3]
    leader.configure(retention_ms=-1)
    retention = leader.start(node_h=99, store_h=99, hold_ms=HOUR_MS)
    await retention.apply(leader.tier)
    leader.configure(retention_ms=HOUR_MS)
    await retention.apply(leader.tier)
    assert leader.commits == [3]


async def test_retention_by_size_goes_on_while_overdue_records_wait(leading):
    leader = await leading()
    leader.configure(retention_bytes=2 * BATCH_BYTES)
    with pytest.raises(StoreError, match="has not seen that time pass"):
        await leader.start(node_h=99, store_h=99, hold_ms=HOUR_MS).apply(leader.tier)
    assert leader.commits == [1]


async def test_records_that_were_never_uploaded_expire_without_the_store(leading):
    leader = await leading(sent=0)
    await leader.start(node_h=25, store_h=None).apply(leader.tier)
    assert leader.commits == [2]


async def test_the_store_is_not_asked_for_its_time_while_nothing_expires(leading):
    leader = await leading(sent=1)
    leader.tier.store.get_versioned = None
    await leader.start(node_h=11, store_h=None).apply(leader.tier)
    assert leader.commits == []


async def test_the_records_of_a_lost_manifest_also_expire_only_by_a_confirmed_time(leading):
    leader = await leading()
    leader.lose(".manifest")
    for store_h, commits in [(40, [3]), (25, [])]:
        with pytest.raises(BadObjectError):
            await leader.start(node_h=40, store_h=store_h).apply(leader.tier)
        assert leader.commits == commits


async def test_a_leader_that_was_deposed_during_its_downloads_deletes_nothing(leading):
    leader = await leading(sent=1)
    leader.tier.store.fails = lambda *_: setattr(leader.tier, "leader_epoch", 1)
    with pytest.raises(ApiError):
        await leader.start(node_h=25, store_h=25).apply(leader.tier)
    assert leader.commits == []


async def test_a_partition_that_is_no_longer_tiered_commits_no_start(leading):
    leader = await leading(sent=0)
    retention = leader.start(node_h=25, store_h=25)
    leader.tier.remote = None
    assert not await retention.apply(leader.tier)
    assert leader.commits == []


async def test_a_jump_of_the_clock_deletes_nothing_and_is_a_problem_while_it_would(leading):
    leader = await leading(sent=1)
    retention = leader.start(node_h=1, store_h=25)
    for node_h, is_problem in [(11, False), (25, True), (1, False)]:
        leader.node_h = node_h
        await retention.apply(leader.tier)
        retention.check_clock()
        assert (bool(node_problems().current(TaskKind.TIER_RETENTION)), leader.commits) == (is_problem, []), node_h


async def test_a_head_that_misstates_what_is_left_is_written_again(leading):
    leader = await leading()
    tier, head = leader.tier, leader.tier.head
    for fields, is_stale in [({}, False), ({"start": 1}, True), ({"start_epoch": -1}, True)]:
        tier.head = replace(head, **fields)
        assert await leader.start(node_h=1, store_h=1).apply(tier) == is_stale, fields
    tier.head = head
    assert await retained_from(tier, tier.objects, 15 * HOUR_MS) == (1, True)
    assert await retained_from(tier, tier.objects, 40 * HOUR_MS) == (3, False)


async def test_local_segments_are_not_judged_after_the_partition_has_changed_during_the_downloads(leading):
    leader = await leading(sent=1)
    tier = leader.tier
    for change, start in [({}, 3), ({"head": replace(tier.head, generation=9)}, 1), ({"leader": None}, 1)]:
        tier.restart()
        tier.store.fails = lambda *_, change=change: vars(tier).update(change)
        assert await retained_from(tier, tier.objects, 40 * HOUR_MS) == (start, False), change


async def test_a_head_whose_records_are_all_deleted_needs_no_manifest(leading):
    leader = await leading(sent=1)
    leader.tier.raise_start(1)
    leader.lose(".manifest")
    leader.tier.store.fails = lambda *_: True
    assert (await retained_from(leader.tier, leader.tier.objects, 25 * HOUR_MS)).start == 2
    assert await leader.start_despite_loss(25 * HOUR_MS) == 1


async def test_a_limit_of_zero_applies_to_uploaded_records(leading):
    leader = await leading(hours=(0,))
    leader.configure(retention_ms=0)
    assert [await leader.start_despite_loss(each) for each in (0, 1)] == [0, 1]
    leader.configure(retention_ms=-1, retention_bytes=0)
    assert await leader.start_despite_loss() == 1


@pytest.mark.parametrize(
    ("lost", "starts"),
    [("nothing", [0, 1, 2, 3, 3]), (".page", [0, 0, 2, 3, 3]), (".manifest", [0, 0, 0, 3, 3])],
)
async def test_the_segments_of_a_lost_listing_expire_together(leading, lost, starts):
    """The fourth segment is only local. It counts for the size, but stays."""
    leader = await leading(hours=(10, 20, 30, 40))
    leader.lose(lost)
    assert [await leader.start_despite_loss(each * HOUR_MS) for each in (11, 21, 31, 41, 51)] == starts
    for batches, start in zip((4, 3, 2, 1, 0), starts, strict=True):
        leader.configure(retention_ms=-1, retention_bytes=batches * BATCH_BYTES)
        assert await leader.start_despite_loss() == start, batches


async def test_deleted_segments_of_a_page_do_not_hold_up_later_ones(leading):
    leader = await leading(hours=(50, 20, 30))
    leader.tier.raise_start(1)
    assert await leader.start_despite_loss(25 * HOUR_MS) == 2


async def test_a_lost_manifest_expires_by_age_only_if_a_local_append_bounds_that(leading):
    """Its records may lack timestamps. The last uploaded segment or the next one was appended no earlier."""
    leader = await leading(sent=1, hours=(0,))
    tier = leader.tier
    leader.lose(".manifest")
    assert [await leader.start_despite_loss(NOW_MS + HOUR_MS + each) for each in (0, 1)] == [0, 1]
    with tier.log.cleanup.found_in_store(1):
        tier.log.cleanup.advance_log_start(1)
    tier.log.cleanup.delete_old_segments(now_ms=0, high_watermark=1)
    assert await leader.start_despite_loss(40 * HOUR_MS) == 0
    tier.append(0)
    assert await leader.start_despite_loss(40 * HOUR_MS) == 1
    tier.log.truncation.truncate_fully_and_start_at(5)
    assert await leader.start_despite_loss(40 * HOUR_MS) == 0


class Group:
    """The holds of a node whose only share group has this start offset."""

    def __init__(self, start):
        self.start, self.lifts = start, 0

    @asynccontextmanager
    async def lifted(self, partitions):
        self.lifts += 1
        with patch.object(partitions[0].log.cleanup, "finished_below", lambda _: self.start):
            yield


@pytest.mark.parametrize("sent", [0, 1, 3])
@pytest.mark.parametrize("start", [0, 1, 2, 3])
async def test_both_tiers_keep_the_records_that_a_named_group_has_not_finished(leading, sent, start):
    leader, group = await leading(sent), Group(start)
    leader.configure(retention_share_groups="g")
    assert await leader.start(node_h=5, store_h=5, group_holds=group).apply(leader.tier) is False
    assert (leader.commits, group.lifts) == ([], 0)
    await leader.start(node_h=40, store_h=40, group_holds=group).apply(leader.tier)
    assert leader.commits == ([start] if start else [])


@pytest.mark.parametrize(("start", "commits"), [(2, []), (3, [3])])
async def test_the_records_of_a_lost_manifest_go_only_if_a_named_group_has_finished_all(leading, start, commits):
    leader = await leading(hours=(10, 20, 30, 35))
    leader.configure(retention_share_groups="g")
    leader.lose(leader.tier.head.manifest)
    with pytest.raises(BadObjectError):
        await leader.start(node_h=40, store_h=40, group_holds=Group(start)).apply(leader.tier)
    assert leader.commits == commits


async def test_a_reset_during_the_downloads_keeps_the_records(leading):
    leader, group = await leading(), Group(3)
    leader.configure(retention_share_groups="g")

    async def reset_and_read(key):
        group.start = 0
        return await leader.read_owner(key)

    leader.tier.store.get_versioned = reset_and_read
    await leader.start(node_h=40, store_h=40, group_holds=group).apply(leader.tier)
    assert leader.commits == []
