"""Has a running cluster create the internal topics into which Kafka's logs are imported.

Invariant: a topic is created only with Kafka's partition count. The count decides which partition holds a group or a
transactional id, and cannot be corrected later.
"""

from __future__ import annotations

import asyncio
import os
from asyncio.tasks import sleep
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.storage.directory.folders import log_name

_COUNT_SETTINGS: Final = {
    OFFSETS_TOPIC: "offsets.topic.num.partitions",
    TRANSACTIONS_TOPIC: "transaction.state.log.num.partitions",
}
_ANY_NAME: Final = "rk-log-prepare"
_POLL_S: Final = 0.1


def partition_counts(directories: Iterable[str]) -> dict[str, int]:
    """The partition counts of the internal topics, by the names of Kafka's directories. Raises RaftKafkaError."""
    counts: dict[str, int] = {}
    for topic, partition in filter(None, (log_name(os.path.abspath(each)) for each in directories)):
        if topic in _COUNT_SETTINGS:
            counts[topic] = max(counts.get(topic, 0), partition + 1)
    if not counts:
        raise RaftKafkaError(f"no DIRECTORY is a partition of {OFFSETS_TOPIC} or {TRANSACTIONS_TOPIC}")
    return counts


async def create(admin: Admin, counts: Mapping[str, int], *, timeout_s: float) -> None:
    """Return once every replica of these topics has its folder. Raises RaftKafkaError."""
    existing = {each.name: len(each.partitions) for each in await admin.known_topics(counts)}
    for topic, count in counts.items():
        if existing.get(topic, count) != count:
            raise RaftKafkaError(
                f"{topic} exists here with {existing[topic]} partitions, but the directories show {count}. Name all its "
                f"directories, or begin with a new cluster that has {_COUNT_SETTINGS[topic]}={count}"
            )
    missing = {topic: count for topic, count in counts.items() if topic not in existing}
    await _check_settings(admin, missing)
    # A broker creates each topic when a client first looks for its coordinator. These reads store nothing.
    if OFFSETS_TOPIC in missing:
        await admin.list_consumer_group_offsets(_ANY_NAME)
    if TRANSACTIONS_TOPIC in missing:
        try:
            await admin.describe_transactions([_ANY_NAME])
        except ApiError as error:
            if error.code is not ErrorCode.TRANSACTIONAL_ID_NOT_FOUND:
                raise
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            while not await _has_all_folders(admin, counts):
                await sleep(_POLL_S)
            return
    raise RaftKafkaError(f"some replicas of {' and '.join(counts)} have no folder yet: start all nodes, and try again")


async def _check_settings(admin: Admin, counts: Mapping[str, int]) -> None:
    """Any broker may be the one that creates a topic."""
    for broker in (await admin.describe_cluster()).brokers if counts else ():
        resource = ConfigResource(ResourceType.BROKER, str(broker.node_id))
        values = {each.name: each.value for each in (await admin.describe_configs([resource]))[resource]}
        for topic, count in counts.items():
            key = _COUNT_SETTINGS[topic]
            if values[key] != str(count):
                raise RaftKafkaError(
                    f"broker {broker.node_id} has {key}={values[key]}, but the directories show {count} partitions of "
                    f"{topic}. Name all its directories, or set {key}={count} on every node and restart them"
                )


async def _has_all_folders(admin: Admin, names: Mapping[str, int]) -> bool:
    topics = await admin.known_topics(names)
    wanted = {
        (node, topic.name, each.partition)
        for topic in topics
        for each in topic.partitions
        for node in each.replica_nodes
    }
    found = {
        (node, each.topic, each.partition)
        for node, directories in (await admin.describe_log_dirs(topics=names)).items()
        for directory in directories
        for each in directory.partitions
    }
    return len(topics) == len(names) and wanted <= found
