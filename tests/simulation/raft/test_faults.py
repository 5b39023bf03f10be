"""Random faults under random load: for every seed, Raft keeps its guarantees and recovers."""

from __future__ import annotations

import asyncio
import contextlib
import os
from random import Random

import pytest

from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.adapters.raft.network import PEER_DIAL_WAIT_S, REDIALS
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import NotLeaderError, OutcomeUnknownError, RaftVoter
from tests.simulation.raft.world import World

FAULTS_S = 12.0
QUIET_S = 6.0
SEARCH_S = (2 + 3) * (2 * PEER_DIAL_WAIT_S + REDIALS.max_s)
"""The longest search for a leader that has moved. The voter with the lower id pauses before each address: it tries two
to reach any peer, and three once that peer's hint has added the leader's present address."""
FIRST_SEED = int(os.environ.get("RAFTKAFKA_RAFT_FIRST_SEED", "0"))
SEEDS = int(os.environ.get("RAFTKAFKA_RAFT_SEEDS", "20"))
"""`make sim-raft SEEDS=n` runs more."""


async def client(world: World, random: Random, name: int) -> None:
    number = 0
    while True:
        leader = world.leader()
        if leader is not None and leader.consensus is not None:
            number += 1
            command = b"%d-%06d" % (name, number) + bytes([97 + number % 26]) * random.choice([0, 0, 20, 400])
            try:
                index = await world.inside(
                    leader.node_id, leader.consensus.propose(command, timeout_s=1.0), timeout_s=1.5
                )
                world.acknowledged[command] = index
            except NotLeaderError:
                world.refused.add(command)
            except OutcomeUnknownError, TimeoutError:
                pass
        await asyncio.sleep(random.choice([0.001, 0.01, 0.05]))


async def faults(world: World, random: Random) -> None:
    """Inject faults until cancelled; each heals automatically."""
    ids = list(world.nodes)
    background: set[asyncio.Task[None]] = set()

    def ended(task: asyncio.Task[None]) -> None:
        background.discard(task)
        if not task.cancelled() and task.exception() is not None:
            world.errors.append(f"{world.loop.now:.3f} a fault could not heal: {task.exception()!r}")

    def later(delay_s: float, work: object) -> None:
        async def wait() -> None:
            await asyncio.sleep(delay_s)
            result = work()  # type: ignore[operator]
            if asyncio.iscoroutine(result):
                await result

        task = asyncio.get_running_loop().create_task(wait())
        background.add(task)
        task.add_done_callback(ended)

    async def revive(node_id: int) -> None:
        # It may be killed again before it has started.
        if not world.nodes[node_id].is_up:
            with contextlib.suppress(TimeoutError):
                await world.boot(node_id)

    while True:
        await asyncio.sleep(random.expovariate(2.5))
        one, two = random.sample(ids, 2)
        match random.choice(
            ["reset", "reset", "cut", "one-way", "isolate", "kill", "kill", "power", "slow disk", "lag", "move"]
        ):
            case "reset":
                world.network.reset(one, two)
            case "cut":
                ways = {(one, two), (two, one)}
                world.network.cut |= ways
                later(random.uniform(0, 4), lambda ways=ways: world.network.heal(ways))
            case "one-way":
                ways = {(one, two)}
                world.network.cut |= ways
                later(random.uniform(0, 4), lambda ways=ways: world.network.heal(ways))
            case "isolate":
                ways = {(one, other) for other in ids} | {(other, one) for other in ids}
                world.network.cut |= ways
                later(random.uniform(0, 4), lambda ways=ways: world.network.heal(ways))
            case "kill":
                if world.nodes[one].is_up:
                    world.kill(one)
                    later(random.uniform(0, 2), lambda one=one: revive(one))
            case "move":
                if world.nodes[one].is_up:
                    world.kill(one)
                    world.moves += 1
                    world.move(one, f"node{one}", 9093 + world.moves)
                    later(random.uniform(0, 2), lambda one=one: revive(one))
            case "power":
                for node_id in random.sample(ids, random.randint(1, len(ids))):
                    if world.nodes[node_id].is_up:
                        world.kill(node_id, power_loss=True, silently=random.random() < 0.5)
                        later(random.uniform(0, 2), lambda node_id=node_id: revive(node_id))
            case "slow disk":
                world.nodes[one].disk.sync_s = (0.02, random.choice([0.05, 0.3]))
                later(random.uniform(0, 3), lambda one=one: setattr(world.nodes[one].disk, "sync_s", (0.0002, 0.003)))
            case "lag":
                world.network.jitter_s = random.choice([0.0, 0.02, 0.1])
                later(random.uniform(0, 3), lambda: setattr(world.network, "jitter_s", 0.001))


