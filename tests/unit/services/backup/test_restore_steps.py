"""A restore overwrites nothing, and opens its topics only once their records, offsets and rights are in place."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata.commands import AddAcl, DeleteTopic
from raftkafka.metadata.decide import restores, restoring_topics
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.api.backup_steps import FillLogsResponse, RestoreGroupsResponse
from raftkafka.model.backup import UNUSED_OFFSETS_MIN, RestoreState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.unit.metadata.link_commands import ACLS
from tests.unit.services.backup.controlled import Backup, refusal
from tests.unit.services.backup.restoring import HOUR_MS, NOW_MS, Restoring, commit


@pytest.fixture
async def here():
    here = Restoring()
    yield here
    await here.tasks.stop()


# The beginning


async def test_a_plan_changes_nothing_and_a_repeated_request_begins_no_second_restore(here):
    here.save()
    before = here.image
    await here.begin(is_plan=True)
    assert here.image == before
    response = await here.begin()
    begun = here.image
    assert (await here.begin(), here.image, here.names(are_closed=True)) == (response, begun, ["orders", "bills"])
    assert (await refusal(here.begin("second"))).code is ErrorCode.POLICY_VIOLATION


async def test_a_topic_that_a_client_creates_during_the_planning_is_not_overwritten(here):
    here.save()
    here.before_decision = lambda: here.create("other", (1,))
    assert (await refusal(here.begin())).code is ErrorCode.TOPIC_ALREADY_EXISTS
    assert (here.image.backup.restore, here.names(are_closed=True)) == (None, [])


# The steps


async def test_a_whole_restore_brings_back_records_offsets_and_rights_and_erases_its_key(here):
    here.save(committing=[7])
    restore = await here.restore()
    assert (restore.state, restore.sealed_source, restore.report.groups) == (RestoreState.DONE, b"", 1)
    assert (here.names(are_closed=False), tuple(here.image.acls)) == (["orders", "bills"], ACLS)
    assert (here.offsets(), restore.report.is_complete) == ({("billing", "orders"): 7}, True)
    jobs = [(each.committing, job.offset, job.end, job.is_whole) for each in here.sent("FillLogs") for job in each.jobs]
    assert jobs == [((7,), 0, 10, True)] * 2 + [((7,), 10, 10 + UNUSED_OFFSETS_MIN, True)] * 2


async def test_one_topic_brings_back_only_its_own_offsets_under_its_new_name_and_no_rights(here):
    here.save(commit("billing", 7), commit("billing", 3, topic="bills"), commit("billing", 1, partition=5))
    await here.restore(topic="orders", new_name="copy")
    assert (here.names(are_closed=False), here.offsets(), here.image.acls) == (["copy"], {("billing", "copy"): 7}, {})


async def test_no_topic_opens_before_the_acls_are_back(here):
    here.save()
    seen = []
    here.before_decision = lambda: seen.append((len(here.image.acls), len(here.names(are_closed=False))))
    await here.restore()
    assert seen[-1] == (len(ACLS), 0)


async def test_consumers_get_no_offsets_and_no_log_is_filled_until_the_coordinators_have_stored_them(here):
    here.save()
    usual = here.answers["RestoreGroups"]
    here.answers["RestoreGroups"] = lambda *_: RestoreGroupsResponse(error_codes=(ErrorCode.NOT_COORDINATOR,))
    await here.restore(topic="orders")
    assert (restoring_topics.awaits_group_offsets(here.image.topic_by_name("orders")), here.sent("FillLogs")) == (
        True,
        [],
    )
    here.answers["RestoreGroups"] = usual
    assert (await here.work()).state is RestoreState.DONE


@pytest.mark.parametrize("code", [ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.INVALID_COMMIT_OFFSET_SIZE])
async def test_a_group_that_can_never_be_stored_is_named_and_holds_up_nothing(here, code):
    here.save()
    here.answers["RestoreGroups"] = lambda *_: RestoreGroupsResponse(error_codes=(code,))
    report = (await here.restore(topic="orders")).report
    assert (report.groups, report.notes[-1].endswith(": billing"), here.names(are_closed=False)) == (
        0,
        True,
        ["orders"],
    )


@pytest.mark.parametrize("change", [{"is_done": False}, {"leader_epoch": 9}], ids=["not done", "another leader"])
async def test_no_topic_opens_until_the_current_leader_of_each_has_finished(here, change):
    def fill(node_id, request):
        rows = zip(request.jobs, here.fill(node_id, request).logs, strict=True)
        is_bills = here.key("bills").topic_id.__eq__
        return FillLogsResponse(
            logs=tuple([replace(row, **change) if is_bills(job.topic_id) else row for job, row in rows])
        )

    here.save()
    here.answers["FillLogs"] = fill
    assert ((await here.restore()).state, here.names(are_closed=False), here.image.acls) == (
        RestoreState.RUNNING,
        [],
        {},
    )


async def test_a_restore_that_is_cancelled_at_the_last_moment_adds_no_rights(here):
    def fill(node_id, request):
        here.before_decision = lambda: here.apply(*restores.cancel(here.image, "first"))
        return here.fill(node_id, request)

    here.save()
    here.answers["FillLogs"] = fill
    assert ((await here.restore()).state, here.image.acls) == (RestoreState.CANCELLED, {})


async def test_a_topic_that_is_deleted_meanwhile_is_restored_again_unless_a_client_has_taken_its_name(here):
    here.save()
    await here.begin()
    here.apply(DeleteTopic(topic_id=here.key("bills").topic_id))
    here.create("bills", (1,))
    assert ((await here.work()).state, here.sent("FillLogs")) == (RestoreState.RUNNING, [])
    here.apply(DeleteTopic(topic_id=here.key("bills").topic_id), AddAcl(acl=ACLS[0]))
    assert ((await here.work()).state, here.names(are_closed=False)) == (RestoreState.DONE, ["orders", "bills"])


@pytest.mark.parametrize(("configs", "hours"), [((), 96), ((("retention.ms", "saved"),), 48)])
async def test_a_retention_that_would_delete_the_records_is_raised_unless_the_request_keeps_it(here, configs, hours):
    here.save(written_ms=NOW_MS - 72 * HOUR_MS)
    await here.restore(topic="orders", configs=configs)
    assert here.image.topic_by_name("orders").configs["retention.ms"] == str(hours * HOUR_MS)


@pytest.mark.parametrize(("age_h", "clock_h"), [(46, 3), (49, -3)], ids=["a long restore", "a clock that goes back"])
async def test_the_age_of_the_records_is_the_one_at_which_their_topic_opens(here, age_h, clock_h):
    def slowly(node_id, request):
        here.time_ms = NOW_MS + clock_h * HOUR_MS
        return here.fill(node_id, request)

    here.save(written_ms=NOW_MS - age_h * HOUR_MS)
    here.answers["FillLogs"] = slowly
    await here.restore(topic="orders")
    assert here.image.topic_by_name("orders").configs["retention.ms"] == str((49 + 24) * HOUR_MS)


# The offsets of groups


@pytest.mark.parametrize(("is_whole", "offset"), [(True, 8), (False, 7)])
async def test_offsets_of_a_transaction_count_only_if_it_was_committed_and_their_log_is_whole(here, is_whole, offset):
    commits = [commit("billing", 7), commit("billing", 8, producer_id=1), commit("billing", 9, producer_id=2)]
    here.save(*commits, committing=[1], changed={OFFSETS_TOPIC: {"is_whole": is_whole}})
    await here.restore(topic="orders")
    assert here.offsets() == {("billing", "orders"): offset}


async def test_no_group_skips_new_records_because_it_has_read_lost_ones(here):
    here.save(commit("ahead", 15), commit("behind", 5), changed={"orders": {"end": 20, "is_whole": False}})
    await here.restore(topic="orders")
    assert here.offsets() == {("ahead", "orders"): 20 + UNUSED_OFFSETS_MIN, ("behind", "orders"): 5}
    assert [(job.end, job.is_whole) for job in here.sent("FillLogs")[0].jobs] == [(10, False)]


async def test_lost_offsets_stop_a_restore_until_the_same_one_is_repeated_with_consent(here):
    here.save()
    here.lose(0)
    await here.begin(topic="orders")
    assert (await refusal(here.begin("early", topic="orders", allows_partial=True))).code is ErrorCode.POLICY_VIOLATION
    assert ((await here.work()).state, here.restorer.describe().is_stuck) == (RestoreState.RUNNING, True)

    Backup(here.bucket, "other").add(NOW_MS, "orders")
    source = RestoreBackup(restore_id="").source
    ours, other = replace(source, cluster="lost"), replace(source, cluster="other")
    consent = {"topic": "orders", "allows_partial": True, "source": ours}
    for change in ({"allows_partial": False}, {"topic": "bills"}, {"new_name": "copy"}, {"source": other}):
        assert (await refusal(here.begin("second", **consent | change))).code is ErrorCode.POLICY_VIOLATION, change

    restore = await here.restore(restore_id="second", **consent)
    assert (restore.state, restore.report.is_complete) == (RestoreState.DONE, False)
    assert restore.report.notes[-1].startswith("groups may have wrong offsets")


@pytest.mark.parametrize("allows_partial", [False, True])
async def test_lost_records_are_skipped_only_with_consent_and_the_report_names_them(here, allows_partial):
    def fill(node_id, request):
        response = here.fill(node_id, request)
        (job,), (row,) = request.jobs, response.logs
        if any(each.size for each in job.pieces):
            row = replace(row, end=0, is_done=False, problem="an object is missing", is_damaged=True)
        return FillLogsResponse(logs=(row,))

    here.save()
    here.lose(1)
    here.answers["FillLogs"] = fill
    restore = await here.restore(topic="orders", allows_partial=allows_partial)
    assert here.names(are_closed=not allows_partial) == ["orders"]
    is_named = any(each.endswith("orders-0 offsets 0 to 9") for each in restore.report.notes)
    assert (is_named, restore.report.is_complete) == (allows_partial, not allows_partial)
