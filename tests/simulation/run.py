"""One run per seed: a cluster forms, works under faults and is healed; then all invariants are checked."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from random import Random

from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.settings.values import (
    ControllerSettings,
    FlushPolicy,
    GroupSettings,
    LogSettings,
    ReplicaSelector,
    ReplicaSettings,
)
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.simulation import observers, starvation
from tests.simulation.checkers.catalogue import violations
from tests.simulation.faults import UNSYNCED_WRITES_VANISH, Faults
from tests.simulation.groups import Group
from tests.simulation.history import ClientPartition
from tests.simulation.moves import Moves
from tests.simulation.workload import CHURNED, PARTITIONS, TOPIC, Workload
from tests.simulation.world import SimNode, World

GROUP_EVERY = 3
"""Only the multiples of this seed have a group."""
FAULTS_S = 30.0
FORM_S = 20.0
WATERMARK_S = 5.0
"""I17: followers learn the high watermark within this time, even if nothing is written."""
HEAL_S = 40.0
"""I17: within this time after the last fault every ISR is full again and every partition takes records."""


@dataclass(frozen=True, kw_only=True)
class Outcome:
    seed: int
    violations: list[str]
    hash: int
    story: list[str]
    faults: dict[str, int]
    acknowledged: int
    unacknowledged: int
    read: int
    stranded: bool
    virtual_s: float
    real_s: float
    actions: dict[str, int] = field(default_factory=dict)
    """How often the cluster did each thing that the scenario is about."""


def make_world(seed: int, *, readable: bool = False) -> World:
    """The seed also chooses the cluster's settings."""
    random = Random(seed ^ 0x5EED)
    session_ms = random.choice([1_500, 3_000, 9_000])
    return World(
        seed=seed,
        readable=readable,
        log=LogSettings(
            min_insync_replicas=2,
            segment_bytes=random.choice([8 << 10, 64 << 10, 1 << 20]),
            index_interval_bytes=random.choice([200, 4096]),
            cleaner_backoff_ms=1_000,
            flush_policy=random.choices(list(FlushPolicy), [8, 2, 2])[0],
        ),
        replica=ReplicaSettings(
            lag_time_max_ms=random.choice([1_000, 3_000, 10_000]),
            fetch_wait_max_ms=random.choice([100, 500]),
            fetch_max_bytes=random.choice([4 << 10, 1 << 20]),
            high_watermark_checkpoint_interval_ms=random.choice([500, 5_000]),
        ),
        controller=ControllerSettings(
            broker_session_timeout_ms=session_ms,
            broker_heartbeat_interval_ms=session_ms // 4,
            snapshot_min_entries=random.choice([20, 200, 20_000]),
            leader_imbalance_check_interval_s=random.choice([1, 5, 300]),
        ),
        groups=GroupSettings(
            min_session_timeout_ms=500,
            initial_rebalance_delay_ms=300,
            offsets_topic_num_partitions=1,
            offsets_topic_segment_bytes=4 << 10,
            offsets_commit_timeout_ms=2_000,
        ),
        observers=random.choice([0, 0, 1]),
        replica_selector=random.choice([ReplicaSelector.LEADER, ReplicaSelector.RACK_AWARE]),
    )


async def scenario(
    world: World,
    *,
    faults_s: float = FAULTS_S,
    faults: tuple[str, ...] | None = None,
    without: tuple[str, ...] = (),
) -> None:
    random = Random(world.random.getrandbits(64))
    history = world.history
    workload = Workload(
        world, Random(random.getrandbits(64)), burst_per_s=random.choices([20, 100, 400], [12, 5, 3])[0]
    )
    if world.nodes[1].settings.log.flush_policy is not FlushPolicy.GROUP:
        without = (*without, *UNSYNCED_WRITES_VANISH)
    storm = Faults(world, Random(random.getrandbits(64)), names=faults, without=without)
    world.network.delay_s = random.choice([0.0001, 0.0005, 0.005])
    world.network.piece_chance = random.choice([0.0, 0.05, 0.5])
    for node_id in world.nodes:
        world.boot(node_id)
    if not await world.until(world.ready, timeout_s=FORM_S):
        history.not_healed = "the cluster did not form"
        return
    await world.as_client(workload.create_topic())
    if "starve" in storm.names:
        await starvation.trial(world, workload, Random(world.seed ^ 0x510))
    if Random(world.seed ^ 0xC0DE).random() < 0.4:
        await world.as_client(workload.create_compacted_topic())
    group = Group(world, Random(world.seed ^ 0x6209), topic=TOPIC, partitions=PARTITIONS)
    if not world.seed % GROUP_EVERY:
        history.compacted.add(OFFSETS_TOPIC)
        group.start()
    churn, replacing = random.random() < 0.5, random.random() < 0.6
    workload.start(churn=churn, replace_voters=replacing and len(world.nodes) > 3)
    moves = Moves(
        world,
        Random(random.getrandbits(64)),
        topic=TOPIC,
        partitions=PARTITIONS,
        growing=CHURNED if churn else [],
    )
    if random.random() < 0.6:
        moves.start()
    await asyncio.sleep(1)
    world.tell(f"faults from here on: {', '.join(storm.names)}, every {storm.mean_pause_s:g} s")
    striking = world.loop.create_task(storm.run())
    supervising = world.loop.create_task(storm.supervise())
    await asyncio.sleep(faults_s)
    striking.cancel()
    storm.heal()
    await moves.stop()
    await _heal(world, workload, group)
    supervising.cancel()
    if history.stranded:
        world.tell("a partition is stranded on a damaged disk")
        return
    await read_replicas(world)


