"""The controller hands out a restore's pieces in order and within its budgets, and skips only damage that it has seen."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.metadata.commands import CreateMirroredTopic, CreateTopic, DeleteTopic
from raftkafka.metadata.links import Mirror
from raftkafka.model.api.log_dirs import DescribedLogDir, DescribeLogDirsResponse
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.ids import TopicIdPartition
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.backup.controller import restore_fill
from raftkafka.services.backup.controller.restore_fill import PAUSES, STEP_BYTES, Fills
from raftkafka.services.backup.controller.restore_gaps import REMEDY
from raftkafka.storage.backup.trail import Trail
from tests.unit.metadata.restoring import set_restore
from tests.unit.services.backup.controlled import topic
from tests.unit.services.backup.saved_logs import PREFIX, SAVED, Saved
from tests.unit.storage.backup.trails import row, trail

TOPIC_ID = b"n" * 16


class Filling(Saved):
    """Node 1 leads all partitions of `orders`, which have the same trail."""

    def fill_from(self, saved, *, partitions=1, replicas=(1,), accepts_gaps=False, next_offset=0):
        self.lost.add(1, topic("orders", partitions=partitions), trails={"orders": saved})
        created = CreateTopic(name="orders", topic_id=TOPIC_ID, partitions=(replicas,) * partitions, configs={})
        self.apply(set_restore(), CreateMirroredTopic(topic=created, mirror=Mirror(link=RESTORE_MARK)))
        keys = {TopicIdPartition(TOPIC_ID, at): SAVED._replace(partition=at) for at in range(partitions)}
        fields = {"prefix": PREFIX, "point": self.lost.newest, "saved_partitions": keys, "accepts_gaps": accepts_gaps}
        ends = {TOPIC_ID: (next_offset or saved.saved_end,) * partitions}
        self.fills = Fills(self.context, self.reader, next_offsets=ends, **fields)

    async def step(self):
        """The starts of the pieces that each partition gets. A gap appears as its range."""
        self.requests.clear()
        self.is_done = await self.fills.step("first")
        self.jobs = [job for request in self.sent("FillLogs") for job in request.jobs]
        return {
            job.partition: [each.start if each.size else range(each.start, each.end) for each in job.pieces]
            for job in self.jobs
        }

    async def steps(self, count):
        return [(await self.step()).get(0) for _ in range(count)]

    @property
    def gaps(self):
        return self.image.topic_by_name("orders").mirror.reason


@pytest.fixture
async def here():
    return Filling()


def large(size):
    return Trail(0, 40, True, rows=b"".join([row(start, size=size) for start in range(0, 40, 10)]))


# Budgets


async def test_each_step_continues_at_the_reported_end_until_the_leader_is_done(here):
    here.fill_from(large(STEP_BYTES // 2)._replace(start=5))
    seen = []
    for _ in range(3):
        pieces = await here.step()
        seen.append((pieces, [(job.offset, job.is_last) for job in here.jobs], here.fills.finished_count()))
        assert here.is_done == (not pieces)
    assert seen == [({0: [0, 10]}, [(5, False)], 0), ({0: [20, 30]}, [(20, True)], 1), ({}, [], 1)]


@pytest.mark.parametrize(
    ("size", "pieces"),
    [(STEP_BYTES // 4, {0: [0, 10], 1: [0, 10]}), (STEP_BYTES - 1, {0: [0], 1: [0]}), (STEP_BYTES, {0: [0]})],
)
async def test_partitions_share_the_bytes_of_a_request_until_it_is_full(here, size, pieces):
    here.fill_from(large(size), partitions=2)
    assert await here.step() == pieces


async def test_a_partition_that_fails_does_not_crowd_the_others_out_of_a_full_request(here, monkeypatch):
    monkeypatch.setattr(restore_fill, "STEP_PIECES", 2)
    here.fill_from(trail(0, 50), partitions=2)
    assert await here.step() == {0: [0, 10]}
    here.reports[0] = {"problem": "its disk fails"}
    assert [await here.step() for _ in range(2)] == [{0: [20, 30]}, {1: [0, 10]}]


async def test_markers_beyond_the_saved_end_move_no_job_beyond_it(here):
    here.fill_from(trail(0, 20))
    here.reports[0] = {"end": 22, "is_done": False}
    await here.steps(2)
    assert [(job.offset, job.pieces, job.is_last) for job in here.jobs] == [(20, (), True)]


async def test_only_a_job_without_pieces_moves_the_end_beyond_the_saved_one_and_finishes_the_log(here):
    here.fill_from(trail(0, 20), next_offset=500)
    seen = []
    for _ in range(2):
        await here.step()
        seen += [(job.offset, len(job.pieces), job.end, here.fills.finished_count()) for job in here.jobs]
    assert seen == [(0, 2, 20, 0), (20, 0, 500, 1)]


async def test_a_new_leader_with_a_shorter_log_gets_its_records_before_its_end_moves(here):
    here.fill_from(trail(0, 20), next_offset=500)
    await here.step()
    here.reports[0] = {"end": 10, "is_done": False}
    await here.step()
    await here.step()
    assert [(job.offset, len(job.pieces), job.end) for job in here.jobs] == [(10, 1, 20)]


async def test_a_partition_waits_for_room_on_its_followers_and_says_so(here):
    def report(node_id, _):
        disk = DescribedLogDir(log_dir="/d", partitions=(), total_bytes=1_000, usable_bytes=usable[node_id])
        return DescribeLogDirsResponse(log_dirs=(disk,))

    async def step():
        return await here.step(), (failure := here.fills.worst_failure()) and failure.cause

    usable = {1: 1_000, 2: 250}
    here.answers["DescribeLogDirs"] = report
    here.fill_from(trail(0, 40), replicas=(1, 2))
    assert await step() == ({0: [0, 10]}, None)
    usable[2] = 149
    assert await step() == ({0: []}, "orders-0: the disk of broker 2 is nearly full; free some space in /d")
    here.reports[0] = {"problem": "its own cause"}
    assert await step() == ({0: []}, "orders-0: its own cause")
    here.reports, usable[2] = {}, 150
    assert await step() == ({0: [20]}, None)


async def test_only_steps_without_growth_are_followed_by_ever_longer_pauses(here):
    here.fill_from(trail(0, 40))
    now, pauses_s = asyncio.get_running_loop().time, []
    for end, is_done in [(10, False)] * 3 + [(20, False)] * 2 + [(40, True)] * 2:
        here.reports[0], began = {"end": end, "is_done": is_done}, now()
        await here.step()
        pauses_s.append(now() - began)
    first_s, second_s = PAUSES.delay_s(1), PAUSES.delay_s(2)
    assert pauses_s == pytest.approx([0, first_s, second_s, 0, first_s, 0, 0])


# Failures


async def test_the_progress_outlasts_a_leader_that_does_not_answer(here):
    here.fill_from(trail(0, 40))
    for end, copied_bytes in ((0, 0), (30, 300)):
        here.reports[0] = {"end": end, "is_done": False}
        await here.step()
        assert here.fills.copied_bytes() == copied_bytes
    here.answers["FillLogs"] = lambda *_: None
    assert (await here.steps(2), here.fills.copied_bytes()) == ([[30], [30]], 300)
    assert here.fills.worst_failure() == ("orders-0: node 1 does not answer", False)


@pytest.mark.parametrize(("accepts_gaps", "advice"), [(False, f"; {REMEDY}"), (True, "")])
async def test_damage_is_reported_before_other_failures_with_the_option_that_skips_it(here, accepts_gaps, advice):
    log = here.log()
    here.fill_from(log, partitions=2, accepts_gaps=accepts_gaps)
    here.reports = {
        0: {"end": 0, "is_done": False, "problem": "orders-0 lacks an object", "is_damaged": True},
        1: {"end": 0, "is_done": False, "problem": "it is slow"},
    }
    await here.step()
    assert (here.fills.worst_failure(), here.gaps) == ((f"orders-0 lacks an object{advice}", True), "")


async def test_a_topic_that_is_deleted_is_not_finished(here):
    here.fill_from(trail(0, 10))
    await here.step()
    here.apply(DeleteTopic(topic_id=TOPIC_ID))
    await here.step()
    assert not here.is_done


async def test_a_store_that_fails_is_no_damage(here):
    here.fill_from(await here.remote_log(), accepts_gaps=True)
    here.bucket.fails = lambda *_: True
    await here.step()
    cause, is_damaged = here.fills.worst_failure()
    assert (cause.endswith("no answer in time"), is_damaged, here.gaps) == (True, False, "")


# Gaps


async def test_a_gap_is_skipped_once_after_the_metadata_has_named_it(here):
    log = here.log(count=4)
    here.remove(log, 0, 2)
    here.fill_from(log, accepts_gaps=True)
    assert (await here.steps(1), here.gaps) == ([[0, 10, 20, 30]], "orders-0 offsets 0 to 9")
    assert here.fills.worst_failure() is None
    assert await here.steps(5) == [[range(10)], [10, 20, 30], [range(20, 30)], [30], None]
    assert here.gaps == "orders-0 offsets 0 to 9, orders-0 offsets 20 to 29"


async def test_a_new_leader_with_a_shorter_log_gets_the_records_before_the_gap(here):
    log = here.log()
    here.remove(log, 1)
    here.fill_from(log, accepts_gaps=True)
    await here.step()
    here.reports[0] = {"end": 5}
    assert await here.steps(2) == [[range(10, 20)], [0, 10, 20]]


async def test_a_gap_grows_until_each_abort_marker_has_an_offset(here):
    log = here.log()
    here.remove(log, 0)
    here.fill_from(log, accepts_gaps=True)
    here.open_transactions = 16
    assert await here.steps(6) == [[0, 10, 20], [range(10)], [range(15)], [range(20)], [20], None]
    assert here.gaps == "orders-0 offsets 0 to 19"


async def test_a_gap_that_the_metadata_does_not_take_is_not_skipped(here):
    log = here.log(count=1)
    here.remove(log, 0)
    here.fill_from(log, accepts_gaps=True)
    here.before_decision = lambda: here.apply(DeleteTopic(topic_id=TOPIC_ID))
    await here.step()
    here.before_decision = lambda: None
    here.create("other", (1,))
    here.apply(CreateTopic(name="orders", topic_id=TOPIC_ID, partitions=((1,),), configs={}))
    assert await here.steps(1) == [[0]]


@pytest.mark.parametrize("is_away_first", [False, True], ids=["goes during the search", "returns during the search"])
async def test_a_store_that_is_unmounted_has_lost_no_records(here, is_away_first):
    def toggle(_, name):
        if name in here.removed and here.bucket.objects.pop(point_name, None) is None:
            here.bucket.objects[point_name] = b"point"

    log = here.log(count=1)
    here.remove(log, 0)
    here.fill_from(log, accepts_gaps=True)
    point_name = here.lost.newest.id.name(PREFIX)
    if is_away_first:
        del here.bucket.objects[point_name]
    here.bucket.fails = toggle
    with pytest.raises(BadObjectError):
        await here.step()
    assert here.gaps == ""


@pytest.mark.parametrize(
    ("generation", "steps", "gaps"),
    [
        (1, [[], None, [range(2)], [2, 4], None], "orders-0 offsets 0 to 1"),
        (2, [[0], None, [range(2, 4)], [4], None], "orders-0 offsets 2 to 3"),
    ],
)
async def test_a_lost_index_is_damage_only_once_the_log_is_known_to_end_there(here, generation, steps, gaps):
    log = await here.remote_log()
    here.remove_remote(generation, ".index")
    here.fill_from(log, accepts_gaps=True)
    assert (await here.steps(5), here.gaps, here.is_done) == (steps, gaps, True)


async def test_the_records_before_a_lost_index_are_restored_in_any_number_of_steps(here):
    log = await here.remote_log()
    here.remove_remote(3, ".index")
    here.fill_from(log)
    here.reports[0] = {"end": 2}
    assert (await here.steps(2), here.fills.worst_failure()) == ([[0, 2], [2]], None)
