"""A byte that flips in a segment while the node runs reaches no consumer and no follower (I15)."""

from __future__ import annotations

import asyncio
import itertools
import os
from contextlib import closing
from pathlib import Path
from random import randbytes

import pytest

from raftkafka.client import Admin, AlterableConfig, ConfigResource, Producer, ResourceType
from raftkafka.client.connection.connection import Connection
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.share_fetch import ShareFetch
from raftkafka.model.errors import ErrorCode
from raftkafka.model.file_region import TRUSTED_S
from raftkafka.operations.certificates import issue_into
from raftkafka.operations.local.layout import HOST
from raftkafka.storage.batches import walk
from tests.support.clusters import Cluster
from tests.support.faults.damaged_files import flip_bit
from tests.support.protocol.raw_consumer import RawConsumer
from tests.support.share_members import Worker
from tests.support.waiting import eventually

BATCHES, SOUND = 6, 4
CASES = {
    f"{size}-{cache}": (value_bytes, cache == "cached")
    for size, value_bytes in (("small", 100), ("medium", 100_000), ("large", 600_000))
    for cache in ("cached", "uncached")
}
"""If they are cached, the node reads the small and the medium log on its event loop. Only the transport sends the small."""
_NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    """One node, its TLS port and the certificate to trust."""
    directory = tmp_path_factory.mktemp("damage")
    keystore, port = issue_into(directory / "certs", "node", hosts=[HOST]), Cluster.more_ports().client
    with closing(Cluster(directory / "cluster", 1, {"ssl.keystore.location": str(keystore)})) as cluster:
        cluster.configure(1, {"listeners": f"PLAINTEXT://{cluster.bootstrap},SSL://{HOST}:{port}"})
        cluster.start()
        yield cluster, port, keystore.with_name("ca.pem")


@pytest.fixture
async def node(started) -> Cluster:
    await started[0].ready()
    return started[0]


@pytest.fixture(params=["kafka", "native", "kafka-tls", "native-tls"])
async def consumer(request, node, started):
    """It has had its first records, so its responses have their full size. It is not streaming."""
    port, authority = started[1:] if "tls" in request.param else (node.place(1).ports.client, None)
    with closing(RawConsumer(port, is_native="native" in request.param, authority=authority)) as consumer:
        consumer.fetch(await filled(node, 1, 1))
        yield consumer


async def fill(cluster: Cluster, topic: str, value_bytes: int, batches: int = BATCHES, partitions: int = 1) -> None:
    async with Producer(cluster.bootstrap) as producer:
        for number in range(batches):
            await producer.send(topic, randbytes(value_bytes), partition=number % partitions)


async def filled(node: Cluster, value_bytes: int, batches: int = BATCHES, partitions: int = 1) -> TopicMetadata:
    name = f"topic{next(_NUMBERS)}"
    await node.create_topic(name, partitions=partitions)
    await fill(node, name, value_bytes, batches, partitions)
    await node.until_written(1, name)
    return await node.topic(name)


def segment_of(cluster: Cluster, node_id: int, topic: str) -> Path:
    [segment] = cluster.partition_dir(node_id, topic).glob("*.log")
    return segment


def damage(segment: Path, *, cached: bool, sound: int = SOUND) -> bytes:
    """Flip a bit in a value, and return the batches before it."""
    content = segment.read_bytes()
    victim = list(walk(content))[sound]
    flip_bit(segment, victim.position + victim.size - 5)
    if not cached and hasattr(os, "posix_fadvise"):
        with segment.open("rb") as file:
            os.fsync(file.fileno())  # dirty pages would stay
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return content[: victim.position]


@pytest.mark.parametrize("case", CASES)
async def test_a_consumer_gets_the_batches_before_the_damage_and_then_an_error(node, consumer, case) -> None:
    value_bytes, cached = CASES[case]
    topic = await filled(node, value_bytes)
    segment = segment_of(node, 1, topic.name)
    # That the node has verified these bytes once must not count for the next fetch.
    assert consumer.fetch(topic) == [(0, segment.read_bytes())]
    sound = damage(segment, cached=cached)
    assert consumer.fetch(topic) == [(0, sound)]
    # Version 4 of Kafka's Fetch lacks the first code.
    assert consumer.fetch(topic, SOUND) in (
        [(ErrorCode.KAFKA_STORAGE_ERROR, b"")],
        [(ErrorCode.NOT_LEADER_OR_FOLLOWER, b"")],
    )
    assert f"is damaged at position {len(sound)}" in await node.logged(1, f"{topic.name}-0 goes offline")


