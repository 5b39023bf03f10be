"""Prepares Kafka and MirrorMaker 2 to copy the records that were written after a promotion.

Invariants: MirrorMaker starts at the promotion's offsets, so no old record reaches Kafka twice. Kafka's limits are in the
file before they are lifted. A repeated run moves no offset that MirrorMaker has stored.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Set
from pathlib import Path
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.links import LinkState
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.escaping import shell_command
from raftkafka.operations.rollback import mirror_maker
from raftkafka.operations.rollback.kafka import BROKERS, Kafka
from raftkafka.operations.rollback.mirror_maker import BATCH_BYTES_MAX, OFFSETS_TOPIC, Rollback, Side

REPLICAS_MAX: Final = 3


async def prepare(
    here: Admin, kafka: Kafka, ends: Mapping[TopicPartition, int], path: Path, *, new: Side, old: Side
) -> None:
    """`ends` are the offsets at which the new records begin. Raises RaftKafkaError and OSError."""
    cluster_id = (await here.describe_cluster()).cluster_id
    cluster = await kafka.describe()
    cluster_ids = cluster_id, cluster.cluster_id
    if cluster_id == cluster.cluster_id:
        raise RaftKafkaError("--bootstrap-server and --to name the same cluster")
    await _check_links(here, cluster.cluster_id, {place.topic for place in ends})
    promotion, replicas = mirror_maker.digest(ends), min(REPLICAS_MAX, len(cluster.brokers))
    stored = await kafka.table(OFFSETS_TOPIC)
    if os.path.lexists(path):  # noqa: ASYNC240 - the command has no other task
        rollback = mirror_maker.read(path)
        if rollback.is_finished or rollback.promotion != promotion:
            raise RaftKafkaError(f"{path} belongs to an earlier rollback: remove it, or name another file with --out")
        mirror_maker.check_clusters(path, rollback, cluster_ids)
        # A first run may have failed because of its login.
        if not (rollback.new.includes(new) and rollback.old.includes(old)):
            mirror_maker.write(path, rollback._replace(new=new, old=old), replicas=replicas)
    elif stored:
        raise RaftKafkaError(
            f"Kafka has the offsets of another run of MirrorMaker in {OFFSETS_TOPIC}. To continue that rollback, name "
            "its file with --out. If it is over, delete Kafka's topics mm2-*.new.internal and new.checkpoints.internal"
        )
    else:
        rollback = Rollback(new, old, cluster_ids, promotion, await kafka.limits(cluster.topics))
        mirror_maker.write(path, rollback, replicas=replicas)

    await kafka.create_compacted(OFFSETS_TOPIC, replicas)
    starts = {mirror_maker.offset_key(place): mirror_maker.offset_value(end) for place, end in ends.items()}
    await kafka.put(OFFSETS_TOPIC, {key: value for key, value in starts.items() if key not in stored})
    for name, limit in {BROKERS: "0", **rollback.limits}.items():
        if int(limit) < BATCH_BYTES_MAX:
            await kafka.set_limit(name, str(BATCH_BYTES_MAX))


async def _check_links(here: Admin, kafka_id: str, reported: Set[str]) -> None:
    """Compare the topics of the report with the links, unless these were deleted."""
    links, existing = await here.describe_links(), set(await here.list_topics())
    from_kafka = [link for link in links if link.source_cluster_id == kafka_id]
    for link in () if from_kafka else links:
        if any(each.name in reported for each in link.topics):
            raise RaftKafkaError(
                f"--to names cluster {kafka_id}, but link {link.name} has copied the report's topics from cluster "
                f"{link.source_cluster_id}"
            )
    for link in from_kafka:
        promote = f"{shell_command('rk link promote', link.name)} --json"
        if link.state is not LinkState.PROMOTED:
            raise RaftKafkaError(
                f"link {link.name} still follows Kafka, and would copy MirrorMaker's records again. Promote all its "
                f"topics with `{promote}`, and pass that report"
            )
        if missing := sorted(({each.name for each in link.topics} & existing) - reported):
            raise RaftKafkaError(
                f"the report lacks the topic {missing[0]!r} of link {link.name}, so MirrorMaker would copy its old "
                f"records again. Pass the output of `{promote}`"
            )