async def read_replicas(world: World) -> None:
    """Add the final contents of all replicas to the history."""
    history = world.history
    for node in world.nodes.values():
        for partition in node.partitions():
            if partition.offline is not None:
                continue
            try:
                replica = await observers.read_replica(node, partition)
            except CorruptionError as error:
                history.unexpected.append(f"damage on the sound disk of {node.host}: {error}")
                continue
            if replica is not None:
                history.replicas.append(replica)


async def _heal(world: World, workload: Workload, group: Group) -> None:
    """Check I17 and run the clients' final reads."""
    history = world.history
    deadline = world.loop.now + HEAL_S
    if not await world.until(world.ready, timeout_s=HEAL_S):
        waiting = {node.host: node.node.ready()[1] for node in world.nodes.values() if node.node and node.node._parts}
        history.not_healed = f"not every node takes part after {HEAL_S} s: {waiting}"
        return
    if not await world.until(lambda: not _incomplete(world), timeout_s=deadline - world.loop.now):
        history.not_healed = f"an ISR is not full after {HEAL_S} s: {_incomplete(world)}"
        history.stranded = _is_stranded(world)
        return
    # Check before anything is written: a new record would propagate the watermark.
    committed = _committed(world)
    if not await world.until(lambda: not _uninformed(world, committed), timeout_s=WATERMARK_S):
        history.not_healed = f"replicas do not learn what is committed: {_uninformed(world, committed)}"
        return
    if not await world.as_client(workload.prove_progress(timeout_s=15)):
        history.not_healed = "records are not acknowledged"
        return
    world.tell("healed; the producers end")
    await world.as_client(workload.stop())
    if OFFSETS_TOPIC in history.compacted and not await world.as_client(group.stop(timeout_s=20)):
        history.not_healed = "the group does not come together again"
        return
    if not await world.until(lambda: not unsettled(world), timeout_s=10):
        history.not_healed = f"replicas do not come to rest: {unsettled(world)}"
        return
    if not await world.until(lambda: not left_over(world.nodes.values()), timeout_s=10):
        history.not_healed = f"logs are left where no replica is any more: {left_over(world.nodes.values())}"
        return
    ends = {partition: end for partition, end in high_watermarks(world).items() if partition[0] == TOPIC}
    if len(ends) != PARTITIONS or not await world.as_client(workload.read_everything(ends, timeout_s=15)):
        history.not_healed = f"the last reader did not get to the end of {ends}"
        return
    # Let the nodes drop the connections that clients have closed, and their pending responses.
    await asyncio.sleep(2)
    observers.look_at_loads(world, idle=True)
    history.healed = True


def high_watermarks(world: World) -> dict[ClientPartition, int]:
    """The high watermark of every leader, by the name of its partition."""
    return {
        (partition.topic, int(partition.topic_partition.partition)): int(partition.high_watermark)
        for node in world.nodes.values()
        for partition in node.partitions()
        if partition.is_leader
    }


def _is_stranded(world: World) -> bool:
    """Whether the only eligible replica of every unhealed partition is on the damaged disk.

    This is acceptable only if the flush policy acknowledges before syncing, so that a kill leaves a log in doubt.
    """
    if world.nodes[1].settings.log.flush_policy is FlushPolicy.GROUP:
        return False
    damaged = {node.node_id for node in world.nodes.values() if node.host in world.history.lossy}
    states = [state for node in world.nodes.values() if node.node for _, state in node.node.image.partitions()]
    return bool(damaged) and all(
        len(state.isr) == len(state.replicas) or {int(each) for each in (*state.isr, *state.elr)} <= damaged
        for state in states
    )


