"""A byte that flips in a segment while the node runs reaches no consumer and no follower (I15)."""

from __future__ import annotations

import os
from pathlib import Path
from random import randbytes
from typing import TYPE_CHECKING

import pytest

from raftkafka.cli.up.layout import HOST
from raftkafka.client import Producer
from raftkafka.client.connection.connection import Connection
from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.errors import ErrorCode
from raftkafka.storage.batches import walk
from tests.clusters import eventually
from tests.integration.test_damage import flip_bit

if TYPE_CHECKING:
    from tests.clusters import Cluster

pytestmark = pytest.mark.integration

BATCHES, SOUND = 6, 4
CASES = {
    f"{size}-{cache}": (value_bytes, cache == "cached")
    for size, value_bytes in (("small", 100), ("large", 200_000))
    for cache in ("cached", "uncached")
}
"""The node reads the small log on its event loop, and the large one in a thread."""


async def fill(cluster: Cluster, topic: str, value_bytes: int) -> None:
    async with Producer(cluster.bootstrap) as producer:
        for _ in range(BATCHES):
            await producer.send(topic, randbytes(value_bytes), partition=0)


def segment_of(cluster: Cluster, node_id: int, topic: str) -> Path:
    [segment] = cluster.partition_dir(node_id, topic).glob("*.log")
    return segment


def damage(segment: Path, *, cached: bool) -> bytes:
    """Flip a bit in a value, and return the batches before it."""
    content = segment.read_bytes()
    victim = list(walk(content))[SOUND]
    flip_bit(segment, victim.position + victim.size - 5)
    if not cached and hasattr(os, "posix_fadvise"):
        with segment.open("rb") as file:
            os.fsync(file.fileno())  # dirty pages would stay
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return content[: victim.position]


async def fetch(connection: Connection, topic_id: bytes, offset: int) -> tuple[ErrorCode, bytes]:
    wanted = FetchPartition(topic_id=topic_id, partition=0, fetch_offset=offset, max_bytes=8 << 20)
    [answer] = (await connection.request(Fetch(partitions=(wanted,), min_bytes=0), timeout_s=20)).partitions
    return answer.error_code, bytes(answer.records)


async def test_a_consumer_gets_the_batches_before_the_damage_and_then_an_error(single: Cluster) -> None:
    connection = await Connection.open(HOST, single.place(1).ports.client, client_id="test")
    try:
        for topic, (value_bytes, cached) in CASES.items():
            await single.create_topic(topic)
            await fill(single, topic, value_bytes)
            topic_id, segment = (await single.topic(topic)).topic_id, segment_of(single, 1, topic)
            # That the node has verified these bytes once must not count for the next fetch.
            assert await fetch(connection, topic_id, 0) == (ErrorCode.NONE, segment.read_bytes()), topic
            sound = damage(segment, cached=cached)
            assert await fetch(connection, topic_id, 0) == (ErrorCode.NONE, sound), topic
            assert await fetch(connection, topic_id, SOUND) == (ErrorCode.KAFKA_STORAGE_ERROR, b""), topic
            assert f"is damaged at position {len(sound)}" in await single.logged(1, f"{topic}-0 goes offline")
    finally:
        await connection.close()


@pytest.mark.release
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
            sound[topic] = damage(segment_of(cluster, node_id, topic), cached=cached)
    cluster.start(3)
    for topic in CASES:
        # A follower that received the damaged batch would refuse it, but its leader would then stay online.
        await cluster.logged(leaders[topic], f"{topic}-0 goes offline")

        async def has_copied(topic: str = topic) -> bool:
            return segment_of(cluster, 3, topic).read_bytes() == sound[topic]

        await eventually(has_copied, f"the sound batches of {topic} on the follower")