async def scenario(world: World, *, operated: bool = False) -> None:
    random = Random(world.seed + 1)
    world.network.delay_s = random.choice([0.0002, 0.001, 0.02])
    for node_id in world.nodes:
        await world.boot(node_id)
    clients = [asyncio.create_task(client(world, Random(random.random()), i)) for i in range(3)]
    await asyncio.sleep(1)
    if operated:
        work = operator(world, Random(random.random()), new_disks=random.random() < 0.6)
        clients.append(asyncio.create_task(work))
    storm = asyncio.create_task(faults(world, random))
    await asyncio.sleep(FAULTS_S)
    for task in (storm, *clients):
        task.cancel()
    ends = await asyncio.gather(storm, *clients, return_exceptions=True)
    raised = [each for each in ends if not isinstance(each, asyncio.CancelledError)]
    assert not raised, f"seed {world.seed}: a client or the faults ended with {raised}"
    # Quiet period: no cuts, and all nodes are up.
    world.network.heal(set(world.network.cut))
    world.network.delay_s, world.network.jitter_s = 0.0005, 0.001
    for node_id, node in world.nodes.items():
        node.disk.sync_s = (0.0002, 0.003)
        if not node.is_up:
            await world.boot(node_id)
    await asyncio.sleep(QUIET_S)
    if world.leader() is None and too_many_voters_moved(world):
        await renew_settings(world)
    leader = world.leader()
    assert leader is not None, f"seed {world.seed}: no leader"
    assert leader.consensus is not None
    await world.inside(leader.node_id, leader.consensus.barrier(timeout_s=1))
    await find_lost_observers(world, leader.consensus)
    if operated:
        await all_vote(world)
    await world.until(lambda: outdated(world) == [], timeout_s=15, what="the log has the present addresses")
    await asyncio.sleep(1)
    world.check_all()


def too_many_voters_moved(world: World) -> bool:
    """Whether a voter that moved cannot reach a majority. It finds only voters that stayed (docs/design/raft.md)."""
    newest = max([node.consensus._book for node in world.up() if node.consensus], key=lambda book: book.index)
    stayed = {each.node_id for each in newest.current if (each.host, each.port) == world.addresses[each.node_id]}
    reachable_votes = 1 + len(stayed - world.replaced)
    return len(stayed) < len(newest.current) - 1 and reachable_votes <= len(newest.current) // 2


async def renew_settings(world: World) -> None:
    """Restart all nodes with updated settings, as an operator does after several voters have moved."""
    for node_id in world.nodes:
        world.kill(node_id)
        world.rewrite_settings(node_id)
        await world.boot(node_id)
    await asyncio.sleep(QUIET_S)


async def find_lost_observers(world: World, leader: RaftConsensus) -> None:
    """No node dials an observer, so it needs new settings when all voters have moved. A voter never needs them."""
    votes = {state.node_id for state in leader.voters()}

    def lost() -> list[int]:
        return [node.node_id for node in world.up() if node.consensus and node.consensus.waiting_for is not None]

    await world.until(lambda: votes.isdisjoint(lost()), timeout_s=SEARCH_S - QUIET_S, what="all voters know a leader")
    for node_id in lost():
        world.kill(node_id)
        world.rewrite_settings(node_id)
        await world.boot(node_id)
    await world.until(lambda: all(leader.is_connected(NodeId(each)) for each in world.nodes), what="all are connected")


def outdated(world: World) -> list[str]:
    """Voters whose address in the leader's log is out of date."""
    leader = world.leader()
    assert leader is not None, f"seed {world.seed}: the leader is gone"
    assert leader.consensus is not None
    votes = {state.node_id for state in leader.consensus.voters() if state.has_vote}
    return [
        f"{each.node_id}@{each.host}:{each.port}"
        for each in leader.consensus._book.current
        if each.node_id in votes and (each.host, each.port) != world.addresses[each.node_id]
    ]


