"""A replica gives up records only after it has found them in its store, and the leader uploads lost ones again (O4)."""

import asyncio
from contextlib import asynccontextmanager
from functools import partial
from random import Random
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.partitions.follower_starts import FollowerStarts
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.object_store import StoreError
from raftkafka.services.tiering import segment_upload
from raftkafka.services.tiering.local_removal import LocalRemoval
from raftkafka.services.tiering.remote_retention import retained_despite_loss
from raftkafka.services.tiering.upload_scheduler import LeaderWork
from tests.unit.services.tiering.uploaded import NOW_MS, uploaded


class Node:
    """The removals and the leader's work for one log, with four uploaded segments of two records."""

    def __init__(self, tier):
        self.tier, self.is_refusing = tier, False
        tier.restart()
        tier.offline, tier.last_stable_offset = None, 1 << 30
        tier.node_id, tier.follower_starts = 1, FollowerStarts()
        tier.leader = SimpleNamespace(replicas=(1,))
        tier.raise_log_start = tier.log.cleanup.advance_log_start
        tier.remote.raise_start = AsyncMock(side_effect=lambda _, start: tier.raise_start(start))
        clock = SimpleNamespace(now_ms=lambda: NOW_MS)
        self.work = LeaderWork(
            objects=tier.objects, head_commits=self, owner=AsyncMock(), clock=clock, random=Random(1), group_holds=None
        )
        self.owner = AsyncMock()
        self.removal = LocalRemoval(tier.objects, owner=self.owner, save_starts=AsyncMock(), on_loss=self.work.repair)
        tier.log.cleanup.ask_removal = partial(self.removal.ask, tier)

    async def commit(self, partition, epoch, head, until):
        if self.is_refusing:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the controller commits no change")
        partition.set_head(head)

    def lose(self, suffix, at=None):
        names = [each for each in self.tier.store.objects if each.endswith(suffix)]
        for name in names if at is None else [names[at]]:
            del self.tier.store.objects[name]

    async def start_after_asking(self, start):
        self.tier.log.cleanup.advance_log_start(start)
        await asyncio.sleep(2)
        return self.tier.log.log_start_offset

    async def round(self):
        self.work.queue(self.tier)
        await asyncio.sleep(2)


def add_segments(tier, count):
    for _ in range(count):
        tier.append(1)
        tier.append(2)
        tier.roll()


@asynccontextmanager
async def started(**config):
    async with uploaded(**config) as tier:
        add_segments(tier, 4)
        await tier.upload()
        node = Node(tier)
        yield node
        await node.removal.stop()
        await node.work.stop()


def complaints():
    return " ".join(cause for each in node_problems().current() for cause in each.causes)


@pytest.mark.parametrize(("suffix", "at", "start"), [(".0", 2, 4), (".index", 1, 2), (".manifest", 0, 0)])
async def test_a_follower_keeps_what_it_cannot_find_and_says_why(suffix, at, start):
    async with started() as node:
        node.tier.leader, whole = None, dict(node.tier.store.objects)
        node.lose(suffix, at)
        assert await node.start_after_asking(8) == start
        assert f"{suffix} is missing, so this replica keeps its records from offset {start}" in complaints()
        node.tier.store.objects.update(whole)
        assert await node.start_after_asking(8) == 8
        assert not complaints()


async def test_a_store_that_fails_or_has_a_short_part_takes_no_records():
    async with started() as node:
        node.tier.leader, store = None, node.tier.store
        store.fails = lambda *_: True
        assert await node.start_after_asking(8) == 0
        store.fails = lambda *_: False
        store.objects.update({name: each[:-1] for name, each in store.objects.items() if name.endswith(".0")})
        assert await node.start_after_asking(8) == 0


async def test_a_follower_passes_deleted_records_without_the_store():
    async with started() as node:
        node.tier.store.fails = lambda *_: True
        assert await node.start_after_asking(5) == 0
        node.tier.log.appender.tier_start = 5
        node.tier.log.cleanup.follow_leader_start()
        assert node.tier.log.log_start_offset == 5


