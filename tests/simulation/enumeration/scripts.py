"""The scripts. Each prepares a cluster, calls `begin`, and then makes node 1 do one kind of work on its disk."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final

from raftkafka.model.api.features import FeatureUpdate, UpdateFeatures
from raftkafka.model.api.offsets import EARLIEST, EARLIEST_LOCAL
from raftkafka.model.features import METADATA_VERSION, SUPPORTED
from tests.simulation.enumeration import verdicts
from tests.simulation.enumeration.client import Client, NotYetError, Producer
from tests.simulation.enumeration.cluster import VICTIM, Cluster
from tests.simulation.enumeration.ledger import Presence, Topic

Script = Callable[[Cluster], Awaitable[None]]

SMALL_SEGMENTS: Final = {"segment.bytes": "1024"}
HOUR_MS: Final = 3_600_000
UPKEEP_MS: Final = 500


async def create(cluster: Cluster) -> None:
    """The first start, a topic and its first record, with a snapshot of the metadata."""
    cluster.configure("controller", snapshot_min_entries=5)
    if not cluster.is_single:
        await cluster.start_as_controller()
    cluster.begin()
    await _prepare(cluster, records=1)


async def append(cluster: Cluster) -> None:
    """Idempotent and transactional writes. The last transaction stays open."""
    await cluster.start_as_controller()
    client, topic, producer = await _prepare(cluster, records=1)
    writer = await client.producer(is_transactional=True)
    cluster.begin()
    await client.append(topic, producer)
    for commits in (False, True):
        await client.append(topic, writer)
        await client.end_transaction(writer, commits=commits)
    await client.append(topic, writer)


async def roll(cluster: Cluster) -> None:
    """A roll after a record that is not synced, and one after acknowledged records."""
    client, topic, producer = await _prepare(cluster, SMALL_SEGMENTS, records=1)
    hasty = await client.producer()
    cluster.begin()
    await client.append(topic, hasty, acks=1)
    for _ in range(3):
        await client.append(topic, producer)


async def roll_without_journal(cluster: Cluster) -> None:
    cluster.configure("log", journal_bytes=0)
    await roll(cluster)


async def checkpoint(cluster: Cluster) -> None:
    """The journal wraps around, a large record bypasses it, and the periodic checkpoints run."""
    client, topic, producer = await _prepare(cluster, records=0)
    for number in range(10):
        if number == 7:
            cluster.begin()
        await client.append(topic, producer, size=7_000)
    await client.append(topic, producer, size=140_000)
    await asyncio.sleep(61)
    await client.append(topic, producer)


async def truncate(cluster: Cluster) -> None:
    """A leader returns with records in two segments that its successor has replaced."""
    client, topic, producer = await _prepare(cluster, SMALL_SEGMENTS, records=1)
    hasty = await client.producer()
    cluster.network.sever([(cluster.victim.host, cluster.nodes[other].host) for other in (2, 3)])
    for _ in range(2):
        await client.append(topic, hasty, acks=1)
    cluster.cut_power(VICTIM, "all")
    cluster.network.heal_all()
    await client.append(topic, producer)
    for sent in topic.sent[1:3]:
        sent.presence = Presence.FORBIDDEN
    cluster.begin()
    await cluster.start()
    await cluster.until_healthy()
    await client.append(topic, producer)


async def rejoin(cluster: Cluster) -> None:
    """A follower returns after all its records were deleted during a transaction."""
    client, topic, _ = await _prepare(cluster, records=1)
    writer = await client.producer(is_transactional=True)
    await client.append(topic, writer)
    await cluster.shut_down()
    await client.delete_records(topic, topic.end)
    await client.end_transaction(writer, commits=True)
    cluster.begin()
    await cluster.start()
    await cluster.until_healthy()


async def compact(cluster: Cluster) -> None:
    """The cleaner drops replaced and aborted records."""
    cluster.configure("log", cleaner_backoff_ms=2 * UPKEEP_MS, min_cleanable_dirty_ratio=0.01)
    client, topic, producer = await _prepare(cluster, SMALL_SEGMENTS | {"cleanup.policy": "compact"}, records=0)
    writer = await client.producer(is_transactional=True)
    for key in (b"replaced", b"kept"):
        await client.append(topic, producer, key=key)
    await client.append(topic, writer, key=b"kept")
    await client.end_transaction(writer, commits=False)
    await client.append(topic, producer, key=b"replaced")
    await client.append(topic, producer, size=800)
    cluster.begin()

    async def is_compacted() -> None:
        if (await verdicts.read(client, topic))[0].offset == 0:
            raise NotYetError("the first record is still there")

    await client.retry(is_compacted)


async def retention(cluster: Cluster) -> None:
    """A segment expires. DeleteRecords then removes another one, and half of the third."""
    cluster.configure("log", retention_check_interval_ms=2 * UPKEEP_MS)
    client, topic, producer = await _prepare(cluster, SMALL_SEGMENTS | {"retention.ms": str(HOUR_MS)}, records=0)
    topic.start_max = 2
    for number in range(7):
        await client.append(topic, producer, age_ms=2 * HOUR_MS if number < topic.start_max else 0)
    cluster.begin()
    await _until_offset(client, topic, EARLIEST, 2)
    await client.delete_records(topic, 5)
    await asyncio.sleep(2 * UPKEEP_MS / 1000)


async def tier(cluster: Cluster) -> None:
    """A segment with an aborted record moves to the object store, and leaves the disk."""
    cluster.configure("log", retention_check_interval_ms=UPKEEP_MS)
    cluster.configure("object_store", url="file:///simulated", task_interval_ms=UPKEEP_MS)
    configs = SMALL_SEGMENTS | {"remote.storage.enable": "true", "local.retention.bytes": "1"}
    client, topic, producer = await _prepare(cluster, configs, records=1)
    await _abort_one(client, topic)
    await client.append(topic, producer)
    cluster.begin()
    await _until_offset(client, topic, EARLIEST_LOCAL, 2)


async def delete(cluster: Cluster) -> None:
    """A topic is deleted while the journal has its records, and another one takes its name."""
    await cluster.start_as_controller()
    client, topic, _ = await _prepare(cluster, records=2)
    cluster.begin()
    await client.delete(topic)
    await client.append(await client.create(topic.name), await client.producer())


async def stop(cluster: Cluster) -> None:
    """An orderly stop and the next start."""
    client, topic, producer = await _prepare_history(cluster)
    cluster.begin()
    await cluster.restart()
    await cluster.until_healthy()
    await client.append(topic, producer)


async def min_isr_1(cluster: Cluster) -> None:
    """Files to damage in a cluster with the default `min.insync.replicas`, where one replica can commit alone."""
    cluster.configure("log", min_insync_replicas=1)
    await _prepare_history(cluster)


async def upgrade(cluster: Cluster) -> None:
    """The feature level rises to that of a later release."""
    cluster.configure("replica", high_watermark_checkpoint_interval_ms=2 * UPKEEP_MS)
    later = replace(SUPPORTED, highest=SUPPORTED.highest + 1)
    client, topic, producer = await _prepare_history(cluster)
    for node in cluster.nodes.values():
        await cluster.shut_down(node.node_id)
        node.features = later
        await cluster.start()
        await cluster.until_healthy()
    for _ in range(3):
        await client.append(topic, producer, size=0)
    cluster.begin()
    update = FeatureUpdate(feature=METADATA_VERSION, max_version_level=later.highest)
    await client.at_any_node(UpdateFeatures(updates=(update,)))
    await asyncio.sleep(3 * UPKEEP_MS / 1000)
    await client.append(topic, producer)


async def _prepare(
    cluster: Cluster, configs: dict[str, str] | None = None, *, records: int
) -> tuple[Client, Topic, Producer]:
    client = cluster.client
    await cluster.start()
    topic, producer = await client.create("t", configs), await client.producer()
    for _ in range(records):
        await client.append(topic, producer)
    return client, topic, producer


async def _prepare_history(cluster: Cluster) -> tuple[Client, Topic, Producer]:
    """A log with three segments, an aborted record, and a start within the first segment."""
    client, topic, producer = await _prepare(cluster, SMALL_SEGMENTS, records=2)
    await _abort_one(client, topic)
    for _ in range(2):
        await client.append(topic, producer)
    await client.delete_records(topic, 1)
    return client, topic, producer


async def _abort_one(client: Client, topic: Topic) -> None:
    writer = await client.producer(is_transactional=True)
    await client.append(topic, writer)
    await client.end_transaction(writer, commits=False)
    await verdicts.read(client, topic)  # waits for the marker


async def _until_offset(client: Client, topic: Topic, which: int, least: int) -> None:
    async def attempt() -> None:
        if await client.offset_at(topic, which) < least:
            raise NotYetError(f"{topic.name} still has offsets below {least}")

    await client.retry(attempt)


_ON_BOTH: Final = (create, append, roll, compact, retention, tier, delete, stop, upgrade)
SCRIPTS: Final[dict[str, tuple[Script, int]]] = {
    f"{script.__name__}-{nodes}": (script, nodes)
    for nodes, scripts in (
        (1, (*_ON_BOTH, roll_without_journal, checkpoint)),
        (3, (*_ON_BOTH, truncate, rejoin, min_isr_1)),
    )
    for script in scripts
}
"""Each script with its number of nodes."""