@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + SEEDS))
def test_no_seed_breaks_raft(seed: int) -> None:
    world = World(seed=seed, nodes=5 if seed % 5 == 4 else 3, observers=1 if seed % 3 == 1 else 0)
    world.run(scenario(world))
    assert len(world.acknowledged) > 20


@pytest.mark.nightly
def test_one_seed_tells_one_story() -> None:
    """A seed must be deterministic, or a failure could not be replayed."""
    stories = []
    for _ in range(2):
        world = World(seed=FIRST_SEED)
        world.run(scenario(world))
        stories.append((world.loop.now, world.applied, world.leaders, world.acknowledged))
    assert stories[0] == stories[1]


async def operator(world: World, random: Random, *, new_disks: bool) -> None:
    """Add and remove voters, one at a time, and tolerate refusals."""
    while True:
        await asyncio.sleep(random.expovariate(1.5))
        leader = world.leader()
        if leader is None or leader.consensus is None:
            continue
        consensus = leader.consensus
        voters = [state.node_id for state in consensus.voters()]
        spare = [each for each in world.nodes if each not in voters]
        with contextlib.suppress(ApiError, NotLeaderError, OutcomeUnknownError, TimeoutError):
            gone = sorted(world.replaced.intersection(voters))
            if gone:
                work = consensus.remove_voter(NodeId(gone[0]), timeout_s=1)
                await world.inside(leader.node_id, work, timeout_s=3)
                world.replaced.discard(gone[0])
            elif spare and (len(voters) < 3 or random.random() < 0.5):
                node_id = NodeId(random.choice(spare))
                host, port = world.addresses[node_id]
                voter = RaftVoter(node_id=node_id, host=host, port=port)
                await world.inside(leader.node_id, consensus.add_voter(voter, timeout_s=1), timeout_s=5)
                world.voters_added += 1
            elif len(voters) > 2:
                work = consensus.remove_voter(NodeId(random.choice(voters)), timeout_s=1)
                await world.inside(leader.node_id, work, timeout_s=3)
                world.voters_removed += 1
        if new_disks and not world.replaced and random.random() < 0.3:
            await new_disk(world, random)


async def all_vote(world: World) -> None:
    """Without faults, voter changes succeed: in the end every node has a vote, including those with new disks."""
    leader = world.leader()
    assert leader is not None
    assert leader.consensus is not None
    consensus = leader.consensus

    def voting() -> list[int]:
        return [state.node_id for state in consensus.voters() if state.has_vote]

    # Handle voters without a vote first: while one of three has no vote, neither of the others can be removed.
    without = {state.node_id for state in consensus.voters() if not state.has_vote}
    for node_id in sorted(set(world.nodes) - {leader.node_id}, key=lambda each: (each not in without, each)):
        for state in consensus.voters():
            if state.node_id == node_id:
                await world.inside(leader.node_id, consensus.remove_voter(NodeId(node_id), timeout_s=5))
                world.voters_removed += 1
        assert node_id not in voting()
        host, port = world.addresses[node_id]
        voter = RaftVoter(node_id=NodeId(node_id), host=host, port=port)
        await world.inside(leader.node_id, consensus.add_voter(voter, timeout_s=5))
        world.voters_added += 1
        assert node_id in voting()
    assert voting() == sorted(world.nodes)


async def new_disk(world: World, random: Random) -> None:
    """Replace a disk, but only once the log has all voters' directory ids: until then an empty disk is undetectable."""
    leader = world.leader()
    if leader is None or leader.consensus is None or leader.consensus._parts is None:
        return
    book, core = leader.consensus._book, leader.consensus._parts.core
    if book.index > core.commit_index or not all(each.directory_id for each in book.current):
        return
    if len(book.current) < 3 or any(node.consensus and not node.consensus._book.index for node in world.nodes.values()):
        # Two bootstrap voters with empty disks would form a new cluster: the first must relearn the voters.
        return
    node_id = random.choice([each.node_id for each in book.current])
    if world.nodes[node_id].is_up:
        world.kill(node_id)
        world.replace_disk(node_id)
        with contextlib.suppress(TimeoutError):
            await world.boot(node_id)


@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + SEEDS // 2))
def test_no_seed_breaks_raft_while_voters_come_and_go(seed: int) -> None:
    world = World(seed=seed, nodes=3, observers=2)
    world.run(scenario(world, operated=True))
    assert len(world.acknowledged) > 20
