"""Voters whose addresses change: the cluster finds them through the log or the settings, and updates the log."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.adapters.raft.directory import WITHOUT_VOTE_FILE
from raftkafka.broker.membership.own_history import RUNBOOK
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import NotLeaderError, OutcomeUnknownError, RaftVoter
from tests.simulation.raft.steps import elected, formed, others, propose
from tests.simulation.raft.world import World


def logged(world: World, node_id: int) -> list[tuple[int, str, int]]:
    """The addresses of the voters in the log of a node."""
    consensus = world.nodes[node_id].consensus
    assert consensus is not None
    return [(each.node_id, each.host, each.port) for each in consensus._book.current]


async def follows(world: World) -> None:
    """Wait until there is a leader, all voters are connected to it, and every log has the current addresses."""
    await elected(world)

    def settled() -> bool:
        leader = world.leader()
        if leader is None or not all(state.has_vote for state in leader.consensus.voters()):
            return False
        present = [(state.node_id, *world.addresses[state.node_id]) for state in leader.consensus.voters()]
        return all(logged(world, each.node_id) == present for each in world.up())

    await world.until(settled, timeout_s=15, what="the log has the present addresses")


def test_voters_that_move_one_after_the_other_keep_their_votes():
    world = World(seed=1)

    async def scenario():
        await formed(world)
        await follows(world)
        for node_id in (3, 2, 1):
            world.kill(node_id)
            world.move(node_id, f"node{node_id}", 9100 + node_id)
            await world.boot(node_id)
            await follows(world)
        # The settings of node 3 are older than two of the moves.
        assert {each.port for each in world.files[3]} == {9093, 9103}
        await propose(world, await elected(world), b"after")

    world.run(scenario())


@pytest.mark.parametrize("first", ["new-node", "10.0.0.node"])
def test_all_voters_move_at_once_and_back(first):
    world = World(seed=2)

    async def scenario():
        await formed(world)
        await follows(world)
        for host in (first, "node"):
            for node_id in world.nodes:
                world.kill(node_id)
            for node_id in world.nodes:
                world.move(node_id, f"{host}{node_id}", 9093)
            for node_id in world.nodes:
                world.rewrite_settings(node_id)
                await world.boot(node_id)
            await follows(world)
        await propose(world, await elected(world), b"after")

    world.run(scenario())


@pytest.mark.parametrize("away", [1, 2, 3])
def test_a_voter_that_was_down_during_the_moves_is_found_with_its_old_settings(away):
    world = World(seed=3)

    async def scenario():
        await formed(world)
        await follows(world)
        world.kill(away)
        moved = [node_id for node_id in world.nodes if node_id != away]
        for node_id in moved:
            world.kill(node_id)
            world.move(node_id, f"node{node_id}", 9100)
        for node_id in moved:
            world.rewrite_settings(node_id)
            await world.boot(node_id)
        await elected(world)
        assert {each.port for each in world.files[away]} == {9093}
        await world.boot(away)
        await follows(world)

    world.run(scenario())


def test_a_voter_that_no_settings_name_is_followed_by_the_port_it_listens_at():
    world = World(seed=4, observers=1)

    async def scenario():
        leader = await formed(world)
        await follows(world)
        voter = RaftVoter(node_id=NodeId(4), host="node4", port=9093)
        await world.inside(leader.node_id, leader.consensus.add_voter(voter, timeout_s=5))
        for host in ("node4", ""):
            world.kill(4)
            world.move(4, "node4", world.addresses[4][1] + 1)
            world.listening_host = {4: host}
            await world.boot(4)
            await follows(world)

    world.run(scenario())


def test_a_cluster_of_one_takes_voters_once_it_has_an_address():
    world = World(seed=7, nodes=1, observers=1)
    voter = RaftVoter(node_id=NodeId(2), host="node2", port=9093)

    async def scenario():
        world.files[1] = ()
        leader = await formed(world)
        with pytest.raises(ApiError, match="name it in controller") as refused:
            await world.inside(1, leader.consensus.add_voter(voter, timeout_s=5))
        assert refused.value.code is ErrorCode.INVALID_REQUEST
        world.kill(1)
        world.rewrite_settings(1)
        await world.boot(1)
        leader = await elected(world)
        await world.inside(1, leader.consensus.add_voter(voter, timeout_s=5))
        await follows(world)
        await propose(world, await elected(world), b"two")

    world.run(scenario())


def test_an_address_at_which_another_node_answers_stays_out_of_the_log():
    world = World(seed=5)

    async def scenario():
        await formed(world)
        await follows(world)
        world.kill(3)
        wrong = [replace(each, host="node2") if each.node_id == 3 else each for each in world.voters]
        world.files[3] = tuple(wrong)
        await world.boot(3)
        await asyncio.sleep(8)
        await follows(world)

    world.run(scenario())


def test_emptied_voters_that_got_the_log_from_the_last_leader_name_the_runbook():
    world = World(seed=8)

    async def scenario():
        leader = await formed(world)
        await follows(world)
        emptied = others(world, leader)
        for node in emptied:
            world.kill(node.node_id)
            world.replace_disk(node.node_id)
        for node in emptied:
            await world.boot(node.node_id)
        await world.until(lambda: any(node.consensus.has_lost_vote for node in emptied), what="the copy of the log")
        await asyncio.sleep(3)
        assert world.leader() is None
        for node in world.up():
            assert RUNBOOK in node.consensus.waiting_for

    world.run(scenario())


def test_a_leader_that_reaches_only_a_voter_without_a_vote_leads_no_longer():
    world = World(seed=8)

    async def scenario():
        leader = await formed(world)
        await follows(world)
        replaced, other = others(world, leader)
        world.kill(replaced.node_id)
        world.replace_disk(replaced.node_id)
        await world.boot(replaced.node_id)
        await world.until(lambda: [each.has_vote for each in leader.consensus.voters()].count(False) == 1)
        await asyncio.sleep(3)
        assert leader.consensus.is_leader, "two of three are a majority"
        world.kill(other.node_id)
        await world.until(lambda: not leader.consensus.is_leader, timeout_s=2, what="stepping down")
        assert leader.consensus.waiting_for == (
            f"waiting for a majority: connected to 1 of 2 other voters (missing {other.node_id}@node{other.node_id}:9093; "
            f"without a vote, since their Raft files are new: {replaced.node_id})"
        )
        await world.boot(other.node_id)
        await propose(world, await elected(world), b"after")

    world.run(scenario())


def test_a_voter_that_has_lost_its_promises_votes_for_nobody():
    """Until the log records directory ids, a new directory could be mistaken for the old one."""
    world = World(seed=6)

    async def scenario():
        for node_id in (1, 2):
            await world.boot(node_id)
        leader = await elected(world)
        await propose(world, leader, b"one")
        other = next(each for each in others(world, leader) if each.is_up)
        world.kill(other.node_id)
        world.replace_disk(other.node_id)
        other.disk.make_dir(f"/raft{other.node_id}")
        other.disk.write_atomic(f"/raft{other.node_id}/{WITHOUT_VOTE_FILE}", b"")
        world.kill(leader.node_id)
        await world.boot(other.node_id)
        await world.boot(3)
        # Two of three nodes are up: one has lost the entry, and the other never received it.
        await asyncio.sleep(5)
        assert world.leader() is None
        with pytest.raises((NotLeaderError, OutcomeUnknownError)):
            await propose(world, world.nodes[3], b"two")
        await world.boot(leader.node_id)
        leader = await elected(world)
        await world.until(lambda: [len(each.machine.log) for each in world.up()] == [1, 1, 1])

    world.run(scenario())
