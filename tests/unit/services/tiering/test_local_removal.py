"""A replica gives up only committed records that it has just found in its store (O4). Time is virtual."""

import asyncio
from copy import copy
from dataclasses import replace

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.runner import GRACE_S
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.errors import StorageError
from raftkafka.services.tiering.local_removal import AGAIN_S, LocalRemoval
from tests.unit.services.tiering.uploaded import Uploaded, uploaded

SEARCH_S = 0.25


class Follower:
    """A replica with three uploaded segments of one record each. Each search begins with a slow check of the owner."""

    def __init__(self, tier):
        self.tier, self.searches, self.saved, self.losses = tier, 0, [], []
        tier.leader, tier.raise_log_start = None, tier.log.cleanup.advance_log_start
        self.removal = LocalRemoval(
            tier.objects, owner=self, save_starts=self.save, on_loss=lambda _, loss: self.losses.append(loss)
        )

    async def check_no_other_owner(self):
        self.searches += 1
        await asyncio.sleep(SEARCH_S)

    async def save(self, partitions):
        self.saved += [each.log.log_start_offset for each in partitions]
        raise StorageError("the log directory reports this")

    async def ask(self, *starts, meanwhile=lambda: None):
        """The log start once the removal has ended."""
        for start in starts:
            self.removal.ask(self.tier, start)
        await asyncio.sleep(SEARCH_S / 2)
        meanwhile()
        return await self.settled()

    async def resume(self):
        self.removal.resume(self.tier)
        return await self.settled()

    async def settled(self):
        await asyncio.sleep(10)
        return self.tier.log.log_start_offset


@pytest.fixture
async def follower(failed_tasks):
    async with uploaded() as tier:
        for _ in range(3):
            tier.append(1)
            tier.roll()
        await tier.upload()
        made = Follower(tier)
        yield made
        await made.removal.stop()
    assert failed_tasks == []


def causes():
    return " ".join(cause for each in node_problems().current(TaskKind.TIER_RETENTION) for cause in each.causes)


async def test_the_highest_request_is_served_and_saved_once(follower):
    assert await follower.ask(1, 2, 1, meanwhile=lambda: follower.removal.resume(follower.tier)) == 2
    assert await follower.resume() == await follower.ask(2) == 2
    assert (follower.searches, follower.saved) == (1, [2])


async def test_a_removal_stops_at_the_high_watermark_and_the_head_until_they_advance(follower, monkeypatch):
    tier, head = follower.tier, follower.tier.head
    with monkeypatch.context() as patch:
        patch.setattr(Uploaded, "high_watermark", 1)
        assert await follower.ask(3) == 1
    tier.head = replace(head, end=2)
    assert await follower.resume() == 2
    tier.head = head
    assert (await follower.resume(), follower.searches) == (3, 3)


async def test_a_long_removal_goes_on_in_steps(follower, monkeypatch):
    monkeypatch.setattr("raftkafka.services.tiering.stored_copies.SEGMENTS_AT_ONCE", 2)
    assert (await follower.ask(3), follower.saved) == (3, [2, 3])


@pytest.mark.parametrize("change", ["epoch", "shorter head", "later start", "forgotten"])
async def test_a_finding_does_not_count_if_the_replica_has_changed_during_the_search(follower, change):
    """Unless the removal has ended, the search is repeated."""
    tier, removal = follower.tier, follower.removal
    action, start, searches = {
        "epoch": (lambda: setattr(tier, "leader_epoch", 1), 2, 2),
        "shorter head": (lambda: setattr(tier, "head", replace(tier.head, end=2)), 2, 2),
        "later start": (lambda: setattr(tier, "head", replace(tier.head, start=2)), 0, 1),
        "forgotten": (lambda: removal.forget(tier), 0, 1),
    }[change]
    assert await follower.ask(2, meanwhile=action) == await follower.resume() == start
    assert (follower.searches, follower.saved) == (searches, [start] if start else [])


async def test_a_head_that_was_emptied_during_the_search_is_no_loss(follower):
    tier = follower.tier
    assert await follower.ask(2, meanwhile=lambda: tier.set_head(replace(tier.head, manifest="", end=0))) == 0
    assert [name for method, name in tier.store.requests if method == "get" and name.endswith("/")] == []
    assert (causes(), follower.losses) == ("", [])


