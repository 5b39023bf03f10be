"""Clusters of earlier releases start with this code and lose nothing (docs/internals/keeping-compatible.md)."""

from __future__ import annotations

import asyncio
import hashlib
from typing import Any, NamedTuple

import pytest

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import LOWEST_SERVED
from tests.compatibility import raw_batches
from tests.compatibility.contents import connected, contents, znodes
from tests.compatibility.fill import LOAD, LOAD_GROUP, PROPERTIES, SESSION_ZNODE
from tests.compatibility.raw_batches import following, header
from tests.compatibility.raw_state import STATE_FILE
from tests.compatibility.restarting import restart
from tests.support.archives import ARCHIVES, CHECKSUMS, FROZEN, Archive
from tests.support.clusters import Cluster
from tests.support.nodes.fixtures import ClusterFactory
from tests.support.nodes.ports import free_port
from tests.support.release import FIRST_RELEASE, PREVIOUS_RELEASE
from tests.support.waiting import eventually


class Opened(NamedTuple):
    cluster: Cluster
    manifest: dict[str, Any]
    zookeeper_port: int


def _marked(archive: Archive, *commits: str) -> pytest.ParameterSet:
    """CI opens only the data of `commits` that need recovery."""
    in_ci = archive.state == "killed" and any(each.startswith(archive.path.parent.name) for each in commits)
    return pytest.param(archive, marks=() if in_ci else pytest.mark.release, id=str(archive))


@pytest.fixture
def opened(archive: Archive, new_cluster: ClusterFactory) -> Opened:
    """A cluster with the present code on a copy of frozen data, not started yet. A node may get any old address."""
    cluster = new_cluster(3, PROPERTIES)
    archive.unpack(cluster.directory)
    port = free_port()
    first = cluster.place(2).directory
    cluster.configure(1, {"zookeeper.listener": f"127.0.0.1:{port}"})
    cluster.configure(2, {"log.dirs": f"{first},{first}-second"})
    manifest = archive.manifest
    manifest["feature_level"] = max(manifest["feature_level"], LOWEST_SERVED)
    return Opened(cluster, manifest, port)


def test_frozen_data_never_changes() -> None:
    """A later format gets its own directory, and adds lines to the list."""
    listed = [line.split("  ") for line in CHECKSUMS.read_text("ascii").splitlines()]
    found = [
        [hashlib.sha256(path.read_bytes()).hexdigest(), str(path.relative_to(FROZEN))] for path in FROZEN.glob("*/*")
    ]
    assert sorted(found) == sorted(listed)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("archive", [_marked(each, FIRST_RELEASE, PREVIOUS_RELEASE) for each in ARCHIVES])
async def test_frozen_data_opens_whole_takes_more_and_opens_again(opened: Opened, archive: Archive) -> None:
    cluster = opened.cluster
    sent = {partition: last_batches(opened, partition) for partition in ("plain-0", "packed-zstd-0", f"{LOAD}-0")}
    cluster.start()
    await cluster.ready()
    await is_whole(opened)

    for partition, batches in sent.items():
        for batch in batches:
            await retried_batch_is_not_stored_twice(cluster, partition, batch)
    await producer_goes_on(opened, "plain-0", sent["plain-0"][-1])
    await write_on(opened)
    await group_goes_on(opened)
    await is_whole(opened)

    before = await contents(cluster.bootstrap, cluster.node_ids)
    await restart(cluster, is_killed=archive.state != "killed")
    await is_whole(opened)
    assert await contents(cluster.bootstrap, cluster.node_ids) == before
    await retried_batch_is_not_stored_twice(cluster, "packed-zstd-0", sent["packed-zstd-0"][-1])
    assert all((each / STATE_FILE).exists() for each in cluster.directory.glob("node-*/"))
    assert not list(cluster.directory.glob("node-*/*-stray")), "a replica was set aside, and copied from another node"
    await session_ends(opened)
    await cluster.stop()