@pytest.mark.parametrize("batches", [2, 16], ids=["within-the-socket", "beyond-the-socket"])
async def test_a_slow_consumer_gets_the_bytes_that_were_verified(node, consumer, batches) -> None:
    topic = await filled(node, 600_000, batches)
    segment = segment_of(node, 1, topic.name)
    content = segment.read_bytes()
    consumer.ask(topic)
    for sound, cached in ((0, True), (batches - 1, False)):
        damage(segment, cached=cached, sound=sound)
    assert consumer.finish() == [(0, content)]


@pytest.mark.parametrize(("sound", "cached"), [(0, True), (15, True), (15, False)])
async def test_a_fast_consumer_that_stalls_completes_no_damaged_response(node, consumer, sound, cached) -> None:
    topic = await filled(node, 600_000, 16)
    segment = segment_of(node, 1, topic.name)
    rows = consumer.fetch(topic)
    consumer.ask(topic)
    damage(segment, cached=cached, sound=sound)
    await asyncio.sleep(TRUSTED_S)
    if (again := consumer.finish()) is None:
        await node.logged(1, f"{segment} was damaged before its records were sent")
    else:
        assert again == rows


@pytest.mark.skipif(not Path("/proc/self/io").exists(), reason="the system does not count a process's reads")
@pytest.mark.parametrize("partitions", [1, 40])
async def test_a_consumer_that_slows_down_does_not_cause_read_after_read(node, consumer, partitions) -> None:
    def read_bytes() -> int:
        return int(Path(f"/proc/{node.pid(1)}/io").read_text().split()[1])

    topic, size = await filled(node, 400_000, 40, partitions), 16_000_000
    rows, before = consumer.fetch(topic), read_bytes()
    consumer.ask(topic)
    for position in range(2_000_000, 12_000_000, 2_000_000):
        await asyncio.sleep(TRUSTED_S)
        consumer.read_to(position)
    assert consumer.finish() == rows
    # At most: to try the page cache, which may have lost a page, to verify the regions, to send a part of them, and to
    # copy them when they have expired.
    assert size < read_bytes() - before < 4 * size


@pytest.mark.parametrize("case", CASES)
async def test_a_share_group_acquires_only_the_batches_before_the_damage(node, case) -> None:
    value_bytes, cached = CASES[case]
    topic = await filled(node, value_bytes)
    async with Admin(node.bootstrap) as admin:
        earliest = AlterableConfig(name="share.auto.offset.reset", value="earliest")
        await admin.alter_configs({ConfigResource(ResourceType.GROUP, topic.name): [earliest]})
    sound, received = damage(segment_of(node, 1, topic.name), cached=cached), bytearray()
    worker = Worker(await Connection.open(HOST, node.place(1).ports.client, client_id="test"), topic.name, "worker")

    async def is_offline() -> bool:
        for row in (await worker.send(ShareFetch, max_records=1)).partitions:
            received.extend(row.records)
        return f"{topic.name}-0 goes offline" in node.node_log(1)

    try:
        await worker.join(topic.name)
        worker.topic_id = topic.topic_id
        await eventually(is_offline, "the node finds the damage")
    finally:
        await worker.link.close()
    assert received == sound


async def test_a_follower_copies_only_the_batches_before_the_damage(cluster: Cluster) -> None:
    for topic in CASES:
        await cluster.create_topic(topic, replicas=3, **{"min.insync.replicas": "1"})
    await cluster.stop(3)
    sound, leaders = {}, {}
    for topic, (value_bytes, cached) in CASES.items():
        await fill(cluster, topic, value_bytes)
        leaders[topic] = (await cluster.has_leaders(topic)).partitions[0].leader_id
        # With a sound replica left, the follower would get the rest from that one.
        for node_id in (1, 2):
            await cluster.until_written(node_id, topic)
            sound[topic] = damage(segment_of(cluster, node_id, topic), cached=cached)
    cluster.start(3)
    for topic in CASES:
        # A follower that received the damaged batch would refuse it, but its leader would then stay online.
        await cluster.logged(leaders[topic], f"{topic}-0 goes offline")

        async def has_copied(topic: str = topic) -> bool:
            return segment_of(cluster, 3, topic).read_bytes() == sound[topic]

        await eventually(has_copied, f"the sound batches of {topic} on the follower")
