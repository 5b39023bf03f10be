"""The controller returns the vote to a voter with a new disk: when it is safe, and also across a failover."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.broker.controller.fencing import Fencing
from raftkafka.metadata.commands import InitializeCluster, SetUpkeep
from raftkafka.metadata.upkeep import ReturningVoter
from raftkafka.model.api.quorum import RemoveRaftVoter
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SUPPORTED
from raftkafka.model.ids import NodeId, RaftIndex
from raftkafka.ports.consensus import RaftVoter, VoterState

LONG_S = 60


class Cluster:
    """Gives the world's Raft a voter set with disks. Node 1 is the controller."""

    def __init__(self, world, voters: int) -> None:
        self.world, self.raft = world, world.consensus
        self.disks = dict.fromkeys(range(1, voters + 1), 0)
        self.votes = dict(self.disks)
        self.changes: list[str] = []
        self.unreachable: set[int] = set()
        self.lagging: set[int] = set()
        self.raft.linked = dict.fromkeys(self.disks, True)
        for name in ("voters", "is_connected", "locate", "add_voter", "remove_voter"):
            setattr(self.raft, name, getattr(self, name))
        world.peers.alive = lambda node: True
        world.commit(InitializeCluster(cluster_id="cluster", feature_level=SUPPORTED.highest))
        world.start_brokers(*self.disks)
        self.raft.elect(1)

    def voters(self):
        return tuple(
            VoterState(
                node_id=node,
                match_index=RaftIndex(-1),
                connected=self.is_connected(node),
                has_vote=self.is_connected(node) and disk == self.disks[node],
            )
            for node, disk in sorted(self.votes.items())
        )

    def is_connected(self, node):
        return self.raft.linked[node]

    async def locate(self, node, last=None):
        await asyncio.sleep(0.1)
        return None if node in self.unreachable else RaftVoter(node_id=node, host=f"node{node}", port=9093)

    async def add_voter(self, voter, *, timeout_s):
        if voter.node_id in self.lagging:
            await asyncio.sleep(timeout_s)
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT)
        self.votes[voter.node_id] = self.disks[voter.node_id]
        self.changes.append(f"+{voter.node_id}")

    async def remove_voter(self, node, directory_id=b"", *, timeout_s):
        del self.votes[node]
        self.changes.append(f"-{node}")

    def new_disk(self, node: int, *, registers: bool = True) -> None:
        self.disks[node] += 1
        self.raft.link(node, True)
        if registers:
            self.world.restart(node, self.disks[node])

    async def halfway(self, node: int) -> None:
        """The node loses its disk and its old vote, and lags."""
        self.lagging.add(node)
        self.new_disk(node)
        await self.settled()
        assert node not in self.votes

    async def settled(self) -> tuple[str, list[int]]:
        """The changes of the voters so far, and the nodes that wait for their vote."""
        await asyncio.sleep(LONG_S)
        return " ".join(self.changes), [each.node_id for each in self.world.store.image.upkeep.returning]


@pytest.fixture
def start(make_world):
    async def start(voters=3, *, automatic=True):
        world = make_world(controller={"broker_session_timeout_ms": 400_000, "auto_balance_enable": automatic})
        cluster = Cluster(world, voters)
        await world.until(lambda: world.controller.active)
        return cluster

    return start


async def test_new_disks_get_their_votes_one_at_a_time(start):
    cluster = await start(5)
    cluster.new_disk(4)
    cluster.new_disk(5)
    assert await cluster.settled() == ("-4 +4 -5 +5", [])


async def test_it_needs_the_setting(start):
    cluster = await start(automatic=False)
    cluster.new_disk(3)
    assert await cluster.settled() == ("", [])


async def test_a_second_process_with_the_id_of_a_running_voter_takes_no_vote(start):
    cluster = await start()
    cluster.new_disk(3, registers=False)
    assert await cluster.settled() == ("", [])


async def test_the_old_vote_stays_while_the_node_cannot_be_reached(start):
    cluster = await start()
    cluster.unreachable.add(3)
    cluster.new_disk(3)
    assert await cluster.settled() == ("", [])
    cluster.unreachable.clear()
    assert await cluster.settled() == ("-3 +3", [])


async def test_nothing_is_removed_without_a_majority_of_working_votes(start):
    cluster = await start()
    cluster.raft.link(2, False)
    cluster.new_disk(3)
    assert await cluster.settled() == ("", [])
    cluster.raft.link(2, True)
    assert await cluster.settled() == ("-3 +3", [])


@pytest.mark.long
async def test_the_next_controller_finishes_the_job(start):
    cluster = await start()
    await cluster.halfway(3)
    cluster.raft.elect(None)
    cluster.lagging.clear()
    assert await cluster.settled() == ("-3", [3])
    cluster.raft.elect(1)
    # The new controller did not see the node register, so it waits until the registration has outlived a session.
    for _ in range(6):
        for node in cluster.disks:
            cluster.world.controller.service(Fencing).heard(NodeId(node))
        await cluster.settled()
    assert await cluster.settled() == ("-3 +3", [])


@pytest.mark.long
async def test_a_node_that_vanishes_halfway_blocks_no_other_and_may_return_with_yet_another_disk(start):
    cluster = await start(5)
    await cluster.halfway(5)
    cluster.new_disk(4)
    assert await cluster.settled() == ("-5 -4 +4", [5])
    cluster.raft.link(5, False)
    cluster.lagging.clear()
    assert await cluster.settled() == ("-5 -4 +4", [5])
    cluster.new_disk(5)
    assert await cluster.settled() == ("-5 -4 +4 +5", [])


@pytest.mark.long
async def test_the_voters_do_not_shrink_below_a_majority_of_the_intended_set(start):
    cluster = await start(5)
    await cluster.halfway(5)
    await cluster.halfway(4)
    cluster.new_disk(3)
    assert await cluster.settled() == ("-5 -4", [4, 5])
    cluster.lagging.clear()
    await cluster.settled()
    assert cluster.votes == cluster.disks


async def test_an_operator_removes_a_returning_voter_for_good(start):
    cluster = await start()
    await cluster.halfway(3)
    await cluster.world.controller.handle(RemoveRaftVoter(voter_id=NodeId(3)))
    cluster.lagging.clear()
    assert await cluster.settled() == ("-3", [])


@pytest.mark.long
async def test_a_broker_that_is_being_removed_gets_no_vote(start):
    cluster = await start()
    cluster.unreachable.add(3)
    cluster.new_disk(3)
    goals = cluster.world.store.image.upkeep
    returning = (ReturningVoter(node_id=NodeId(3), host="node3", port=9093),)
    # A replica keeps the broker in the cluster.
    cluster.world.create("orders", 3)
    cluster.world.commit(SetUpkeep(replaces=goals, upkeep=replace(goals, removing=(NodeId(3),), returning=returning)))
    cluster.unreachable.clear()
    changes, waiting = await cluster.settled()
    assert ("+3" not in changes, waiting) == (True, [])
