"""`rk backup status` shows how far a restore is, and a problem for just as long as it lasts."""

from __future__ import annotations

import asyncio
import logging

import pytest

from raftkafka.broker.jobs.problems import STALL_S, Symptom, node_problems
from raftkafka.metadata.commands import DeleteTopic
from raftkafka.metadata.decide import restoring_topics
from raftkafka.model.backup import RestoreState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.services.backup.controller import restore_retention, restore_start
from raftkafka.services.backup.controller.restore import RETRIES, describe_stored
from tests.unit.services.backup.controlled import topic
from tests.unit.services.backup.restoring import NOW_MS, commit
from tests.unit.services.backup.saved_logs import PREFIX, Saved, batch

UNFINISHED = {"end": 10, "is_done": False}


class Watched(Saved):
    def keep(self, log=None, *, partitions=1, **fields):
        self.orders = log or self.log()
        self.lost.add(NOW_MS, topic("orders", partitions=partitions), trails={"orders": self.orders}, **fields)

    async def status(self):
        """The problem after the next retry, and whether it needs the operator."""
        await asyncio.sleep(RETRIES.max_s)
        described = self.restorer.describe()
        return described.problem, described.is_stuck

    def fail_reads_of(self, name):
        self.bucket.fails = lambda _, wanted: wanted == name


@pytest.fixture
async def here():
    here = Watched()
    yield here
    await here.tasks.stop()


