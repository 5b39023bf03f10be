"""A backlog is a problem once it is larger than the free space of its disk."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.shares.backlogs import Backlogs, endangers
from raftkafka.model.api.share_state import DescribedSharePartition, RecordState, UnfinishedRecords
from raftkafka.model.disk_room import DiskRoom, size_text
from tests.unit.broker.replication.lone_replica import LoneReplica

GIB = 1 << 30


class Node:
    """One replica with ten equal records, and the leader that knows the start offsets of its groups."""

    def __init__(self, replica):
        self.replica, self.starts, self.asked = replica, {}, 0
        replica.become()
        for _ in range(10):
            replica.produce(b"job")
        self.record_bytes = replica.log.size_bytes // 10
        self.backlogs = Backlogs(lambda: [replica], self)

    async def ask_leaders(self, group_id, keys, *, include_records):
        self.asked += 1
        if group_id not in self.starts:
            return {}
        (key,), start = keys, self.starts[group_id]
        first = UnfinishedRecords(first_offset=start, last_offset=start, state=RecordState.AVAILABLE, delivery_count=1)
        unfinished = (first,) if start < 10 else ()
        return {key: DescribedSharePartition(topic_id=key[0], partition=0, next_offset=10, unfinished=unfinished)}

    async def causes(self, *, free_records):
        self.replica.space.room = lambda: DiskRoom(20 * self.record_bytes, free_records * self.record_bytes, 0)
        await self.backlogs.check()
        return [each.causes[0] for each in node_problems().current(TaskKind.BACKLOGS)]

    def size(self, records):
        return size_text(records * self.record_bytes)


@pytest.mark.parametrize(
    ("size_bytes", "free_bytes", "is_problem"),
    [(50 * GIB, 50 * GIB, False), (50 * GIB + 1, 50 * GIB, True), (GIB, 0, False), (GIB + 1, 0, True)],
)
def test_the_rule(size_bytes, free_bytes, is_problem):
    assert endangers(size_bytes, DiskRoom(100 * GIB, free_bytes, 0)) == is_problem


async def test_the_problem_names_the_slowest_group_and_ends_with_the_backlog():
    node = Node(await LoneReplica.open(retention_share_groups="quick,slow"))
    node.starts = {"quick": 10, "slow": 4}
    assert (await node.causes(free_records=10), node.asked) == ([], 0)
    assert await node.causes(free_records=6) == []
    (cause,) = await node.causes(free_records=5)
    assert cause.startswith(f"retention must keep {node.size(6)}, and only {node.size(5)} are free: ")
    assert cause.endswith(f": {node.replica} keeps {node.size(6)} for share group slow")
    node.starts["slow"] = 10
    assert await node.causes(free_records=0) == []


async def test_a_follower_reports_all_records_of_a_group_without_a_start_offset():
    node = Node(await LoneReplica.open(retention_share_groups="absent"))
    node.replica.become(leader=2, leader_epoch=1)
    (cause,) = await node.causes(free_records=9)
    assert cause.endswith(f"keeps {node.size(10)} for share group absent")


async def test_a_schedule_is_reported_from_its_oldest_waiting_record_on():
    node = Node(await LoneReplica.open())
    node.replica.log.reconfigure(replace(node.replica.log.config, schedule_target="mails"))
    node.replica.log.cleanup.kept_from = lambda: 3
    (cause,) = await node.causes(free_records=6)
    assert cause.endswith(f"keeps {node.size(7)} for its delayed records")


@pytest.mark.parametrize("config", [{}, {"retention_share_groups": "g", "is_tiered": True, "uploads": True}])
async def test_logs_that_can_leave_the_disk_are_no_backlog(config):
    assert await Node(await LoneReplica.open(**config)).causes(free_records=0) == []
