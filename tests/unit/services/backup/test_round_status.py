"""The rounds repeat at the backup's interval, retry a failure soon, and tell callers why the backup is behind."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.metadata.commands import DeleteTopic
from raftkafka.model.api.backup_steps import CutStep, SavedLog, SaveLogsResponse
from raftkafka.model.api.tiers import DescribeTiersResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.tiers import NO_HEAD
from raftkafka.services.backup.controller import backup_rounds, extent_merge
from raftkafka.services.backup.controller.backup_rounds import HOLDS_S, MERGE_EVERY, PROGRESS_S, RETRY_S
from raftkafka.services.backup.controller.object_check import EVERY_MIN_S, ObjectCheck
from raftkafka.storage.tier.names import OWNER
from tests.unit.services.backup.controlled import OWN, refusal
from tests.unit.services.backup.running import Running


@pytest.fixture
async def here():
    here = Running()
    await here.elect(backup_interval_ms=10_000)
    yield here
    await here.tasks.stop()


async def rounds_in(here, seconds):
    """How many rounds begin in that time."""
    before = here.rounds.requests.next_round
    await asyncio.sleep(seconds)
    return here.rounds.requests.next_round - before


async def ordered(here):
    """The outcome of a round for a caller that polls."""
    first = here.rounds.requests.next_round
    here.rounds.requests.poll(first)
    await asyncio.sleep(0.01)
    return here.rounds.requests.poll(first)


def delay(here, kind, seconds):
    async def slowly(node_id, request):
        await asyncio.sleep(seconds)
        return usual(node_id, request)

    usual, here.answers[kind] = here.answers[kind], slowly


def fail_uploads(here):
    """Compaction has passed the cut."""

    def upload(node_id, request):
        return SaveLogsResponse(logs=tuple([replace(each, reach=999) for each in here.upload(node_id, request).logs]))

    here.answers["SaveLogs"] = upload


async def lose_tiered_records(here, local_start=0):
    """The store lacks the remote log of `orders`."""
    row = SimpleNamespace(topic="orders", partition=0, local_start_offset=local_start)
    here.tier(10)
    here.answers["DescribeTiers"] = lambda *_: DescribeTiersResponse(partitions=(row,))
    here.answers["SaveLogs"] = lambda node_id, request: (
        SaveLogsResponse(logs=(SavedLog(),)) if node_id == 1 else here.upload(node_id, request)
    )
    await here.elect(takeover="token")


# Timing


@pytest.mark.parametrize(("upload_s", "pause_s"), [(0, 10), (4, 6), (30, 1)])
async def test_a_round_is_followed_by_the_rest_of_the_interval_or_a_tenth_of_it(here, upload_s, pause_s):
    await asyncio.sleep(5)
    delay(here, "SaveLogs", upload_s)
    await here.save()
    assert (await rounds_in(here, pause_s - 0.01), await rounds_in(here, 0.02)) == (0, 1)


async def test_a_partial_round_is_retried_soon_but_only_once(here):
    fail_uploads(here)
    await here.save()
    here.ends["orders"] = 20
    assert (await rounds_in(here, RETRY_S + 0.01), await rounds_in(here, 9), await rounds_in(here, 1)) == (1, 0, 1)


@pytest.mark.parametrize("is_of_store", [False, True])
async def test_a_round_that_fails_is_retried_soon_and_only_a_failing_store_is_a_problem_at_once(here, is_of_store):
    await here.save()
    here.owner.has_lost, here.is_controller = is_of_store, is_of_store
    outcome = await ordered(here)
    assert (outcome.problem, outcome.is_lasting) == (here.rounds.why_behind(), is_of_store)
    assert (bool(outcome.problem), len(node_problems().current())) == (True, is_of_store)
    assert await rounds_in(here, 2 * RETRY_S) == 2


async def test_a_problem_lasts_once_no_election_can_explain_it_and_ends_with_a_complete_round(here):
    await here.save()
    here.is_controller = False
    assert not (await ordered(here)).is_lasting
    await asyncio.sleep(runner.GRACE_S)
    assert (await ordered(here)).is_lasting
    here.is_controller = True
    assert ((await ordered(here)).time_ms, here.rounds.why_behind()) == (here.time_ms, None)


async def test_a_cut_that_fails_is_followed_by_a_pause_as_long_as_its_hold(here):
    here.fence(2)
    began = asyncio.get_running_loop().time()
    await here.save()
    assert asyncio.get_running_loop().time() - began >= sum(HOLDS_S[:-1])


async def test_commits_are_held_four_times_for_a_quarter_second_and_then_twice_as_long_each_time(here):
    here.fence(2)
    await here.save()
    assert [each.hold_ms for each in here.sent("CutLogs") if each.step is CutStep.HOLD] == [250, 500, 1_000, 2_000]


# Callers


async def test_a_caller_that_polls_learns_that_another_cluster_owns_the_store_before_anything_is_cut(here):
    await here.save()
    here.requests.clear()
    here.owner.is_exchanged = True
    assert ((await ordered(here)).problem, here.requests) == ("another cluster owns the objects", [])


async def test_a_caller_waits_for_the_watch_for_a_running_original_which_is_no_problem(here):
    await here.save()
    assert not here.rounds.is_worth_waiting_for()
    first = here.rounds.requests.next_round
    with here.owner.watch.holding_work():
        here.rounds.requests.poll(first)
        await asyncio.sleep(60)
        assert here.rounds.requests.poll(first) == (-1, None, False)
        assert here.rounds.is_worth_waiting_for()
        assert node_problems().current() == []
    await asyncio.sleep(0.01)
    assert here.rounds.requests.poll(first).time_ms >= 0


async def test_a_caller_is_sent_to_the_next_controller_when_the_rounds_end(here):
    delay(here, "SaveLogs", 5)
    await here.save()
    here.ends["orders"] = 20
    waiting = asyncio.ensure_future(refusal(here.rounds.requests.wait_for_round()))
    await asyncio.sleep(1)
    await here.tasks.stop()
    assert (await waiting).code is ErrorCode.NOT_CONTROLLER


async def test_no_merge_and_no_check_outlives_the_rounds(here):
    before = asyncio.all_tasks()
    for number in range(1, MERGE_EVERY + 1):
        await here.save(orders=10 * number)
        if number == MERGE_EVERY - 1:
            delay(here, "SaveLogs", 5)
    await asyncio.sleep(1)
    await here.tasks.stop()
    assert asyncio.all_tasks() == before


@pytest.mark.parametrize("is_hurried", [False, True])
async def test_the_rounds_end_after_their_check_and_a_second_cancellation_does_not_leave_it_running(
    here, monkeypatch, is_hurried
):
    async def end_slowly(name, seconds):
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(seconds)
            ended.append(name)

    ended = []
    monkeypatch.setattr(ObjectCheck, "run", lambda _: end_slowly("check", 1))
    if is_hurried:
        monkeypatch.setattr(backup_rounds, "MERGE_EVERY", 1)
        monkeypatch.setattr(backup_rounds, "merge", lambda *_: end_slowly("merge", 3))
    await here.save()
    await asyncio.sleep(1)
    if is_hurried:
        here.tasks.cancel()
        await asyncio.sleep(2)
    await here.tasks.stop()
    assert ended == ["check"]
    await asyncio.sleep(2)


@pytest.mark.parametrize("is_cut_whole", [False, True])
async def test_only_uploads_for_a_complete_restore_point_are_worth_a_wait(here, is_cut_whole):
    def upload(node_id, request):
        seen.append(here.rounds.requests.is_uploading)
        return here.upload(node_id, request)

    seen, here.answers["SaveLogs"] = [], upload
    if not is_cut_whole:
        here.fence(2)
    await here.save()
    assert (set(seen), here.rounds.requests.is_uploading) == ({is_cut_whole}, False)


@pytest.mark.parametrize("fault", [None, "cut", "upload"])
async def test_the_search_for_lost_objects_is_worth_a_wait_only_if_all_else_is_saved(here, fault):
    def note(method, name):
        if method == "put" or "/topics/" in name:
            seen[method] = here.rounds.requests.is_uploading

    seen, here.bucket.fails = {}, note
    await lose_tiered_records(here)
    if fault == "cut":
        here.fence(2)
    elif fault == "upload":
        here.answers["SaveLogs"] = lambda *_: None
    await here.save()
    assert (seen["get"], seen["put"]) == (fault is None, False)


async def test_a_caller_learns_which_partitions_a_partial_restore_point_may_lack_only_if_there_is_one(here):
    here.fence(2)
    assert (await here.save()).endswith("may lack records of bills-0")
    here.is_controller = False
    assert "may lack" not in await here.save()


@pytest.mark.parametrize(("local_start", "is_lasting"), [(0, False), (6, True)])
async def test_lost_tiered_records_are_a_lasting_problem_only_if_no_leader_can_upload_them(
    here, local_start, is_lasting
):
    await lose_tiered_records(here, local_start)
    await here.save()
    await asyncio.sleep(runner.GRACE_S)
    assert (await ordered(here)).is_lasting == is_lasting


async def test_uploads_that_have_met_a_failure_are_not_worth_a_wait(here):
    def fail(*_):
        seen.append(here.rounds.requests.is_uploading)

    seen, here.answers["SaveLogs"] = [], fail
    await here.save()
    assert (seen[0], seen[-1]) == (True, False)


async def test_a_long_upload_is_behind_but_no_problem_and_notes_its_progress_once_a_minute(here):
    async def slowly(node_id, request):
        await asyncio.sleep(PROGRESS_S * 0.6)
        seen.append((here.rounds.why_behind(), len(node_problems().current())))
        jobs = [replace(job, end=job.offset + 10) for job in request.jobs]
        return here.upload(node_id, replace(request, jobs=tuple(jobs)))

    await here.save()
    here.owner.has_lost = True
    problem = await here.save()
    here.owner.has_lost = False
    seen, here.answers["SaveLogs"] = [], slowly
    await here.save(orders=50)
    assert seen == [(problem, 1)] * 2 + [("1 partitions are still being uploaded", 0)] * 2
    assert ([each.is_complete for each in (await here.point()).kept], here.rounds.why_behind()) == (
        [True, False, True],
        None,
    )


async def test_a_long_upload_does_not_hide_that_its_cut_has_failed(here):
    async def slowly(node_id, request):
        seen.append(len(node_problems().current()))
        await asyncio.sleep(PROGRESS_S + 1)
        return here.upload(node_id, replace(request, jobs=(replace(request.jobs[0], end=10 * len(seen)),)))

    seen, here.answers["SaveLogs"] = [], slowly
    here.fence(2)
    await here.save(orders=30)
    assert seen == [0, 0, 1]


async def test_a_long_upload_does_not_hide_that_another_has_failed(here):
    async def slowly(node_id, request):
        if node_id == 2:
            return SaveLogsResponse(logs=(replace(here.upload(node_id, request).logs[0], reach=999),))
        seen.append([each.causes[0] for each in node_problems().current()])
        await asyncio.sleep(PROGRESS_S + 1)
        return here.upload(node_id, replace(request, jobs=(replace(request.jobs[0], end=10 * len(seen)),)))

    seen, here.answers["SaveLogs"] = [], slowly
    await here.save(orders=30)
    assert seen[-1] == ["bills-0 was compacted while it was being saved"]


# Work beside the rounds


@pytest.mark.parametrize("is_enabled", [False, True])
async def test_only_a_backup_that_is_on_finds_its_lost_objects_by_itself(here, is_enabled):
    await here.save()
    del here.bucket.objects[await here.object_of(0)]
    here.bucket.objects[f"{OWN}/{OWNER}"] = b"token"
    await here.elect(backup_enable=is_enabled, delete_delay_ms=1_000)
    await here.save()
    await asyncio.sleep(EVERY_MIN_S + 1)
    await here.save()
    assert (len(node_problems().current()), await here.object_of(0) in here.bucket.objects) == (is_enabled, is_enabled)


async def test_merges_that_keep_failing_are_a_problem_until_the_rounds_end(here, monkeypatch):
    monkeypatch.setattr(extent_merge, "FAILURES_MIN", 1)
    await here.elect()
    for number in range(1, MERGE_EVERY + 1):
        await here.save(orders=10 * number)
    here.answers["SaveLogs"] = lambda *_: None
    await asyncio.sleep(30)
    assert "merges keep failing" in node_problems().get(extent_merge.PROBLEM).causes[0]
    await here.tasks.stop()
    assert node_problems().get(extent_merge.PROBLEM) is None


@pytest.mark.long
async def test_a_slow_merge_keeps_its_objects_protected_beyond_the_time_of_the_next_one(here):
    async def slow_merge(node_id, request):
        await asyncio.sleep(100 if request.jobs[0].offset < request.jobs[0].end - 10 else 0)
        return here.upload(node_id, request)

    await here.elect()
    for number in range(1, 3 * MERGE_EVERY + 2):
        await here.save(orders=10 * number)
        await asyncio.sleep(1)
        if number == MERGE_EVERY + 1:  # The first merge has ended.
            here.answers["SaveLogs"] = slow_merge
    assert (await here.point()).floor == 2 * MERGE_EVERY + 1


async def test_the_remote_log_of_a_topic_stays_for_the_restore_point_that_is_to_come(here):
    async def is_kept(key):
        return (await here.rounds.live_objects()).heads(key) == [NO_HEAD]

    await here.save()
    here.create("new", (1,))
    key = here.key("new")
    assert await is_kept(key)
    delay(here, "SaveLogs", 5)
    saving = asyncio.ensure_future(here.save())
    await asyncio.sleep(1)
    here.apply(DeleteTopic(topic_id=key.topic_id))
    assert await is_kept(key)
    await saving

    await here.elect(backup_enable=False)
    await here.save()
    here.create("unsaved", (1,))
    assert not await is_kept(here.key("unsaved"))


# Settings


async def test_a_new_cluster_gets_a_moment_for_its_id(here):
    usual, here.image = here.image, replace(here.image, cluster_id="")
    assert await here.save() == "the cluster is starting"
    asyncio.get_running_loop().call_later(RETRY_S / 2, setattr, here, "image", usual)
    assert await here.save() is None


async def test_a_cluster_that_has_never_had_a_backup_asks_the_store_nothing(here):
    await here.elect(backup_enable=False, backup_retention_ms=1, delete_delay_ms=1)
    here.bucket.fails, here.owner.has_lost = lambda *_: True, True
    before = (here.image, here.index)
    assert (await here.rounds.live_objects()).garbage([]) == []
    for _ in range(3):
        assert await here.save() is None
        await asyncio.sleep(1)
    assert (here.image, here.index) == before


async def test_what_a_failed_round_has_uploaded_is_not_uploaded_again(here):
    def upload(node_id, request):
        here.owner.has_lost = True
        return here.upload(node_id, request)

    here.answers["SaveLogs"] = upload
    assert await here.save() is not None
    here.owner.has_lost = False
    assert (await here.save(), here.jobs(), await here.extents()) == (None, [], [(0, 10)])


async def test_a_round_that_fails_during_a_long_upload_is_continued(here):
    async def upload_a_part(node_id, request):
        await asyncio.sleep(PROGRESS_S + 1)
        here.owner.has_lost = True
        return here.upload(node_id, replace(request, jobs=(replace(request.jobs[0], end=10),)))

    here.answers["SaveLogs"] = upload_a_part
    assert await here.save(orders=20) is not None
    here.owner.has_lost, here.answers["SaveLogs"] = False, here.upload
    assert (await here.save(), await here.extents()) == (None, [(0, 10), (10, 20)])
