"""The contents of a cluster as plain values, to be compared and stored as JSON.

Uses only the public client: it runs with a release when frozen data is written, and with the present code in the tests.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any, Final

from kazoo.client import KazooClient

from raftkafka.client import Admin, ConfigResource, Consumer, ResourceType, TopicPartition
from raftkafka.model.api.configs import DescribedConfig

PATIENCE_S: Final = 60.0
ZNODES: Final = "/app"
"""The subtree of znodes that is compared. The others belong to the brokers."""
_DYNAMIC: Final = (1, 2, 3)
"""The sources of configs that are part of the metadata: topic, broker, default of all brokers."""


async def contents(bootstrap: str, nodes: Iterable[int], *, upto: Mapping[str, int] | None = None) -> dict[str, Any]:
    """Everything except the znodes. `upto`: end offsets by partition; records from there on are ignored."""
    async with Admin(bootstrap) as admin:
        described = await admin.describe_cluster()
        names = await admin.list_topics()
        topics = {
            topic.name: {
                "id": topic.topic_id.hex(),
                "replicas": [list(each.replica_nodes) for each in topic.partitions],
            }
            for topic in await admin.describe_topics(names)
        }
        resources = {
            **{f"topic {name}": ConfigResource(ResourceType.TOPIC, name) for name in names},
            **{f"broker {node}": ConfigResource(ResourceType.BROKER, str(node)) for node in nodes},
            "every broker": ConfigResource(ResourceType.BROKER, ""),
        }
        configs = await admin.describe_configs(resources.values())
        quotas = await admin.describe_client_quotas()
        groups = {
            group.group_id: {
                str(partition): [committed.offset, committed.metadata, committed.leader_epoch]
                for partition, committed in sorted((await admin.list_consumer_group_offsets(group.group_id)).items())
            }
            for group in await admin.list_consumer_groups()
        }
    return {
        "cluster_id": described.cluster_id,
        "feature_level": described.feature_level,
        "topics": topics,
        "configs": {
            title: {
                each.name: each.value
                for each in sorted(configs[resource], key=lambda config: config.name)
                if each.source in _DYNAMIC and (each.source != _DYNAMIC[2] or not resource.name)
            }
            for title, resource in resources.items()
        },
        "quotas": sorted(
            [
                [[part.entity_type, part.entity_name] for part in quota.entity],
                [[value.key, value.value] for value in quota.values],
            ]
            for quota in quotas
        ),
        "groups": dict(sorted(groups.items())),
        "logs": await logs(
            bootstrap,
            {name: len(topic["replicas"]) for name, topic in topics.items()},
            compacted=[name for name in names if _is_compacted(configs[resources[f"topic {name}"]])],
            upto=upto or {},
        ),
    }


def _is_compacted(configs: Iterable[DescribedConfig]) -> bool:
    return any(each.name == "cleanup.policy" and each.value == "compact" for each in configs)


async def logs(
    bootstrap: str, topics: Mapping[str, int], *, compacted: Collection[str], upto: Mapping[str, int]
) -> dict[str, dict[str, Any]]:
    """Per partition: log start, log end, number of records, and a checksum of them.

    For a compacted topic only the last record of each key counts, and tombstones do not: the rest depends on how far a
    replica has been cleaned.
    """
    wanted = [TopicPartition(name, number) for name, partitions in topics.items() for number in range(partitions)]
    async with Consumer(bootstrap, auto_offset_reset="none") as consumer, asyncio.timeout(PATIENCE_S):
        starts = await consumer.beginning_offsets(wanted)
        ends = {each: min(end, upto.get(str(each), end)) for each, end in (await consumer.end_offsets(wanted)).items()}
        digests: dict[TopicPartition, Digest] = {
            each: LastOfEachKey() if each.topic in compacted else Digest() for each in wanted
        }
        consumer.assign(wanted)
        consumer.seek_to_beginning()
        while True:
            for partition, records in (await consumer.poll(500)).items():
                for record in records:
                    if record.offset < ends[partition]:
                        digests[partition].add(*record)
            if all([await consumer.position(each) >= ends[each] for each in wanted]):
                break
    return {
        str(each): {
            "start": starts[each],
            "end": ends[each],
            **digests[each].summary(),
        }
        for each in sorted(wanted)
    }


class Digest:
    """A checksum of records in order: offset, timestamp, key, value and headers."""

    def __init__(self) -> None:
        self.records = 0
        self._hash = hashlib.sha256()

    def add(
        self,
        offset: int,
        timestamp_ms: int,
        key: bytes | None,
        value: bytes | None,
        headers: Iterable[tuple[str, bytes | None]],
    ) -> None:
        self.records += 1
        self._hash.update(repr((offset, timestamp_ms, key, value, [tuple(header) for header in headers])).encode())

    def summary(self) -> dict[str, Any]:
        return {"records": self.records, "sha256": self._hash.hexdigest()}


class LastOfEachKey(Digest):
    """The records that compaction must keep."""

    def __init__(self) -> None:
        super().__init__()
        self._last: dict[bytes | None, tuple[Any, ...]] = {}

    def add(self, *record: Any) -> None:
        _, _, key, value, _ = record
        self._last.pop(key, None)
        if value is not None:
            self._last[key] = record

    def summary(self) -> dict[str, Any]:
        whole = Digest()
        for record in self._last.values():
            whole.add(*record)
        return whole.summary()


@contextlib.contextmanager
def connected(port: int) -> Iterator[KazooClient]:
    """A client of the ZooKeeper port. It blocks, so use it in a thread."""
    client = KazooClient(f"127.0.0.1:{port}", timeout=30)
    client.start(timeout=PATIENCE_S)
    try:
        yield client
    finally:
        client.stop()
        client.close()


def znodes(port: int) -> dict[str, Any]:
    """By path: data, versions, transaction ids and times, permissions, and whether it is ephemeral. Blocks."""
    found: dict[str, Any] = {}
    with connected(port) as client:
        paths = [ZNODES]
        while paths:
            path = paths.pop()
            data, stat = client.get(path)
            acls, _ = client.get_acls(path)
            found[path] = [
                data.decode(),
                [stat.version, stat.cversion, stat.aversion, stat.numChildren],
                [stat.czxid, stat.mzxid, stat.pzxid, stat.ctime, stat.mtime],
                [[acl.perms, acl.id.scheme, acl.id.id] for acl in acls],
                stat.ephemeralOwner != 0,
            ]
            paths += [f"{path}/{child}" for child in client.get_children(path)]
    return dict(sorted(found.items()))
