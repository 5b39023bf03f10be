"""A cut has an end for each log, noted while all commits were held. Otherwise it says what it lacks (O11)."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.rules.transactions.transaction import TransactionState
from raftkafka.coordinators.transactions.backup_hold import CommitHold
from raftkafka.model.api.backup_steps import CutLog, CutLogs, CutLogsResponse, CutStep
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.services.backup.controller.consistent_cut import OUTSIDE_HOLD_S, take_cut
from raftkafka.services.backup.leader.compaction_brake import Brakes
from raftkafka.services.backup.leader.consistent_cut import Cutter
from tests.unit.services.backup.controlled import Controlled, refusal

READY, HOLD, OFFSETS, LOGS, RELEASE = CutStep
HOLD_S = 0.25

# The controller


@pytest.fixture
async def here():
    here = Controlled()
    here.create("orders", (1, 2))
    here.create(TRANSACTIONS_TOPIC, (2,))
    return here


async def cut_of(here):
    return await take_cut(here.context, here.services, HOLD_S)


async def test_all_nodes_finish_each_step_before_the_next_begins(here):
    finished = []

    async def answer(node_id, request):
        await asyncio.sleep(node_id / 10)
        finished.append(request.step)
        here.time_ms += 1
        return here.cut(node_id, request)

    here.answers["CutLogs"] = answer
    began_ms = here.time_ms
    cut = await cut_of(here)
    assert finished == [step for step in (READY, HOLD, OFFSETS, LOGS, RELEASE) for _ in (1, 2)]
    assert (cut.problem, cut.time_ms - began_ms, sorted(cut.committing)) == (None, 8, [101, 102])
    assert {key: row.end for key, row in cut.logs.items()} == {here.key(): 10}
    assert {each.hold_ms for each in here.sent("CutLogs")} == {250}


@pytest.mark.parametrize("step", CutStep)
async def test_a_node_that_misses_a_step_reports_nothing_and_only_steps_outside_the_hold_may_be_slow(here, step):
    async def answer(node_id, request):
        await asyncio.sleep(delay_s if (node_id, request.step) == (2, step) else 0)
        return here.cut(node_id, request)

    here.answers["CutLogs"] = answer
    limit_s = OUTSIDE_HOLD_S if step in (READY, RELEASE) else HOLD_S
    delay_s = limit_s - 0.01
    assert (await cut_of(here)).problem is None
    delay_s = limit_s + 0.01
    cut = await cut_of(here)
    assert cut.problem.startswith(f"{TRANSACTIONS_TOPIC}-0 lacks in-sync replicas or is not ready on node 2")
    assert (cut.logs[here.key()].end, cut.committing) == (10, [101])


async def test_no_commit_waits_for_a_fenced_node_and_the_first_partition_without_a_leader_is_named(here):
    here.create("bills", (2,))
    here.fence(2)
    cut = await cut_of(here)
    assert (cut.problem, cut.logs[here.key("bills")]) == (f"{TRANSACTIONS_TOPIC}-0 has no leader", None)
    assert {node_id for node_id, _ in here.requests} == {1}


async def test_a_silent_node_0_is_not_taken_for_no_leader(here):
    here.start(0)
    here.create("bills", (0,))
    here.answers["CutLogs"] = lambda node_id, request: here.cut(node_id, request) if node_id else None
    assert "is not ready on node 0" in (await cut_of(here)).problem


async def test_the_report_of_a_leader_that_was_replaced_during_the_cut_does_not_count(here):
    async def barrier(**_):
        here.change("orders", leader=2)

    here.barrier = barrier
    cut = await cut_of(here)
    assert (cut.logs, cut.problem.startswith("orders-0")) == ({here.key(): None}, True)


async def test_a_deposed_controller_gets_no_cut(here):
    here.is_controller = False
    assert (await refusal(cut_of(here))).code is ErrorCode.NOT_CONTROLLER


# A node


def replica(name, *, leads=True, compacts=False):
    """Its leader epoch 3 has begun at offset 10, which is its high watermark."""
    log = SimpleNamespace(
        config=SimpleNamespace(compacts=compacts, is_schedule=name.startswith("__schedule.")),
        cleanup=SimpleNamespace(reach=4, brake=None),
        epochs=SimpleNamespace(epoch_at=lambda offset: 2 if offset < 10 else 3),
        size_bytes=100,
    )
    offsets = {"earliest_offset": 1, "last_stable_offset": 8, "high_watermark": 10}
    leader = SimpleNamespace(epoch_start_offset=10) if leads else None
    key = TopicIdPartition(name.encode(), 0)
    return SimpleNamespace(topic=name, topic_partition=key, log=log, leader=leader, leader_epoch=3, **offsets)


class Coordinator(list):
    hold = None


class Node:
    """It leads `orders`, and a partition of each internal topic. Producer 7 is committing."""

    def __init__(self):
        self.orders, self.offsets, states = map(replica, ("orders", OFFSETS_TOPIC, TRANSACTIONS_TOPIC))
        self.replicas = [self.orders, self.offsets, states]
        self.shard = SimpleNamespace(is_loaded=True, committing={"shop": 7})
        self.shard.log = SimpleNamespace(is_led=True, partition=states)
        self.transactions = Coordinator([self.shard])
        self.transactions.hold = CommitHold()
        self.cutter = Cutter(self, Brakes(interval_ms=10_000))

    async def take(self, *steps, cut_id=1):
        for step in steps:
            response = await self.cutter.step(CutLogs(broker_id=1, cut_id=cut_id, step=step, hold_ms=250))
        return response

    async def ends(self, *steps):
        return [(each.topic_id.decode(), each.end) for each in (await self.take(*steps)).logs]

    @property
    def holds_commits(self):
        return self.transactions.hold.defers(SimpleNamespace(state=TransactionState.PREPARE_COMMIT), lambda: None)


@pytest.fixture
async def node():
    return Node()


async def test_commits_are_held_from_the_hold_until_the_release(node):
    held = []
    for step in CutStep:
        response = await node.take(step)
        held.append(node.holds_commits)
    assert (held, response.committing) == ([False, True, True, True, False], (7,))
    wanted = CutLog(topic_id=b"", partition=0, leader_epoch=3, start=1, end=10, last_epoch=2, reach=4, size_bytes=100)
    assert [replace(each, topic_id=b"") for each in response.logs] == [wanted] * 3


async def test_the_offsets_of_groups_are_noted_before_the_logs_into_which_they_point(node):
    for step in (HOLD, OFFSETS, LOGS):
        await node.take(step)
        node.orders.high_watermark += 1
        node.offsets.high_watermark += 1
    assert await node.ends(RELEASE) == [(OFFSETS_TOPIC, 11), ("orders", 12), (TRANSACTIONS_TOPIC, 10)]


async def test_a_schedule_is_noted_before_its_target(node):
    node.replicas.append(schedule := replica("__schedule.orders"))
    for step in (HOLD, OFFSETS, LOGS):
        await node.take(step)
        node.orders.high_watermark += 1
        schedule.high_watermark += 1
    assert {("__schedule.orders", 11), ("orders", 12)} <= set(await node.ends(RELEASE))


async def test_only_a_leader_that_has_committed_what_it_took_over_reports_an_end(node):
    node.replicas.append(replica("followed", leads=False))
    node.orders.high_watermark = 9
    assert await node.ends(*CutStep) == [(OFFSETS_TOPIC, 10), (TRANSACTIONS_TOPIC, 10)]


@pytest.mark.parametrize("lapse", ["still loading", "deposed", "too slow"])
async def test_a_coordinator_vouches_only_for_commits_that_it_has_held_throughout(node, lapse):
    node.shard.is_loaded = lapse != "still loading"
    await node.take(HOLD, OFFSETS, LOGS)
    node.shard.is_loaded = True
    node.shard.log.is_led = lapse != "deposed"
    await asyncio.sleep(HOLD_S + 0.01 if lapse == "too slow" else HOLD_S - 0.01)
    assert await node.ends(RELEASE) == [(OFFSETS_TOPIC, 10), ("orders", 10)]


async def test_only_the_cut_of_the_last_hold_gets_a_report_and_only_once(node):
    await node.take(HOLD, OFFSETS, LOGS, cut_id=2)
    await node.take(HOLD)
    assert await node.take(OFFSETS, LOGS, RELEASE, cut_id=2) == CutLogsResponse()
    assert await node.ends(LOGS, RELEASE) == [("orders", 10), (TRANSACTIONS_TOPIC, 10)]
    assert await node.ends(LOGS, RELEASE) == []


async def test_a_cut_keeps_compaction_below_the_last_stable_offset(node):
    node.replicas.append(compacted := replica("compacted", compacts=True))
    await node.take(*CutStep)
    assert (compacted.log.cleanup.brake(), node.orders.log.cleanup.brake) == (8, None)
