"""The cluster that is captured: finds leaders and coordinators, and retries while they move.

Layer 5. Invariant: no request changes the cluster. The client joins no group, commits nothing and creates no topic.
"""

from __future__ import annotations

import time
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from typing import Any, Final, NamedTuple, TypeVar

from raftkafka.capture.batches import Batch
from raftkafka.capture.connection import BrokerConnection
from raftkafka.capture.contents import GroupOffset
from raftkafka.capture.fetched import fetched_batches
from raftkafka.client.connection.address import Address, parse_bootstrap
from raftkafka.client.connection.security import ClientSecurity
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.configs import ConfigSource, ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.wire.kafka import client as wire

FETCH_BYTES: Final = 1 << 20
"""A broker returns the first batch even if it is larger."""
_FETCH_WAIT_MS: Final = 500
_RETRY_S: Final = 0.2
_INHERITED_CONFIGS: Final = frozenset(
    {"cleanup.policy", "compression.type", "max.message.bytes", "message.timestamp.type"}
)
"""Clients notice these, so they are captured even where the topic inherits them from the broker."""

_Result = TypeVar("_Result")


class Fetched(NamedTuple):
    """At least one batch. `aborted` has the producer id and first offset of each aborted transaction that overlaps the batches."""

    batches: list[Batch]
    aborted: list[tuple[int, int]]


