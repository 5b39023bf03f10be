"""Reads the records, committed offsets and share states of a running cluster, creates its topics and configures its groups.

It uses ordinary clients, so the nodes can be in any process. Invariant: reading changes nothing. It joins no group and creates no topic.
"""

# ruff: noqa: ASYNC109 - a wait handles its own timeout, so that its error can say how far it got

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from itertools import groupby
from operator import attrgetter
from typing import Final

from raftkafka.client import (
    Admin,
    AlterableConfig,
    ApiError,
    ConfigResource,
    Consumer,
    ConsumerRecord,
    NewTopic,
    ResourceType,
    TopicPartition,
)
from raftkafka.client.connection.pool import Connect
from raftkafka.model.errors import ErrorCode
from raftkafka.model.retry_topics import retry_topic
from raftkafka.testing.errors import ClusterError, MissingTopicWarning, WaitTimeoutError, check_type, warn
from raftkafka.testing.properties import OWN_CLIENT_ID
from raftkafka.testing.share_records import Fates, SharedRecord, with_states
from raftkafka.testing.visibility import VisibilityAdmin

_POLL_MS: Final = 10
_READ_S: Final = 30
"""The limit for one look at the cluster, which may have to wait for a new leader."""


class Contents:
    """`connect` opens the connections if the listener needs TLS or a login. `Cluster` documents the calls."""

    def __init__(self, bootstrap: str, connect: Connect | None = None, fates: Fates | None = None) -> None:
        self._fates = fates
        self._bootstrap = bootstrap
        self._connect = connect

    def admin(self, address: str = "", *, timeout_ms: int = _READ_S * 1000) -> VisibilityAdmin:
        servers = address or self._bootstrap
        return VisibilityAdmin(
            servers, client_id=OWN_CLIENT_ID, default_api_timeout_ms=timeout_ms, connect=self._connect
        )

    async def create_topics(self, partitions: Mapping[str, int], configs: Mapping[str, str]) -> None:
        """Returns when every partition has a leader that answers."""
        for name, count in partitions.items():
            check_type("a topic name", name, str)
            check_type("a partition count", count, int)
        given = tuple([(key, str(value)) for key, value in configs.items()])
        wanted = [NewTopic(name=name, num_partitions=count, configs=given) for name, count in partitions.items()]
        async with self.admin() as admin, self._consumer() as consumer:
            for topic in await admin.create_topics(wanted):
                await consumer.end_offsets(await consumer.partitions_for(topic.name))

    async def configure_group(self, group: str, configs: Mapping[str, str]) -> None:
        check_type("group", group, str)
        changes = [AlterableConfig(name=key, value=str(value)) for key, value in configs.items()]
        async with self.admin() as admin:
            await admin.alter_configs({ConfigResource(ResourceType.GROUP, group): changes})

    async def records(self, topic: str, *, at_least: int, uncommitted: bool, timeout: float) -> list[ConsumerRecord]:
        now = asyncio.get_running_loop().time
        deadline = now() + timeout
        found: list[ConsumerRecord] = []
        async with self.admin() as admin, self._consumer(uncommitted=uncommitted) as consumer:
            await admin.wait_until_visible(await _partitions(admin, topic))
            while True:
                partitions = await _partitions(admin, topic)
                found += await _read_to_end(consumer, partitions)
                if len(found) >= at_least:
                    if not partitions:
                        warn(MissingTopicWarning(f"topic {topic!r} does not exist, so it has no records"))
                    return sorted(found, key=lambda each: (each.partition, each.offset))
                if now() >= deadline:
                    state = f"it has {len(found)}" if partitions else "it does not exist"
                    raise WaitTimeoutError(f"topic {topic} did not get {at_least} records in {timeout:g} s: {state}")
                await sleep(_POLL_MS / 1000)

    async def committed(self, group: str) -> dict[TopicPartition, int]:
        async with self.admin() as admin:
            await admin.wait_until_visible([])
            return await _committed(admin, group)

    async def share_records(self, topic: str, group: str, *, uncommitted: bool) -> list[SharedRecord]:
        check_type("group", group, str)
        records = await self.records(topic, at_least=0, uncommitted=uncommitted, timeout=0)
        async with self.admin() as admin:
            (described,) = await admin.describe_groups([group])
            if described.state != "Dead" and described.group_type != "share":
                raise ClusterError(f"{group} is not a share group")
            return await self._with_states(admin, group, records)

    async def _with_states(self, admin: Admin, group: str, records: list[ConsumerRecord]) -> list[SharedRecord]:
        by_place = {
            TopicPartition(*place): list(found)
            for place, found in groupby(
                sorted(records, key=attrgetter("topic", "partition", "offset")), key=lambda each: each[:2]
            )
        }
        described = await admin.describe_share_partitions(group, by_place) if by_place else {}
        return [
            each
            for place, found in by_place.items()
            for each in with_states(found, group, described.get(place), self._fates)
        ]

    async def wait_until_consumed(self, topic: str, group: str, *, timeout: float) -> None:
        check_type("group", group, str)
        now = asyncio.get_running_loop().time
        deadline = now() + timeout
        # The end of a log is no target: transaction markers and aborted records may follow the last visible record.
        targets: dict[TopicPartition, int] = {}
        records: list[ConsumerRecord] = []
        async with self.admin() as admin, self._consumer() as consumer:
            await admin.wait_until_visible(await _partitions(admin, topic))
            while True:
                # A group that does not exist yet may still become a share group.
                is_shared = (await admin.describe_share_groups([group]))[0].state != "Dead"
                committed = {} if is_shared else await _committed(admin, group)
                partitions = await _partitions(admin, topic)
                retries = await _partitions(admin, retry_topic(group, topic)) if is_shared else []
                for each in await _read_to_end(consumer, [*partitions, *retries]):
                    targets[TopicPartition(each.topic, each.partition)] = each.offset + 1
                    records.append(each._replace(key=None, value=None, headers=()))
                if is_shared:
                    behind = _unfinished(await self._with_states(admin, group, records))
                else:
                    behind = _uncommitted(targets, committed)
                if partitions and not behind:
                    return
                if now() >= deadline:
                    state = ", ".join(behind) or "the topic does not exist"
                    raise WaitTimeoutError(f"group {group} did not consume {topic} in {timeout:g} s: {state}")
                await sleep(_POLL_MS / 1000)

    def _consumer(self, *, uncommitted: bool = False) -> Consumer:
        return Consumer(
            self._bootstrap,
            client_id=OWN_CLIENT_ID,
            connect=self._connect,
            auto_offset_reset="earliest",
            allow_auto_create_topics=False,
            isolation_level="read_uncommitted" if uncommitted else "read_committed",
            # A waiting Fetch would hold up the other requests of its connection.
            fetch_max_wait_ms=_POLL_MS,
            default_api_timeout_ms=_READ_S * 1000,
            busy_poll_us=0,
        )


