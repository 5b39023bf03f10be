"""The cluster that is captured: reads it with `adapters.source`, and retries while leaders and coordinators move."""

from __future__ import annotations

import time
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

from raftkafka.adapters.source.cluster import OtherCluster
from raftkafka.adapters.source.connection import Options, UnusableServerError
from raftkafka.client.connection.address import parse_bootstrap
from raftkafka.client.connection.security import ClientSecurity
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.operations.capture.contents import CaptureError, GroupOffset
from raftkafka.ports.source import SourceCluster, SourceGroup
from raftkafka.record.assembling import Batch
from raftkafka.record.fetched import fetched_batches

CLIENT_ID: Final = "rk-capture"
FETCH_BYTES: Final = 1 << 20
"""A broker returns the first batch even if it is larger."""
_RETRY_S: Final = 0.2
_INHERITED_CONFIGS: Final = frozenset(
    {"cleanup.policy", "compression.type", "max.message.bytes", "message.timestamp.type"}
)
"""Clients notice these, so they are captured even where the topic inherits them from the broker."""


class Fetched(NamedTuple):
    """At least one batch. `aborted` has the producer id and first offset of each aborted transaction that overlaps the batches."""

    batches: list[Batch]
    aborted: list[tuple[int, int]]


class Source:
    """Each method retries for `timeout_s` seconds, then raises ApiError. It raises CaptureError if TLS fails, or if the
    server is not a Kafka broker of a supported version.
    """

    def __init__(self, bootstrap: str, security: ClientSecurity, *, timeout_s: float) -> None:
        options = Options(
            security=security, client_id=CLIENT_ID, timeout_s=timeout_s, security_option="--command-config"
        )
        self._cluster = OtherCluster(parse_bootstrap(bootstrap), options)
        self._cluster.needs_answers = True
        self._timeout_s = timeout_s
        self._known: dict[str, SourceCluster] = {}
        """The metadata of each topic, until a request fails."""

    async def connect(self) -> None:
        """Wait until a bootstrap server answers. Optional: the other methods connect on demand."""
        await self._retried(lambda: self._cluster.metadata([]))

    def close(self) -> None:
        self._cluster.close()

    async def partitions(self, topic: str) -> int:
        """The number of partitions; 0 if the topic does not exist."""

        async def attempt() -> int:
            found = (await self._metadata(topic)).topics[topic]
            if found.error_code not in (ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION):
                raise ApiError(found.error_code, f"cannot describe topic {topic!r}")
            return len(found.leaders)

        return await self._retried(attempt)

    async def configs(self, topic: str) -> dict[str, str]:
        """The configs that are set on the topic, and the inherited ones that clients notice."""

        async def attempt() -> dict[str, str]:
            found = (await self._cluster.configs(ResourceType.TOPIC, [topic]))[topic]
            if isinstance(found, ApiError):
                raise ApiError(found.code, f"cannot read the configs of topic {topic!r}")
            return {name: each.value for name, each in found.items() if each.is_own or name in _INHERITED_CONFIGS}

        return await self._retried(attempt)

    async def committed(self, group: str) -> list[GroupOffset] | None:
        """The group's offsets, except negative ones, which are no position. None for a share group, which commits none."""

        async def attempt() -> list[GroupOffset] | None:
            # In a cluster that never had a group, FindCoordinator would create the offsets topic.
            offsets_topic = (await self._cluster.metadata([OFFSETS_TOPIC])).topics[OFFSETS_TOPIC]
            if offsets_topic.error_code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                return []
            found = (await self._cluster.committed({group: SourceGroup(await self._cluster.coordinator(group))}))[group]
            if isinstance(found, ApiError) and found.code is ErrorCode.GROUP_ID_NOT_FOUND:
                return None
            return [
                GroupOffset(group=group, topic=topic, partition=partition, offset=offset, metadata=metadata)
                for (topic, partition), (offset, metadata) in sorted(_raised(found).items())
                if offset >= 0
            ]

        return await self._retried(attempt)

    async def offset(self, partition: TopicPartition, timestamp: int, *, read_committed: bool = False) -> int:
        """The first offset with this timestamp or a later one, -1 if there is none; or the offset for EARLIEST or LATEST."""

        async def attempt() -> int:
            cluster, place = await self._metadata(partition.topic), (partition.topic, partition.partition)
            found = await self._cluster.offsets(cluster, [place], timestamp, read_committed=read_committed)
            return _raised(found[place])

        return await self._retried(attempt)

    async def fetch(self, partition: TopicPartition, offset: int, *, read_committed: bool) -> Fetched:
        """The next batches from `offset`, which must be below the end of the log."""

        async def attempt() -> Fetched:
            cluster, place = await self._metadata(partition.topic), (partition.topic, partition.partition)
            found = _raised(
                await self._cluster.fetch(cluster, place, offset, max_bytes=FETCH_BYTES, read_committed=read_committed)
            )
            batches = [each for each in fetched_batches(bytes(found.records)) if each.header.last_offset >= offset]
            if not batches:
                # The high watermark of a new leader can lag, and tiered storage can be slow.
                raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE, f"{partition} returns no records at offset {offset}")
            return Fetched(batches, list(found.aborted))

        return await self._retried(attempt)

    async def _retried[Result](self, attempt: Callable[[], Awaitable[Result]]) -> Result:
        deadline = time.monotonic() + self._timeout_s
        first = True
        while True:
            try:
                return await attempt()
            except UnusableServerError as error:
                raise CaptureError(error.message) from error
            except ApiError as error:
                # If a leader has timed out, its successor still gets one attempt.
                is_late = time.monotonic() >= deadline and not (first and self._known)
                if is_late or not error.code.retriable:
                    raise
            first = False
            self._known.clear()
            await sleep(_RETRY_S)

    async def _metadata(self, topic: str) -> SourceCluster:
        if topic not in self._known:
            self._known[topic] = await self._cluster.metadata([topic])
        return self._known[topic]


def _raised[Result](found: Result | ApiError) -> Result:
    if not isinstance(found, ApiError):
        return found
    if found.code is ErrorCode.OFFSET_OUT_OF_RANGE:
        raise ApiError(found.code, f"{found.message}: records of the slice were deleted during the capture; try again")
    raise found