async def test_the_progress_comes_from_the_leaders_and_in_the_end_from_the_report(here):
    def progress(described):
        return described.copied_bytes, described.finished_partitions

    here.keep(partitions=2)
    size = here.orders.size_from(0)
    here.reports[1] = UNFINISHED
    running = await here.restore()
    assert (progress(here.restorer.describe()), progress(describe_stored(running))) == ((size + size // 3, 1), (0, 0))
    assert not restoring_topics.awaits_group_offsets(here.image.topic_by_name("orders"))
    here.reports = {}
    done = await here.work()
    assert (progress(describe_stored(done)), done.report.notes) == ((2 * size, 2), running.report.notes)


async def test_a_problem_of_a_partition_ends_with_its_cause_and_only_damage_needs_the_operator(here):
    here.keep()
    here.reports[0] = UNFINISHED | {"problem": "it is slow"}
    await here.restore()
    assert await here.status() == ("orders-0: it is slow", False)
    here.reports[0] = UNFINISHED | {"problem": "an object is missing", "is_damaged": True}
    assert (await here.status())[1]
    here.reports[0] = UNFINISHED
    assert await here.status() == (None, False)


async def test_a_failure_of_the_store_ends_once_the_restore_point_is_read(here):
    async def hang(*_):
        await asyncio.sleep(60)

    here.keep()
    await here.begin()
    here.fail_reads_of(here.lost.newest.id.name(PREFIX))
    await here.work()
    problem, is_stuck = await here.status()
    assert (problem.endswith("no answer in time"), is_stuck) == (True, False)
    here.fail_reads_of(None)
    here.answers["FillLogs"] = hang
    assert await here.status() == (None, False)


async def test_a_restore_is_no_longer_stuck_once_the_object_is_back(here):
    offsets = here.log(commit("billing", 7))
    here.lost.add(NOW_MS, "orders", OFFSETS_TOPIC, trails={OFFSETS_TOPIC: offsets})
    here.remove(offsets, 0)
    here.answers["RestoreGroups"] = lambda *_: None
    await here.restore(topic="orders")
    assert (await here.status())[1]
    here.put_back()
    assert await here.status() == ("node 2 does not answer", False)


@pytest.mark.parametrize("fails", ["store", "metadata"])
async def test_a_failing_last_step_is_one_lasting_problem_although_each_retry_passes_the_others(here, fails):
    def refuse_last_decisions():
        if here.requests:
            here.requests.clear()
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "no answer in time")

    here.keep()
    if fails == "store":
        here.fail_reads_of(here.name_of(here.orders, 0))
    else:
        here.before_decision = refuse_last_decisions
    await here.restore()
    await asyncio.sleep(16)
    assert [each.causes[0].endswith("no answer in time") for each in node_problems().current()] == [True]


@pytest.mark.parametrize("setback", ["a partition fails", "the topic is deleted"])
async def test_a_failure_of_the_last_step_is_forgotten_if_logs_must_be_filled_again(here, setback):
    here.keep()
    here.fail_reads_of(here.name_of(here.orders, 0))
    await here.restore()
    if setback == "a partition fails":
        here.reports[0] = UNFINISHED | {"problem": "it is slow"}
        await here.status()
    else:
        here.apply(DeleteTopic(topic_id=here.key().topic_id))
    here.reports[0] = UNFINISHED
    assert await here.status() == (None, False)


@pytest.mark.parametrize(
    ("report", "symptoms"),
    [
        (lambda step: {"end": 10}, [Symptom.STALL]),
        (lambda step: {"end": 10 + step}, []),
        (lambda step: {"end": 10, "problem": "it is slow"}, [Symptom.ERROR]),
    ],
    ids=["standing", "growing", "failing"],
)
async def test_only_logs_that_stand_still_without_a_known_cause_are_a_stall(here, report, symptoms):
    async def slowly(node_id, request):
        await asyncio.sleep(STALL_S / 4)
        here.reports[0] = UNFINISHED | report(len(here.requests))
        return here.append(node_id, request)

    here.keep()
    here.answers["FillLogs"] = slowly
    await here.begin()
    await here.work(2 * STALL_S)
    assert [each.key.symptom for each in node_problems().current()] == symptoms


async def test_a_topic_that_is_deleted_while_it_is_filled_is_created_again(here):
    here.keep()
    here.reports[0] = UNFINISHED
    await here.restore()
    here.apply(DeleteTopic(topic_id=here.key().topic_id))
    here.reports = {}
    await here.status()
    assert here.names(are_closed=False) == ["orders"]


async def test_a_cluster_that_has_only_the_restored_topics_misses_none(here):
    here.apply(DeleteTopic(topic_id=here.key(OFFSETS_TOPIC).topic_id))
    here.keep()
    here.reports[0] = UNFINISHED
    await here.restore()
    assert (list(here.image.topic_ids), await here.status()) == (["orders"], (None, False))


async def test_many_topics_are_created_in_several_decisions(here, monkeypatch):
    monkeypatch.setattr(restore_start, "TOPICS_AT_ONCE", 1)
    here.lost.add(NOW_MS, "a", "b", "c", trails=dict.fromkeys("abc", here.log(count=1)))
    assert ((await here.restore()).state, here.names(are_closed=False)) == (RestoreState.DONE, ["a", "b", "c"])


@pytest.mark.parametrize("is_complete", [False, True])
async def test_consent_alone_makes_no_restore_partial_but_its_restore_point_does(here, is_complete):
    here.keep(is_complete=is_complete)
    assert (await here.restore(allows_partial=True)).report.is_complete == is_complete


async def test_the_age_of_a_log_with_a_gap_is_that_of_its_first_restored_record(here):
    here.keep()
    here.remove(here.orders, 0)
    assert (await here.restore(allows_partial=True)).state is RestoreState.DONE
    assert "retention.ms" not in here.image.topic_by_name("orders").configs


async def test_offsets_in_a_store_that_is_unmounted_are_not_taken_for_lost(here):
    def unmount(_, name):
        if name == here.name_of(offsets, 0):
            here.bucket.objects.clear()

    offsets = here.log(commit("billing", 7))
    here.lost.add(NOW_MS, "orders", OFFSETS_TOPIC, trails={OFFSETS_TOPIC: offsets})
    here.bucket.fails = unmount
    await here.restore(topic="orders", allows_partial=True)
    assert restoring_topics.awaits_group_offsets(here.image.topic_by_name("orders"))


async def test_each_raised_retention_is_in_the_report_or_in_the_log(here, monkeypatch, caplog):
    monkeypatch.setattr(restore_retention, "TOPICS_NAMED_MAX", 1)
    caplog.set_level(logging.INFO, "raftkafka.backup")
    here.lost.add(NOW_MS, "a", "b", trails=dict.fromkeys("ab", here.log(batch(0, 1))))
    notes = (await here.restore()).report.notes
    assert [f" {each} (retention.ms=" in notes[-1] for each in "ab"] == [True, False]
    assert [f" {each} (retention.ms=" in caplog.text for each in "ab"] == [False, True]


@pytest.mark.parametrize("is_taken", [False, True])
async def test_a_topic_that_is_deleted_at_the_last_moment_gives_its_retention_to_no_other(here, is_taken):
    def replace_topic():
        if here.requests:
            here.apply(DeleteTopic(topic_id=here.key().topic_id))
            if is_taken:
                here.create("orders", (1,))

    here.keep(here.log(batch(0, 1)))
    here.before_decision = replace_topic
    assert (await here.restore(topic="orders")).state is RestoreState.DONE
    assert [each.configs for each in here.image.topics.values()] == [{}] * (1 + is_taken)
