"""The APIs and jobs that need a second broker. It is a Raft observer, and both nodes are measured."""

from __future__ import annotations

import asyncio
import os
import signal
from collections.abc import Awaitable
from dataclasses import replace
from typing import Any

from benchmarks.stalls import contents
from benchmarks.stalls.contents import WIDE_TOPIC, all_have, batch, elect, produce, reassign
from benchmarks.stalls.links import NativeLink, demand
from benchmarks.stalls.row import ask, job, nothing
from benchmarks.stalls.rows.jobs import ordered
from benchmarks.stalls.rows.records import delete_records, each, values, written
from benchmarks.stalls.scene import PATIENCE_MS, PATIENCE_S, Scene, until
from raftkafka.model.api.broker_lifecycle import (
    AlterPartition,
    AlterPartitionItem,
    BrokerHeartbeat,
    IsrMember,
    OfflineReplica,
)
from raftkafka.model.api.cluster import DescribeQuorum, Metadata
from raftkafka.model.api.delete_records import DeleteRecords
from raftkafka.model.api.elections import ElectLeaders
from raftkafka.model.api.produce import Produce
from raftkafka.model.api.quorum import AddRaftVoter, RemoveRaftVoter
from raftkafka.model.api.reassignments import AlterPartitionReassignments
from raftkafka.model.api.topics import CreateTopics, NewTopic


def _in_sync(scene: Scene) -> Awaitable[bool]:
    return all_have(scene, leader=1, isr=[1, 2])


def _alone(scene: Scene) -> Awaitable[bool]:
    return all_have(scene, leader=1, isr=[1])


def _second_leads(scene: Scene) -> Awaitable[bool]:
    return all_have(scene, leader=2, isr=[1, 2])


async def _join(scene: Scene) -> None:
    async with scene.measured():
        await contents.start_second(scene)


def _voter(scene: Scene) -> AddRaftVoter:
    return AddRaftVoter(voter_id=2, host="127.0.0.1", port=scene.second.raft_port, timeout_ms=PATIENCE_MS)


async def _was_voter(scene: Scene, responses: object) -> bool:
    voters = (await scene.operator.ask(DescribeQuorum()))["voters"]
    await scene.operator.ask(RemoveRaftVoter(voter_id=2, timeout_ms=PATIENCE_MS))
    return len(voters) == 2


async def _remove_voter(scene: Scene) -> RemoveRaftVoter:
    await scene.operator.ask(_voter(scene))
    return RemoveRaftVoter(voter_id=2, timeout_ms=PATIENCE_MS)


def _add_replicas(scene: Scene) -> list[AlterPartitionReassignments]:
    """Two requests: in Kafka's protocol, the replicas count towards the limit of 20,000 list items."""
    request = reassign(scene, (1, 2))
    [topic] = request.topics
    return [replace(request, topics=(replace(topic, partitions=topic.partitions[at::2]),)) for at in (0, 1)]


async def _prefer_second(scene: Scene) -> ElectLeaders:
    await scene.operator.ask(reassign(scene, (2, 1)))
    return elect(scene.topics)


async def _shrink(scene: Scene) -> AlterPartition:
    """The leader then takes its follower back into each ISR."""
    epoch = await scene.node.order("broker_epoch")
    alone = (IsrMember(node_id=1, broker_epoch=epoch),)
    rows = [
        AlterPartitionItem(**partition, leader_epoch=epochs[0], partition_epoch=epochs[1], new_isr=alone)
        for partition, epochs in zip(scene.partitions(), await scene.node.order("epochs", WIDE_TOPIC), strict=True)
    ]
    return AlterPartition(broker_id=1, broker_epoch=epoch, partitions=tuple(rows))


async def _all_offline(scene: Scene) -> BrokerHeartbeat:
    epoch = await scene.second.order("broker_epoch")
    lost = each(scene, OfflineReplica)
    return BrokerHeartbeat(broker_id=2, broker_epoch=epoch, applied_index=epoch, offline_replicas=lost)


async def _leader_ends(scene: Scene, *, kill: bool) -> None:
    await contents.place(scene, 2, 1)
    async with scene.measured():
        await asyncio.to_thread(scene.second.kill if kill else lambda: scene.second.stop(PATIENCE_S))
        await until(lambda: _alone(scene))