async def test_a_request_that_is_withdrawn_before_its_turn_is_not_served(follower):
    follower.removal.ask(follower.tier, 2)
    follower.removal.forget(follower.tier)
    assert await follower.settled() == 0
    follower.removal.ask(copy(follower.tier), 2)
    await follower.removal.stop()
    assert (await follower.ask(1), follower.searches) == (1, 1)


async def test_a_failed_search_is_repeated_only_after_a_pause_and_shows_only_if_it_lasts(follower):
    tier, removal = follower.tier, follower.removal
    tier.store.fails = lambda *_: True
    removal.ask(tier, 2)
    await asyncio.sleep(SEARCH_S + AGAIN_S / 2)
    removal.resume(tier)
    await asyncio.sleep(AGAIN_S / 2)
    assert (follower.searches, removal.is_failing(tier), causes()) == (1, True, "")
    removal.resume(tier)
    await asyncio.sleep(GRACE_S)
    assert (follower.searches, follower.saved, follower.losses) == (2, [], [])
    assert "no answer in time, so this replica keeps its records from offset 0" in causes()

    tier.store.fails, tier.head = lambda *_: False, replace(tier.head, end=1)
    assert (await follower.resume(), removal.is_failing(tier), causes()) == (1, False, "")


@pytest.mark.parametrize("is_leader", [False, True])
async def test_a_loss_is_reported_with_a_remedy_for_a_follower_and_ends_with_the_request(follower, is_leader):
    tier = follower.tier
    tier.leader = object() if is_leader else None
    del tier.store.objects[[name for name in tier.store.objects if name.endswith(".0")][1]]
    assert (await follower.ask(3), follower.saved) == (1, [1])
    assert [entry.start for loss in follower.losses for entry in loss.entries] == [1]
    assert "keeps its records from offset 1" in causes()
    assert ("make this replica the leader" in causes()) != is_leader
    if is_leader:
        follower.removal.forget(tier)
    else:
        tier.raise_start(3)
        await follower.resume()
    assert (follower.removal.is_failing(tier), causes()) == (False, "")


async def test_records_after_the_end_of_the_manifest_stay_even_if_the_head_claims_them(follower):
    tier = follower.tier
    tier.append(1)
    tier.roll()
    tier.head = replace(tier.head, end=4)
    assert await follower.ask(4) == 3
    await asyncio.sleep(GRACE_S)
    assert ("lacks offset 3" in causes(), follower.losses) == (True, [])


async def test_records_before_the_start_of_the_manifest_stay_even_if_the_head_claims_them(follower):
    tier = follower.tier
    tier.head = replace(tier.head, start=1)
    tier.append(1)
    tier.roll()
    await tier.upload()
    tier.head = replace(tier.head, start=0)
    assert await follower.ask(4) == 0
    await asyncio.sleep(GRACE_S)
    assert ("lacks offset 0" in causes(), follower.losses) == (True, [])


async def test_replicas_are_served_in_the_order_of_their_requests_and_a_bug_costs_only_its_own(
    follower, failed_tasks, monkeypatch
):
    """All three have the same log."""
    monkeypatch.setattr("raftkafka.services.tiering.local_removal.WORKERS", 1)
    follower, broken, early = Follower(follower.tier), copy(follower.tier), copy(follower.tier)
    broken.head = None
    follower.removal.ask(broken, 3)
    follower.removal.ask(early, 1)
    assert (await follower.ask(2), follower.saved) == (2, [1, 2])
    assert failed_tasks.pop() is TaskKind.TIER_PRESSURE


async def test_a_stop_ends_the_searches_that_are_running(follower):
    follower.removal.ask(follower.tier, 2)
    await asyncio.sleep(SEARCH_S / 2)
    assert [each.get_name() for each in asyncio.all_tasks() - {asyncio.current_task()}] == [TaskKind.TIER_PRESSURE]
    await follower.removal.stop()
    assert asyncio.all_tasks() == {asyncio.current_task()}
    assert (await follower.resume(), follower.searches) == (0, 1)