async def _partitions(admin: Admin, topic: str) -> list[TopicPartition]:
    """Empty if the topic does not exist."""
    check_type("topic", topic, str)
    try:
        (described,) = await admin.describe_topics([topic])
    except ApiError as error:
        if error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            return []
        raise
    return [TopicPartition(topic, each.partition) for each in described.partitions]


async def _committed(admin: Admin, group: str) -> dict[TopicPartition, int]:
    check_type("group", group, str)
    return {key: each.offset for key, each in (await admin.list_consumer_group_offsets(group)).items()}


def _uncommitted(targets: Mapping[TopicPartition, int], committed: Mapping[TopicPartition, int]) -> list[str]:
    return [
        f"{each} is at {committed[each]} of {end}" if each in committed else f"{each} has no commit"
        for each, end in sorted(targets.items())
        if committed.get(each, 0) < end
    ]


def _unfinished(records: list[SharedRecord]) -> list[str]:
    counts = Counter([(each.topic, each.partition, each.state) for each in records if not each.is_finished])
    return [f"{topic}-{partition} has {count} {state}" for (topic, partition, state), count in counts.items()]


async def _read_to_end(consumer: Consumer, partitions: list[TopicPartition]) -> list[ConsumerRecord]:
    """The records that the consumer has not returned yet."""
    found: list[ConsumerRecord] = []
    if not partitions:
        return found
    with suppress(TimeoutError):
        async with asyncio.timeout(_READ_S):
            ends = await consumer.end_offsets(partitions)
            consumer.assign(partitions)
            for partition, end in ends.items():
                while await consumer.position(partition) < end:
                    for place, records in (await consumer.poll(_POLL_MS)).items():
                        found += [ConsumerRecord._make((*place, *each[:-1], list(each.headers))) for each in records]
            return found
    raise ClusterError(f"topic {partitions[0].topic} could not be read in {_READ_S} s; is its leader down?")
