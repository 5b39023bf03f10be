"""The APIs that describe and change topics and their configs."""

from __future__ import annotations

from typing import Any

from benchmarks.stalls import contents
from benchmarks.stalls.kafka_forms import KafkaOnly
from benchmarks.stalls.row import Kafka, all_but_one, ask, nothing
from benchmarks.stalls.rows.admin import EVERY_CLIENT
from benchmarks.stalls.scene import PATIENCE_MS, Scene
from raftkafka.metadata.group_configs import GROUPS_MAX
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigs,
    AlterConfigsResource,
    DescribeConfigs,
    DescribeConfigsResource,
    IncrementalAlterConfigs,
    ListConfigResources,
    ResourceType,
)
from raftkafka.model.api.elections import ElectLeaders
from raftkafka.model.api.history import DescribePartitionHistory
from raftkafka.model.api.log_dirs import DescribeLogDirs
from raftkafka.model.api.partitions import CreatePartitions, NewPartitions
from raftkafka.model.api.topics import CreateTopics, DeleteTopics
from raftkafka.model.errors import ErrorCode
from raftkafka.wire.kafka.session import ELEMENTS_MAX

WIDE = {"only": "kafka", "needs": ("wide",)}


def by_topic(scene: Scene, kind: Any) -> tuple[Any, ...]:
    """`kind(name, partitions)` for each topic, with all its indexes."""
    return tuple([kind(name=name, partitions=tuple(range(number))) for name, number in scene.topics.items()])


def within_limit(topics: tuple[Any, ...]) -> tuple[Any, ...]:
    """A request may have 20,000 list items. Below a group or a directory, 10,000 topics and partitions are too many."""
    return topics[: ELEMENTS_MAX // 2 - 1]


def _describe_configs(scene: Scene, resource_type: int = ResourceType.TOPIC) -> DescribeConfigs:
    resources = [DescribeConfigsResource(resource_type=resource_type, resource_name=name) for name in scene.topics]
    return DescribeConfigs(resources=tuple(resources))


def alter(scene: Scene, kind: Any, resource_type: int = ResourceType.TOPIC, key: str = "retention.bytes") -> Any:
    change = (AlterableConfig(name=key, value=str(scene.now_ms())),)
    names = scene.topics if resource_type == ResourceType.TOPIC else [""]
    resources = [
        AlterConfigsResource(resource_type=resource_type, resource_name=name, configs=change) for name in names
    ]
    return kind(resources=tuple(resources), timeout_ms=PATIENCE_MS)


def _configured_groups(scene: Scene) -> int:
    """The number of groups with configs is limited, and other rows leave theirs behind."""
    return min(scene.size, GROUPS_MAX) * 9 // 10


def _configure_groups(scene: Scene) -> IncrementalAlterConfigs:
    """The groups are named after topics, and each gets a value of its own."""
    resources = [
        AlterConfigsResource(
            resource_type=ResourceType.GROUP,
            resource_name=name,
            configs=(AlterableConfig(name="streams.acceptable.recovery.lag", value=str(scene.now_ms() + at)),),
        )
        for at, name in enumerate(list(scene.topics)[: _configured_groups(scene)])
    ]
    return IncrementalAlterConfigs(resources=tuple(resources), timeout_ms=PATIENCE_MS)


def _stay(scene: Scene) -> KafkaOnly:
    return KafkaOnly(
        34, {"dirs": [{"path": str(scene.node.home / "logs"), "topics": within_limit(by_topic(scene, dict))}]}
    )


def _page(scene: Scene) -> KafkaOnly:
    return KafkaOnly(75, {"topics": [{"name": name} for name in scene.topics], "partitions_max": scene.size})


async def _grow(scene: Scene) -> CreatePartitions:
    [(name, number)] = contents.layout(scene).items()
    await scene.operator.ask(contents.create_topics({name: 1}))
    return CreatePartitions(topics=(NewPartitions(name=name, count=number),), timeout_ms=PATIENCE_MS)


def _check_growth(scene: Scene) -> CreatePartitions:
    new = tuple([NewPartitions(name=name, count=2) for name in scene.topics])
    return CreatePartitions(topics=new, timeout_ms=PATIENCE_MS, validate_only=True)


async def _all_open(scene: Scene, responses: object) -> bool:
    scene.topics = contents.layout(scene)
    return len(await contents.adopt_topics(scene, scene.topics)) == scene.size


def _create(scene: Scene) -> CreateTopics:
    return contents.create_topics(contents.layout(scene))


def _delete(scene: Scene) -> DeleteTopics:
    return contents.delete_topics(scene.topics)


_CREATING = {
    "without": "topics",
    "check": _all_open,
    "jobs": (
        "reconciler",
        "opening or deleting a log",
        "Raft journal sync",
        "controller queue",
        "log of partition events",
    ),
}
_DELETED = ask(DeleteTopics, _delete, spends=("topics",))
_CREATED = ask(CreateTopics, _create, **_CREATING)

ROWS = [
    *ask(Metadata, lambda s: Metadata()),
    *ask(Metadata, lambda s: Metadata(topics=tuple(s.topics)), "by name"),
    *ask(Metadata, lambda s: Metadata(), "100 clients", clients=100),
    *ask(Kafka("DescribeTopicPartitions", 75), _page, items=lambda s: min(s.size, 2_000)),
    *ask(DescribeLogDirs, lambda s: DescribeLogDirs()),
    *ask(Kafka("AlterReplicaLogDirs", 34), _stay, items=all_but_one),
    *ask(
        DescribePartitionHistory, lambda s: DescribePartitionHistory(topic=min(s.topics), partition=0), **EVERY_CLIENT
    ),
    *ask(ListConfigResources, lambda s: ListConfigResources(resource_types=(ResourceType.TOPIC,))),
    *ask(DescribeConfigs, _describe_configs),
    *ask(AlterConfigs, lambda s: alter(s, AlterConfigs)),
    *ask(IncrementalAlterConfigs, lambda s: alter(s, IncrementalAlterConfigs)),
    *ask(IncrementalAlterConfigs, _configure_groups, "of groups", items=_configured_groups),
    *ask(DescribeConfigs, lambda s: _describe_configs(s, ResourceType.GROUP), "of groups"),
    *ask(
        IncrementalAlterConfigs,
        lambda s: alter(s, IncrementalAlterConfigs, ResourceType.BROKER, "log.retention.bytes"),
        "a default of all logs",
        items=nothing,
        only="kafka",
    ),
    *ask(
        ElectLeaders,
        lambda s: contents.elect(s.topics),
        "not needed",
        allowed=[ErrorCode.ELECTION_NOT_NEEDED],
    ),
    *ask(CreatePartitions, _check_growth, "only validated"),
    *[row for pair in zip(_DELETED, _CREATED, strict=True) for row in pair],
    *ask(Metadata, lambda s: Metadata(), "one topic", **WIDE),
    *ask(IncrementalAlterConfigs, lambda s: alter(s, IncrementalAlterConfigs), "one topic", items=nothing, **WIDE),
    *ask(DeleteTopics, _delete, "one topic", items=nothing, spends=("topics",), **WIDE),
    *ask(CreatePartitions, _grow, "one topic", items=nothing, **_CREATING, **WIDE),
]
