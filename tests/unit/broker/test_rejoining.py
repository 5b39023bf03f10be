"""When a node that has started reports that it has taken its place again."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.metadata.commands import InitializeCluster, SetUpkeep
from raftkafka.metadata.upkeep import NO_UPKEEP, ReturningVoter
from raftkafka.model.errors import StorageError
from raftkafka.model.features import SUPPORTED
from raftkafka.model.ids import NodeId
from raftkafka.node.rejoining import FAULT_PATIENCE_S, Rejoining

READY = True, "ready"


class Node:
    """Node 1, with real metadata. The test sets the state of its vote and its logs."""

    def __init__(self, world) -> None:
        self.world = world
        world.commit(InitializeCluster(cluster_id="cluster", feature_level=SUPPORTED.highest))
        world.start_brokers(1, 2, 3)
        self.raft = SimpleNamespace(has_applied_voters=True, has_vote=True, has_lost_vote=False, voters=tuple)
        self.log = SimpleNamespace(offline=None, lacks_space=False)
        self.opening, self.refused = set(), set()
        self.rejoining = Rejoining(
            node_id=NodeId(1),
            returns_votes=True,
            store=world.store,
            consensus=self.raft,
            replicas=SimpleNamespace(get=lambda key: self.log),
            reconciler=SimpleNamespace(failed={}, is_pending=self.opening.__contains__),
            fetchers=SimpleNamespace(is_refused=self.refused.__contains__),
        )

    def restart(self) -> None:
        self.world.restart(1)
        self.rejoining.start()

    async def state(self) -> tuple[bool, str]:
        await asyncio.sleep(2)
        return self.rejoining.state


@pytest.fixture
async def node(make_world):
    made = Node(make_world())
    yield made
    made.rejoining.stop()


def behind(count: str) -> tuple[bool, str]:
    return False, f"catching up: not yet in sync in {count}"


async def test_it_must_be_in_all_isrs_at_one_time_and_later_lag_does_not_count(node):
    world = node.world
    first, second = world.create("first", 2, 1), world.create("second", 2, 1)
    node.restart()
    assert await node.state() == behind("2 partitions")
    world.set_isr(first, 2, 1)
    assert await node.state() == behind("1 partition")
    world.set_isr(first, 2)
    world.set_isr(second, 2, 1)
    assert await node.state() == behind("1 partition")
    world.set_isr(first, 2, 1)
    assert await node.state() == READY
    world.set_isr(first, 2)
    assert await node.state() == READY


async def test_a_fence_starts_the_wait_anew(node):
    key = node.world.create("orders", 2, 1)
    node.rejoining.start()
    assert await node.state() == READY
    node.world.fence(1)
    assert await node.state() == (False, "it is fenced")
    node.world.restart(1)
    assert await node.state() == behind("1 partition")
    node.world.delete(key)
    assert await node.state() == READY


async def test_a_leader_must_have_opened_its_log(node):
    node.opening.add(node.world.create("orders", 1))
    node.restart()
    assert await node.state() == behind("1 partition")
    node.opening.clear()
    assert await node.state() == READY


async def test_a_partition_without_a_leader_counts_once_it_has_one(node):
    world = node.world
    key = world.create("orders", 2, 1)
    world.fence(1)
    world.fence(2)
    node.restart()
    assert await node.state() == READY
    world.restart(2)
    assert await node.state() == behind("1 partition")
    world.set_isr(key, 2, 1)
    assert await node.state() == READY


async def test_a_replica_that_is_being_added_does_not_count(node):
    key = node.world.create("orders", 2)
    node.world.reassign(key, 2, 1)
    node.restart()
    assert node.world.store.image.partition(key).adding == (1,)
    assert await node.state() == READY


@pytest.mark.parametrize("fault", ["offline", "full", "leader"])
async def test_a_storage_fault_holds_it_up_for_a_while_and_stays_in_the_answer(node, fault):
    key = node.world.create("orders", 2, 1)
    node.log.offline = StorageError("I/O error") if fault == "offline" else None
    node.log.lacks_space = fault == "full"
    node.refused.update([key] if fault == "leader" else [])
    node.restart()
    await asyncio.sleep(FAULT_PATIENCE_S - 5)
    assert await node.state() == (
        False,
        "waiting for the logs of 1 partition, which this node or the leader cannot use",
    )
    await asyncio.sleep(5)
    assert await node.state() == (True, "ready, but a storage fault blocks 1 partition")


async def test_it_is_never_ready_between_the_loss_of_its_vote_and_the_return(node):
    raft = node.raft
    raft.has_vote, raft.has_lost_vote = False, True
    node.restart()
    assert "has not returned the vote yet" in (await node.state())[1]
    # The removal is in its log before the intent is in its image.
    raft.has_lost_vote = raft.has_applied_voters = False
    assert await node.state() == (False, "waiting for a change of the voters to be committed")
    returning = (ReturningVoter(node_id=NodeId(1), host="node1", port=9093),)
    node.world.commit(SetUpkeep(replaces=NO_UPKEEP, upkeep=replace(NO_UPKEEP, returning=returning)))
    raft.has_applied_voters = True
    assert await node.state() == (False, "waiting for its vote: the controller is returning it")
    raft.has_vote = True
    assert await node.state() == READY


async def test_an_observer_needs_no_vote(node):
    node.raft.has_vote = False
    node.restart()
    assert await node.state() == READY
