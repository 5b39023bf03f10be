"""The Kafka cluster to which the applications return: the few reads and changes that a rollback needs.

Invariant: every change can be repeated, because each request is retried while leaders and coordinators move.
"""

from __future__ import annotations

import time
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Collection, Mapping
from functools import partial
from typing import Final

from raftkafka.adapters.source.cluster import OtherCluster
from raftkafka.adapters.source.connection import Options
from raftkafka.client.connection.address import parse_bootstrap, protocol_of
from raftkafka.client.connection.security import SecurityOptions, client_security
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.configs import AlterOperation, ResourceType
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import SourceCluster, SourceGroup, TopicPartitionTuple
from raftkafka.record.build import encode_records
from raftkafka.record.fetched import fetched_batches
from raftkafka.record.iterate import decode_pairs
from raftkafka.wire.kafka import client as wire
from raftkafka.wire.kafka import client_changes as changes

BROKERS: Final = ""
"""In place of a topic's name: the default of all brokers."""
_RETRY_S: Final = 0.2
_FETCH_BYTES: Final = 1 << 20
_RECORDS_PER_BATCH: Final = 1_000
_ALL_REPLICAS: Final = -1


class Kafka(OtherCluster):
    """The methods of this class retry for the timeout, and then raise ApiError."""

    def __init__(self, servers: str, options: SecurityOptions, *, timeout_ms: int) -> None:
        security = client_security(options, protocol=protocol_of(servers))
        super().__init__(
            parse_bootstrap(servers),
            Options(
                security=security, client_id="rk-rollback", timeout_s=timeout_ms / 1000, security_option="--to-config"
            ),
        )
        self.needs_answers = True
        self._timeout_ms = timeout_ms

    async def describe(self) -> SourceCluster:
        return await self._retried(lambda: self.metadata(None))

    async def limits(self, topics: Collection[str]) -> dict[str, str]:
        """The size limits for batches that are set on these topics, and as the dynamic default of the `BROKERS`."""

        async def attempt() -> dict[str, str]:
            found = {}
            for name, configs in (await self.configs(ResourceType.TOPIC, topics)).items():
                if (limit := _raised(configs).get(_limit_key(name))) is not None and limit.is_own:
                    found[name] = limit.value
            defaults = _raised((await self.configs(ResourceType.BROKER, [BROKERS]))[BROKERS])
            if (limit := defaults.get(_limit_key(BROKERS))) is not None:
                found[BROKERS] = limit.value
            return found

        return await self._retried(attempt)

    async def set_limit(self, name: str, value: str | None) -> None:
        """Set or delete the size limit of a topic or of the `BROKERS`. A topic that was deleted needs none."""
        operation = AlterOperation.DELETE if value is None else AlterOperation.SET
        resource = {
            "resource_type": ResourceType.BROKER if name == BROKERS else ResourceType.TOPIC,
            "resource_name": name,
            "configs": [{"name": _limit_key(name), "operation": operation, "value": value}],
        }

        async def attempt() -> None:
            (row,) = (await self._ask_any(changes.INCREMENTAL_ALTER_CONFIGS, resources=[resource]))["resources"]
            _check(row, f"change {_limit_key(name)} of {name or 'the brokers'}", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

        await self._retried(attempt)

    async def create_compacted(self, name: str, replicas: int) -> None:
        """Create a topic with one partition, unless it exists."""
        topic = {
            "name": name,
            "num_partitions": 1,
            "replication_factor": replicas,
            "configs": [{"name": "cleanup.policy", "value": "compact"}],
        }

        async def attempt() -> None:
            # With ZooKeeper, only the controller creates topics.
            await self.metadata([])
            controller = self._of((await self._ask_any(wire.METADATA, topics=[]))["controller_id"])
            response = await controller.request(changes.CREATE_TOPICS, topics=[topic], timeout_ms=self._timeout_ms)
            _check(response["topics"][0], f"create the topic {name}", ErrorCode.TOPIC_ALREADY_EXISTS)

        await self._retried(attempt)

    async def table(self, topic: str) -> dict[bytes, bytes]:
        """The last value of each key of a compacted topic. It is empty if the topic does not exist."""

        async def attempt() -> dict[bytes, bytes]:
            cluster = await self.metadata([topic])
            if (code := cluster.topics[topic].error_code) not in (ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION):
                raise ApiError(code, f"cannot describe the topic {topic} in Kafka")
            values: dict[bytes | None, bytes | None] = {}
            for partition in range(len(cluster.topics[topic].leaders)):
                values |= await self._last_values(cluster, (topic, partition))
            return {key: value for key, value in values.items() if key is not None and value is not None}

        return await self._retried(attempt)

    async def _last_values(
        self, cluster: SourceCluster, place: TopicPartitionTuple
    ) -> dict[bytes | None, bytes | None]:
        offset, end = [_raised((await self.offsets(cluster, [place], each))[place]) for each in (EARLIEST, LATEST)]
        values: dict[bytes | None, bytes | None] = {}
        while offset < end:
            fetched = _raised(await self.fetch(cluster, place, offset, max_bytes=_FETCH_BYTES, read_committed=False))
            if not (batches := list(fetched_batches(bytes(fetched.records)))):
                raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE, f"{place[0]} returns no records at offset {offset}")
            for header, content in batches:
                if not header.is_control:
                    values |= {key: value for _, key, value in decode_pairs(content)}
                offset = header.next_offset
        return values

    async def put(self, topic: str, values: Mapping[bytes, bytes]) -> None:
        """Write these keys to a topic of `create_compacted`."""

        async def attempt(batch: bytes) -> None:
            if (leader := (await self.metadata([topic])).leader_of((topic, 0))) is None:
                raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"the topic {topic} has no leader in Kafka")
            response = await self._of(leader.node_id).request(
                changes.PRODUCE,
                transactional_id=None,
                acks=_ALL_REPLICAS,
                timeout_ms=self._timeout_ms,
                topics=[{"name": topic, "partitions": [{"partition": 0, "records": batch}]}],
            )
            _check(response["topics"][0]["partitions"][0], f"write to the topic {topic}")

        now_ms = time.time_ns() // 1_000_000
        records = [(key, value, now_ms, ()) for key, value in values.items()]
        for at in range(0, len(records), _RECORDS_PER_BATCH):
            await self._retried(partial(attempt, bytes(encode_records(records[at : at + _RECORDS_PER_BATCH]))))

    async def bounds(self, places: Collection[TopicPartition], at: int) -> dict[TopicPartition, int]:
        """The EARLIEST or LATEST offsets. Kafka may lack a new partition that has no records, which is left out."""

        async def attempt() -> dict[TopicPartition, int]:
            cluster = await self.metadata({each.topic for each in places})
            return {
                TopicPartition(*place): _raised(offset)
                for place, offset in (await self.offsets(cluster, places, at)).items()
                if not (isinstance(offset, ApiError) and offset.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            }

        return await self._retried(attempt) if places else {}

    async def places_of(self, group: str) -> set[TopicPartitionTuple]:
        """The partitions in which this group has an offset that is not negative."""

        async def attempt() -> set[TopicPartitionTuple]:
            found = await self.committed({group: SourceGroup(await self.coordinator(group), "classic", False)})
            return {place for place, (offset, _) in _raised(found[group]).items() if offset >= 0}

        return await self._retried(attempt)

    async def commit(self, group: str, offsets: Mapping[TopicPartition, int]) -> bool:
        """False if the group has members, which keep their offsets."""
        topics: dict[str, list[wire.Message]] = {}
        for (name, partition), offset in offsets.items():
            row = {"partition": partition, "committed_offset": offset, "committed_metadata": ""}
            topics.setdefault(name, []).append(row)

        async def attempt() -> bool:
            response = await self._of(await self.coordinator(group)).request(
                changes.OFFSET_COMMIT,
                group_id=group,
                generation_id=-1,
                member_id="",
                group_instance_id=None,
                topics=[{"name": name, "partitions": rows} for name, rows in topics.items()],
            )
            rows = [row for topic in response["topics"] for row in topic["partitions"]]
            for row in rows:
                _check(row, f"move the group {group!r}", ErrorCode.UNKNOWN_MEMBER_ID)
            return not any(row["error_code"] for row in rows)

        return await self._retried(attempt)

    async def _retried[Result](self, attempt: Callable[[], Awaitable[Result]]) -> Result:
        deadline = time.monotonic() + self._timeout_ms / 1000
        while True:
            try:
                return await attempt()
            except ApiError as error:
                if not error.code.retriable or time.monotonic() >= deadline:
                    raise
            await sleep(_RETRY_S)


def _limit_key(name: str) -> str:
    return "message.max.bytes" if name == BROKERS else "max.message.bytes"


def _check(row: wire.Message, action: str, harmless: ErrorCode = ErrorCode.NONE) -> None:
    if row["error_code"] not in (ErrorCode.NONE, harmless):
        raise ApiError(
            row["error_code"], ": ".join(filter(None, (f"cannot {action} in Kafka", row.get("error_message"))))
        )


def _raised[Result](found: Result | ApiError) -> Result:
    if isinstance(found, ApiError):
        raise found
    return found
