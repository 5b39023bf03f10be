"""A round calls its restore point complete only if the store has every record of a consistent cut."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.model.api.backup_steps import CutStep, SavedLog, SaveLogsResponse
from raftkafka.model.api.tiers import DescribeTiersResponse
from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.model.errors import ErrorCode
from raftkafka.services.backup.controller import expiry
from raftkafka.services.backup.controller.backup_rounds import HOLDS_S, MERGE_EVERY, PROGRESS_S
from raftkafka.services.backup.controller.upload import ATTEMPTS
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.names import directory_of
from tests.unit.services.backup.controlled import OWN, refusal
from tests.unit.services.backup.running import DAY_MS, Running


@pytest.fixture
async def here():
    here = Running()
    await here.elect()
    yield here
    await here.tasks.stop()


# Uploads


async def test_a_round_uploads_only_what_is_new_also_after_a_failover(here):
    assert await here.save() is None
    await here.elect()
    assert await here.save(orders=25) is None
    assert [(job.offset, job.end, job.is_first, job.age_ms) for job in here.jobs()] == [(10, 25, False, 1_000)]
    assert (await here.extents(), await here.extents("bills")) == ([(0, 10), (10, 25)], [(0, 10)])
    assert (await here.point()).id.is_complete


async def test_the_leader_is_told_how_old_a_trail_is_and_a_clock_that_went_back_makes_that_unknown(here):
    ages_ms = []
    for end, step_ms in ((10, 0), (10, 5_000), (20, 0), (30, -9_000)):
        here.time_ms += step_ms
        await here.save(orders=end)
        ages_ms += [job.age_ms for job in here.jobs()]
    assert ages_ms == [0, 1_000, INT64_MAX]


async def test_a_failing_upload_makes_the_restore_point_partial_and_holds_up_no_other(here):
    await here.save()
    usual = here.answers["SaveLogs"]
    here.answers["SaveLogs"] = lambda node_id, request: None if node_id == 1 else usual(node_id, request)
    assert "orders-0 cannot be saved" in await here.save(orders=20, bills=20)
    point = await here.point()
    assert (point.id.is_complete, [each.is_whole for each in point.trails.values()]) == (False, [False, True])
    assert (len(here.jobs()), await here.extents()) == (ATTEMPTS, [(0, 10)])


async def test_a_partition_without_a_leader_keeps_its_extents_in_a_partial_restore_point(here):
    await here.save()
    here.fence(2)
    assert "bills-0 has no leader" in await here.save()
    assert [each.hold_ms / 1_000 for each in here.sent("CutLogs") if each.step is CutStep.HOLD] == list(HOLDS_S)
    point = await here.point()
    assert (point.id.is_complete, point.trails[here.key("bills")].is_whole) == (False, False)
    assert await here.extents("bills") == [(0, 10)]


async def test_extents_that_the_log_no_longer_continues_are_uploaded_again(here):
    await here.save()
    await here.save(orders=20)
    here.answer_once(SavedLog(valid_until=15))
    assert await here.save(orders=30) is None
    assert await here.extents() == [(0, 10), (10, 30)]
    here.answer_once(SavedLog(valid_until=0))
    await here.save(orders=40)
    assert await here.extents() == [(0, 40)]


async def test_other_records_up_to_the_same_end_are_uploaded_again(here):
    def cut(node_id, request):
        response = here.cut(node_id, request)
        return replace(response, logs=tuple([replace(each, last_epoch=1) for each in response.logs]))

    await here.save()
    here.answers["CutLogs"] = cut
    await here.save()
    assert [(job.offset, job.last_epoch) for job in here.jobs()] == [(0, 1)]


@pytest.mark.parametrize(("reach", "is_complete"), [(10, True), (11, False)])
async def test_compaction_beyond_the_cut_makes_a_restore_point_partial(here, reach, is_complete):
    here.answer_once(SavedLog(reach=reach, valid_until=0))
    await here.save()
    point = await here.point()
    assert (point.id.is_complete, point.trails[here.key()].is_whole) == (is_complete, is_complete)


async def test_a_long_upload_writes_partial_restore_points_for_its_successor(here):
    async def slowly(node_id, request):
        await asyncio.sleep(PROGRESS_S + 1)
        jobs = [replace(job, end=job.offset + 10) for job in request.jobs]
        return here.upload(node_id, replace(request, jobs=tuple(jobs)))

    here.answers["SaveLogs"] = slowly
    await here.save(orders=20)
    point = await here.point()
    assert [each.is_complete for each in point.kept] == [False, True]
    # The first restore point does not refer to the second object, which only its generation protects (O9).
    assert [each.generation for each in point.trails[here.key()].extents()] == [1, 2]


async def test_a_merge_replaces_small_extents_and_its_objects_are_protected_until_then(here):
    async def slow_merge(node_id, request):
        await asyncio.sleep(0.5 if request.jobs[0].offset == 0 else 0)
        return here.upload(node_id, request)

    for number in range(1, MERGE_EVERY + 1):
        await here.save(orders=10 * number)
        here.answers["SaveLogs"] = slow_merge
    await here.save()
    assert ((await here.point()).floor, len(await here.extents())) == (MERGE_EVERY + 1, MERGE_EVERY)
    await asyncio.sleep(1)
    await here.save()
    assert ((await here.point()).floor, await here.extents()) == (MERGE_EVERY + 3, [(0, 10 * MERGE_EVERY)])


@pytest.mark.parametrize(
    "result", [SavedLog(valid_until=0), SavedLog(problem="it fails")], ids=["other records", "fails"]
)
async def test_a_merge_that_gets_no_copy_of_the_saved_records_replaces_nothing(here, result):
    for number in range(1, MERGE_EVERY + 1):
        await here.save(orders=10 * number)
    here.answers["SaveLogs"] = lambda *_: SaveLogsResponse(logs=(result,))
    await asyncio.sleep(1)
    assert (await here.save(), len(await here.extents())) == (None, MERGE_EVERY)


# Losses in the store


async def test_a_trail_is_uploaded_again_from_its_first_damaged_object_on(here):
    for end in (10, 20, 30):
        await here.save(orders=end)
    here.rounds.replace_damaged(OWN, [await here.object_of(1)])
    await here.save()
    assert await here.extents() == [(0, 10), (10, 30)]


async def test_after_a_takeover_a_round_first_replaces_the_objects_that_the_store_lacks(here):
    await here.save()
    del here.bucket.objects[await here.object_of(0)]
    await here.elect(takeover="token")
    assert await here.save() is None
    assert (await here.object_of(0) in here.bucket.objects, len(here.sent("SaveLogs"))) == (True, 1)


async def test_the_order_of_a_takeover_is_needed_until_a_restore_point_of_this_term_follows_the_check(here):
    await here.save()
    await here.elect(takeover="token")
    assert not here.orders.is_backup_checked()
    await here.save()
    assert here.orders.is_backup_checked()
    here.owner.mismatches = 1
    assert not here.orders.is_backup_checked()
    here.bucket.fails = lambda method, name: method == "put"
    assert await here.save()
    assert not here.orders.is_backup_checked()


async def test_a_store_that_changes_during_a_round_is_checked_before_the_next_complete_restore_point(here):
    def exchange(node_id, request):
        here.owner.mismatches = 1
        here.bucket.objects.pop(lost, None)
        return here.upload(node_id, request)

    await here.elect(takeover="token")
    await here.save()
    lost = await here.object_of(0)
    here.answers["SaveLogs"] = exchange
    assert "the object store has changed during the round" in await here.save(orders=20)
    assert (await here.save(), await here.extents()) == (None, [(0, 20)])


async def test_lost_tiered_records_keep_restore_points_partial_across_failovers_until_they_are_back(here):
    here.tier(10)
    here.answers["DescribeTiers"] = lambda *_: DescribeTiersResponse()
    here.answers["SaveLogs"] = lambda node_id, request: (
        SaveLogsResponse(logs=(SavedLog(),)) if node_id == 1 else here.upload(node_id, request)
    )
    await here.elect(takeover="token")
    assert "the object store lacks tiered records of orders-0" in await here.save()
    assert [(job.offset, job.end) for job in here.jobs()] == [(-1, -1)]
    await here.elect()
    assert "the object store lacks tiered records of orders-0" in await here.save()

    name = f"{directory_of(OWN, here.key())}/1-0.manifest"
    here.bucket.objects[name] = formats.encode_manifest(name, formats.Manifest([], EpochHistory([])))
    await here.elect()
    assert await here.save() is None


@pytest.mark.parametrize(
    ("local_start", "follower_start", "ending"),
    [
        (0, 0, "their leaders are asked to upload them again"),
        (6, 5, "between offsets 0 and 5; put the objects back if you can; elect the follower"),
        (6, 6, "--before 6`, which deletes all older records too; see the runbook object-store"),
    ],
)
async def test_deleting_lost_tiered_records_is_advised_only_if_no_disk_has_them(
    here, local_start, follower_start, ending
):
    here.tier(10)
    row = SimpleNamespace(topic="orders", partition=0, local_start_offset=local_start)
    here.answers["DescribeTiers"] = lambda *_: DescribeTiersResponse(partitions=(row,))
    here.answer_once(SavedLog(reach=follower_start, problem="elect the follower"))
    await here.elect(takeover="token")
    assert (await here.save()).endswith(ending)


async def test_a_failed_upload_relies_on_what_the_leader_has_tiered_since_the_cut(here):
    def tier_and_fail(node_id, request):
        if node_id == 1:
            here.tier(10)
            return None
        return here.upload(node_id, request)

    here.answers["SaveLogs"] = tier_and_fail
    assert (await here.save(), await here.extents(), (await here.point()).trails[here.key()].saved_end) == (
        None,
        [],
        10,
    )


async def test_tiered_records_need_no_extents(here):
    here.tier(6)
    await here.save()
    assert (await here.extents(), (await here.point()).trails[here.key()].head.end) == ([(6, 10)], 6)


# What the garbage collection may delete


async def test_nothing_is_garbage_until_the_backup_is_loaded(here):
    assert (await refusal(here.rounds.live_objects())).code is ErrorCode.NOT_CONTROLLER
    await here.save()
    await here.elect(backup_enable=False)
    assert (await refusal(here.rounds.live_objects())).code is ErrorCode.NOT_CONTROLLER


async def test_only_what_the_oldest_restore_point_no_longer_needs_is_garbage(here):
    await here.elect(backup_interval_ms=3_600_000, backup_retention_ms=10_000, delete_delay_ms=10_000)
    await here.save()
    replaced = await here.object_of(0)
    first = here.image.backup.saved.point
    here.rounds.replace_damaged(OWN, [replaced])
    for wait_s, garbage in ((6, []), (6, [replaced, first])):
        await asyncio.sleep(wait_s)
        await here.save()
        assert (await here.rounds.live_objects()).garbage(sorted(here.bucket.objects)) == garbage


async def test_a_clock_that_jumps_beyond_the_retention_drops_nothing_and_is_reported(here):
    await here.save()
    here.time_ms += 30 * DAY_MS
    await here.save()
    assert len((await here.point()).kept) == 2
    assert "the clock has jumped" in node_problems().get(expiry.PROBLEM).causes[0]


async def test_a_backup_that_is_off_keeps_its_restore_points_for_the_retention_and_a_wait(here):
    async def is_kept_after(*, clock_ms, wait_s):
        here.time_ms += clock_ms - 1_000
        await asyncio.sleep(wait_s)
        await here.save()
        return bool(here.image.backup.saved.point)

    await here.save()
    await here.elect(backup_enable=False, backup_retention_ms=5_000, delete_delay_ms=2_000)
    assert await is_kept_after(clock_ms=5_000, wait_s=0)
    assert await is_kept_after(clock_ms=1, wait_s=60)
    assert await is_kept_after(clock_ms=0, wait_s=1.5)
    assert not await is_kept_after(clock_ms=0, wait_s=0.5)
    assert (here.image.backup.saved.number, here.requests) == (1, [])