async def _follower_returns(scene: Scene) -> None:
    scene.second.kill()
    await until(lambda: _alone(scene))
    async with scene.measured():
        await contents.start_second(scene)
        await until(lambda: _in_sync(scene))


async def _truncate(scene: Scene) -> None:
    """A leader with 200,000 idempotent batches at the whole size crashes before its last ones are replicated."""
    name = scene.fresh("slog")
    await scene.operator.ask(CreateTopics(topics=(NewTopic(name=name, assignments=((0, (2, 1)),)),)))
    [topic] = (await scene.operator.ask(Metadata(topics=(name,))))["topics"]
    partition = [{"topic_id": topic["topic_id"], "partition": 0}]
    leader = scene.closed_after_row(await NativeLink.open(scene.second.port, scene.topic_ids))

    def write(sequence: int, acks: int = 1) -> Produce:
        records = batch(scene, 1, 10, producer_id=10**8, producer_epoch=0, base_sequence=sequence)
        return replace(produce(partition, records), acks=acks)

    await contents.once_loaded(scene, [contents.list_offsets(partition)], leader)
    kept = 20 * scene.size
    await leader.ask_all([*map(write, range(kept)), write(kept, acks=-1)])
    os.kill(scene.node.pid, signal.SIGSTOP)
    try:
        for sequence in range(kept + 1, kept + 5):  # a waiting fetch may take the first
            await leader.ask(write(sequence))
        scene.second.kill()
    finally:
        os.kill(scene.node.pid, signal.SIGCONT)
    await until(lambda: scene.node.order("all_have", name, 1, [1]))
    [answer] = await contents.once_loaded(scene, [produce(partition, batch(scene))])
    demand(answer["partitions"][0]["base_offset"] < kept + 5, "the logs have not diverged")
    async with scene.measured():
        await contents.start_second(scene)
        await until(lambda: scene.node.order("all_have", name, 1, [1, 2]))
    await scene.operator.ask(contents.delete_topics([name]))


_SECOND: dict[str, Any] = {"needs": ("wide", "second")}
_REPLICAS: dict[str, Any] = {"needs": ("wide", "second", "replicas")}
_MOVED = _REPLICAS | {"spends": ("replicas",)}
_GONE = _REPLICAS | {"spends": ("second", "replicas")}

ROWS = [
    job("a new broker joins", _join, "catching up with the controller", without="second", **_SECOND),
    *ask(AddRaftVoter, _voter, items=nothing, check=_was_voter, jobs=("returning voters",), **_SECOND),
    *ask(RemoveRaftVoter, _remove_voter, items=nothing, **_SECOND),
    job("truncation", _truncate, "preparation of truncations", **_SECOND),
    *ask(
        AlterPartitionReassignments,
        _add_replicas,
        "adding a replica",
        done=_in_sync,
        only="kafka",
        without="replicas",
        **_SECOND,
    ),
    *ask(
        Produce,
        lambda s: produce(contents.writable(s), batch(s)),
        "replicated",
        items=written,
        only="kafka",
        jobs=("fetcher", "append of a follower"),
        **_REPLICAS,
    ),
    *ask(
        DeleteRecords,
        delete_records,
        "replicated",
        only="kafka",
        check=lambda s, got: min(values(got, "low_watermark")) > 0,
        jobs=("log starts of followers",),
        needs=("records", *_REPLICAS["needs"]),
        spends=("records",),
    ),
    ordered("ISR", check=_in_sync, **_REPLICAS),
    *ask(AlterPartition, _shrink, as_node=1, done=_in_sync, jobs=("ISR proposals",), **_REPLICAS),
    *ask(BrokerHeartbeat, _all_offline, "all replicas offline", as_node=2, items=nothing, done=_in_sync, **_REPLICAS),
    *ask(ElectLeaders, _prefer_second, done=_second_leads, only="kafka", **_MOVED),
    ordered("leader balance", "balance", before=_prefer_second, check=_second_leads, **_MOVED),
    job("a follower returns", _follower_returns, "rejoining", "successors", **_REPLICAS),
    job("a leader is killed", lambda s: _leader_ends(s, kill=True), "fencing", "role of a replica", **_GONE),
    job("a leader shuts down", lambda s: _leader_ends(s, kill=False), **_GONE),
    *ask(
        AlterPartitionReassignments,
        lambda s: reassign(s, (1,)),
        "removing a replica",
        done=_alone,
        only="native",
        **_MOVED,
    ),
]