@pytest.mark.parametrize("suffix", [".0", ".index", ".manifest", ".page", ""])
async def test_the_leader_uploads_again_what_the_store_has_lost(suffix, monkeypatch):
    monkeypatch.setattr(segment_upload, "PAGE_SEGMENTS", 3)
    async with started() as node:
        batches = await node.tier.read_all()
        node.lose(suffix)
        node = Node(node.tier)
        assert await node.start_after_asking(8) == 0
        assert await node.start_after_asking(8) == 8
        node.tier.restart()
        assert await node.tier.read_all() == batches


async def test_a_log_that_begins_within_a_lost_segment_saves_the_rest():
    async with started() as node:
        assert await node.start_after_asking(3) == 3
        node.lose(".0", 1)
        assert [await node.start_after_asking(8), await node.start_after_asking(8)] == [3, 8]
        assert (await node.tier.read(3)).next_offset == 4


async def test_the_remedy_for_a_lost_manifest_costs_only_what_the_disk_lacks():
    async with started() as node:
        await node.start_after_asking(4)
        node.lose(".manifest")
        add_segments(node.tier, 1)
        await node.round()
        assert "`rk topic delete-records orders --partition 0 --before 4`" in complaints()
        node.tier.raise_start(4)
        await node.round()
        await node.round()
        assert (len(await node.tier.read_all()), complaints()) == (6, "")


@pytest.mark.parametrize(
    ("starts", "remedy"),
    [
        ({2: 4, 3: 6}, "--before 4"),
        ({2: 4, 3: 2}, "from offset 2; make it the leader"),
        ({2: 4}, "node 3 has not said yet"),
    ],
)
async def test_no_deletion_is_advised_while_a_follower_may_have_the_records(starts, remedy):
    async with started() as node:
        await node.start_after_asking(4)
        node.tier.leader.replicas = (1, 2, 3)
        for node_id, start in starts.items():
            node.tier.follower_starts.report(node_id, start)
        node.lose(".manifest")
        add_segments(node.tier, 1)
        await node.round()
        assert remedy in complaints()
        assert ("delete-records" in complaints()) == ("--before" in remedy)


@pytest.mark.parametrize(("retention_bytes", "start"), [(1, 8), (10_000, 0)])
async def test_retention_passes_a_lost_manifest_once_all_its_records_have_expired(retention_bytes, start):
    async with started(retention_bytes=retention_bytes) as node:
        await node.start_after_asking(8)
        node.lose(".manifest")
        add_segments(node.tier, 1)
        await node.round()
        assert node.tier.head.start == start


@pytest.mark.parametrize(("retention_ms", "start"), [(2_000, 0), (500, 8)])
async def test_records_of_a_lost_manifest_expire_no_earlier_than_their_append(retention_ms, start):
    """The head's largest timestamp is ancient, but says nothing about records without one."""
    async with started(retention_ms=retention_ms) as node:
        node.lose(".manifest")
        assert await retained_despite_loss(node.tier, node.tier.objects, NOW_MS + 1_000) == start


async def test_objects_that_another_cluster_owns_replace_no_local_records():
    async with started() as node:
        node.tier.leader = None
        node.owner.check_no_other_owner.side_effect = StoreError("another owner")
        assert await node.start_after_asking(8) == 0
        node.owner.check_no_other_owner.side_effect = None
        assert await node.start_after_asking(8) == 8


async def test_an_upload_that_waits_for_its_commit_is_stored_once():
    async with started() as node:
        add_segments(node.tier, 1)
        node.is_refusing = True
        await node.round()
        stored = set(node.tier.store.objects)
        await node.round()
        node.is_refusing = False
        await node.round()
        assert (set(node.tier.store.objects), node.tier.head.end) == (stored, 10)