def _incomplete(world: World) -> list[str]:
    """Partitions whose leader or ISR is not as it should be, in the image of any node."""
    found = []
    for node in world.nodes.values():
        if not node.is_up or node.node is None or node.node._parts is None:
            return [f"{node.host} is down"]
        image = node.node.image
        for key, state in image.partitions():
            moving = state.adding or state.removing
            if state.leader < 0 or len(state.isr) < len(state.replicas) or moving:
                name = image.topics[key.topic_id].name
                found.append(
                    f"{name}-{key.partition} on {node.host}: leader {state.leader}, ISR {state.isr} of {state.replicas}, "
                    f"adding {state.adding}, removing {state.removing}"
                )
    return found


def _committed(world: World) -> dict[TopicIdPartition, int]:
    """The high watermark of every leader."""
    return {
        partition.topic_partition: partition.high_watermark
        for node in world.nodes.values()
        for partition in node.partitions()
        if partition.is_leader
    }


def _uninformed(world: World, committed: dict[TopicIdPartition, int]) -> list[str]:
    """Replicas whose high watermark has not reached `committed`."""
    return [
        f"{partition} on {node.host}: {partition.high_watermark} of {committed[partition.topic_partition]}"
        for node in world.nodes.values()
        for partition in node.partitions()
        if partition.high_watermark < committed.get(partition.topic_partition, 0)
    ]


def unsettled(world: World) -> list[str]:
    """Replicas that lack some of the leader's records, or do not know that they are committed."""
    ends: dict[object, int] = {}
    for node in world.nodes.values():
        for partition in node.partitions():
            if partition.is_leader:
                ends[partition.topic_partition] = partition.log.log_end_offset
    found = []
    for node in world.nodes.values():
        for partition in node.partitions():
            state = (partition.log.log_end_offset, partition.high_watermark)
            end = ends.get(partition.topic_partition)
            if end is None or state != (end, end):
                found.append(f"{partition} on {node.host}: end and HW {state}, leader's end {end}, {partition.offline}")
    return found


def left_over(nodes: Iterable[SimNode]) -> list[str]:
    """Logs, open or just on disk, of partitions that the image does not assign to their node."""
    found = []
    for node in nodes:
        if not node.is_up or node.node is None or node.node._parts is None:
            return [f"{node.host} is down"]
        image = node.node.image
        given = {
            f"{image.topics[key.topic_id].name}-{key.partition}"
            for key, state in image.partitions()
            if node.node_id in state.replicas
        }
        found += [f"{partition} on {node.host}" for partition in node.partitions() if str(partition) not in given]
        directories = (
            path.split("/")[2] for path, _ in node.disk.files() if path.startswith("/data/") and path.count("/") > 2
        )
        # A damaged log that was set aside is kept for inspection.
        found += [
            f"{name} on the disk of {node.host}"
            for name in dict.fromkeys(directories)
            if "-" in name and not name.endswith("-stray") and name not in given
        ]
    return found


def simulate(
    seed: int,
    *,
    readable: bool = False,
    faults_s: float = FAULTS_S,
    faults: tuple[str, ...] | None = None,
    without: tuple[str, ...] = (),
) -> Outcome:
    """Run one seed and check everything."""
    began = time.perf_counter()
    world = make_world(seed, readable=readable)
    history = world.run(scenario(world, faults_s=faults_s, faults=faults, without=without))
    return Outcome(
        seed=seed,
        violations=violations(history),
        hash=world.hash,
        story=world.story,
        faults=world.faults_injected,
        acknowledged=len(history.acknowledged),
        unacknowledged=len(history.unacknowledged),
        read=len(history.reads),
        stranded=history.stranded,
        virtual_s=world.loop.now - 1_000,
        real_s=time.perf_counter() - began,
    )


def replay_command(
    seed: int,
    *,
    faults_s: float | None = None,
    faults: tuple[str, ...] | None = None,
    without: tuple[str, ...] = (),
) -> str:
    words = ["make", "sim", f"SEED={seed}"]
    if faults_s is not None:
        words.append(f"SECONDS_OF_FAULTS={faults_s:g}")
    if faults is not None:
        words.append(f"FAULTS={','.join(faults)}")
    if any(without):
        words.append(f"WITHOUT={','.join(without)}")
    return " ".join(words)


def report(outcome: Outcome, replay: str) -> None:
    print(
        f"seed {outcome.seed}: {len(outcome.violations)} violations, {outcome.acknowledged} acknowledged, "
        f"{outcome.unacknowledged} not, {outcome.read} read, trace {outcome.hash:08x}, "
        f"{outcome.virtual_s:.0f} s in {outcome.real_s:.1f} s"
    )
    for violation in outcome.violations:
        print(f"  {violation[:400]}")
    if outcome.violations:
        print(f"  replay: {replay}")
    sys.stdout.flush()