class Source:
    """Each method retries for `timeout_s` seconds, then raises ApiError. Raises CaptureError as `BrokerConnection` does."""

    def __init__(self, bootstrap: str, security: ClientSecurity, *, timeout_s: float) -> None:
        self._addresses = list(parse_bootstrap(bootstrap))
        self._security = security
        self._timeout_s = timeout_s
        self._connections: dict[Address, BrokerConnection] = {}
        self._leaders: dict[TopicPartition, Address] = {}

    async def connect(self) -> None:
        """Wait until a bootstrap server answers. Optional: the other methods connect on demand."""
        await self._retried(lambda: self._ask_any(wire.METADATA, topics=[], allow_auto_topic_creation=False))

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()

    async def partitions(self, topic: str) -> int:
        """The number of partitions; 0 if the topic does not exist."""

        async def attempt() -> int:
            found = await self._metadata(topic)
            if found["error_code"] is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                return 0
            return len(_checked(found, f"cannot describe topic {topic!r}")["partitions"])

        return await self._retried(attempt)

    async def configs(self, topic: str) -> dict[str, str]:
        """The configs that are set on the topic, and the inherited ones that clients notice."""

        async def attempt() -> wire.Message:
            resource = {"resource_type": ResourceType.TOPIC, "resource_name": topic}
            response = await self._ask_any(wire.DESCRIBE_CONFIGS, resources=[resource])
            return _checked(response["resources"][0], f"cannot read the configs of topic {topic!r}")

        return {
            each["name"]: each["value"]
            for each in (await self._retried(attempt))["configs"]
            if each["value"] is not None
            and (each["source"] == ConfigSource.DYNAMIC_TOPIC_CONFIG or each["name"] in _INHERITED_CONFIGS)
        }

    async def committed(self, group: str) -> list[GroupOffset] | None:
        """All offsets that the group has committed; None for a share group, which commits none."""
        problem = f"cannot read the offsets of group {group!r}"

        async def attempt() -> list[GroupOffset] | None:
            # In a cluster that never had a group, FindCoordinator would create the offsets topic.
            if (await self._metadata(OFFSETS_TOPIC))["error_code"] is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                return []
            found = _checked(await self._ask_any(wire.FIND_COORDINATOR, key=group), problem)
            coordinator = self._connection(Address(found["host"], found["port"]))
            response = await coordinator.request(wire.OFFSET_FETCH, group_id=group, topics=None)
            if response.get("error_code") is ErrorCode.GROUP_ID_NOT_FOUND:
                return None
            return [
                GroupOffset(
                    group=group,
                    topic=topic["name"],
                    partition=each["partition"],
                    offset=each["committed_offset"],
                    metadata=each["metadata"] or "",
                )
                for topic in _checked(response, problem)["topics"]
                for each in topic["partitions"]
                if _checked(each, problem)["committed_offset"] >= 0
            ]

        found = await self._retried(attempt)
        return found and sorted(found, key=lambda each: (each.topic, each.partition))

    async def offset(self, partition: TopicPartition, timestamp: int, *, read_committed: bool = False) -> int:
        """The first offset with this timestamp or a later one, -1 if there is none; or the offset for EARLIEST or LATEST."""
        found = await self._retried(
            lambda: self._ask_leader(
                wire.LIST_OFFSETS, partition, {"timestamp": timestamp}, isolation_level=int(read_committed)
            )
        )
        return int(found["offset"])

    async def fetch(self, partition: TopicPartition, offset: int, *, read_committed: bool) -> Fetched:
        """The next batches from `offset`, which must be below the end of the log."""

        async def attempt() -> Fetched:
            found = await self._ask_leader(
                wire.FETCH,
                partition,
                {"fetch_offset": offset, "max_bytes": FETCH_BYTES},
                isolation_level=int(read_committed),
                max_wait_ms=_FETCH_WAIT_MS,
                min_bytes=1,
                max_bytes=FETCH_BYTES,
            )
            batches = [each for each in fetched_batches(found["records"] or b"") if each.header.last_offset >= offset]
            if not batches:
                # The high watermark of a new leader can lag, and tiered storage can be slow.
                raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE, f"{partition} returns no records at offset {offset}")
            return Fetched(batches, [(each["producer_id"], each["first_offset"]) for each in found["aborted"] or ()])

        return await self._retried(attempt)

    async def _retried(self, attempt: Callable[[], Awaitable[_Result]]) -> _Result:
        deadline = time.monotonic() + self._timeout_s
        first = True
        while True:
            try:
                return await attempt()
            except ApiError as error:
                # If a leader has timed out, its successor still gets one attempt.
                is_late = time.monotonic() >= deadline and not (first and self._leaders)
                if is_late or not error.code.retriable:
                    raise
            first = False
            self._leaders.clear()
            await sleep(_RETRY_S)

    async def _ask_leader(
        self, api: wire.ClientApi, partition: TopicPartition, row: wire.Message, **fields: Any
    ) -> wire.Message:
        problem = f"cannot read {partition}"
        if partition not in self._leaders:
            _checked(await self._metadata(partition.topic), problem)
        if partition not in self._leaders:
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"{partition} has no leader")
        topics = [{"name": partition.topic, "partitions": [{"partition": partition.partition, **row}]}]
        leader = self._connection(self._leaders[partition])
        response = _checked(await leader.request(api, replica_id=-1, topics=topics, **fields), problem)
        await sleep(response["throttle_time_ms"] / 1000)
        rows = [each for topic in response["topics"] for each in topic["partitions"]]
        if not rows:
            raise ApiError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, problem)
        return _checked(rows[0], problem)

    async def _metadata(self, topic: str) -> wire.Message:
        response = await self._ask_any(wire.METADATA, topics=[{"name": topic}], allow_auto_topic_creation=False)
        if not response["topics"]:
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"{self._addresses[0]} has no metadata yet")
        brokers = {each["node_id"]: Address(each["host"], each["port"]) for each in response["brokers"]}
        self._addresses = list(dict.fromkeys([*self._addresses, *brokers.values()]))
        found: wire.Message = response["topics"][0]
        for each in found["partitions"]:
            if each["leader_id"] in brokers:
                self._leaders[TopicPartition(topic, each["partition"])] = brokers[each["leader_id"]]
        return found

    async def _ask_any(self, api: wire.ClientApi, **fields: Any) -> wire.Message:
        reasons = []
        for address in tuple(self._addresses):
            try:
                return await self._connection(address).request(api, **fields)
            except ApiError as error:
                if error.code is not ErrorCode.NETWORK_EXCEPTION:
                    raise
                reasons.append(error.message)
                self._addresses.append(self._addresses.pop(0))
        raise ApiError(ErrorCode.NETWORK_EXCEPTION, reasons[0])

    def _connection(self, address: Address) -> BrokerConnection:
        if address not in self._connections:
            self._connections[address] = BrokerConnection(address, self._security, timeout_s=self._timeout_s)
        return self._connections[address]


def _checked(message: wire.Message, problem: str) -> wire.Message:
    code = message.get("error_code")
    if code is ErrorCode.OFFSET_OUT_OF_RANGE:
        raise ApiError(code, f"{problem}: records of the slice were deleted during the capture; try again")
    if code:
        raise ApiError(code, problem)
    return message