async def is_whole(opened: Opened) -> None:
    """The cluster holds everything in the manifest. Logs may be longer."""
    cluster, manifest, port = opened
    for name in manifest["topics"]:
        await cluster.wait_isr_full(name)
    upto = {partition: log["end"] for partition, log in manifest["logs"].items()}
    found = await contents(cluster.bootstrap, cluster.node_ids, upto=upto)
    for partition, committed in manifest["groups"][LOAD_GROUP].items():
        # The last commits before SIGKILL may be stored although they were never acknowledged.
        assert committed[0] <= found["groups"][LOAD_GROUP][partition][0]
    found["groups"][LOAD_GROUP] = manifest["groups"][LOAD_GROUP]
    found["znodes"] = await asyncio.to_thread(znodes, port)
    assert found == manifest


async def session_ends(opened: Opened) -> None:
    """The session of a client that was connected before SIGKILL expires, which deletes its ephemeral znode."""

    def exists() -> bool:
        with connected(opened.zookeeper_port) as client:
            return client.exists(SESSION_ZNODE) is not None

    async def gone() -> bool:
        return not await asyncio.to_thread(exists)

    await eventually(gone, "the session has ended")


def last_batches(opened: Opened, partition: str) -> list[bytes]:
    """The last acknowledged batch of each producer, read from the disk of node 1. Some are in closed segments."""
    end = opened.manifest["logs"][partition]["end"]
    found = raw_batches.batches(opened.cluster.place(1).directory / partition)
    return list({header(each).producer_id: each for each in found if header(each).next_offset <= end}.values())


async def produce(cluster: Cluster, partition: str, batch: bytes) -> tuple[ErrorCode, int]:
    topic, _, number = partition.rpartition("-")
    answer = await raw_batches.produce(cluster.bootstrap, topic, int(number), batch)
    return answer.error_code, answer.base_offset


async def retried_batch_is_not_stored_twice(cluster: Cluster, partition: str, batch: bytes) -> None:
    async def end() -> int:
        topic, _, number = partition.rpartition("-")
        async with Admin(cluster.bootstrap) as admin:
            wanted = TopicPartition(topic, int(number))
            return int((await admin.list_offsets({wanted: -1}))[wanted].offset)

    before = await end()
    assert await produce(cluster, partition, batch) == (ErrorCode.NONE, header(batch).base_offset)
    assert await end() == before


async def producer_goes_on(opened: Opened, partition: str, batch: bytes) -> None:
    """The broker knows the last sequence number: it refuses a gap, and accepts the next one."""
    code, _ = await produce(opened.cluster, partition, following(batch, left_out=1))
    assert code is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    end = opened.manifest["logs"][partition]["end"]
    assert await produce(opened.cluster, partition, following(batch)) == (ErrorCode.NONE, end)


async def write_on(opened: Opened) -> None:
    """Write to every partition, enough to close segments and to clean the compacted topic again."""
    async with Producer(opened.cluster.bootstrap, compression_type="lz4") as producer:
        for each in range(10):
            sent = [
                producer.send(topic, b"%d new" % each * 50, key=b"new %d" % each, partition=int(number))
                for topic, _, number in (partition.rpartition("-") for partition in opened.manifest["logs"])
            ]
            await asyncio.gather(*sent)


async def group_goes_on(opened: Opened) -> None:
    """A member of the group starts at its committed offsets."""
    committed = opened.manifest["groups"]["set-by-hand"]
    partitions = {TopicPartition(*each.rsplit("-", 1)): offset for each, (offset, *_) in committed.items()}
    async with Consumer(
        opened.cluster.bootstrap, group_id="set-by-hand", auto_offset_reset="none", enable_auto_commit=False
    ) as consumer:
        consumer.assign(TopicPartition(topic, int(number)) for topic, number in partitions)
        first: dict[str, int] = {}
        while len(first) < len(partitions):
            for partition, records in (await consumer.poll(500)).items():
                first.setdefault(str(partition), records[0].offset)
    assert first == {partition: offset for partition, (offset, *_) in committed.items()}
