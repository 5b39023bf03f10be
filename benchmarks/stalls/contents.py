"""What a large node holds. Each content is filled when a row needs it, so any row can run alone."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any, Final

from benchmarks.stalls.links import Link, RowFailedError
from benchmarks.stalls.scene import PASSWORD, PATIENCE_MS, PATIENCE_S, SIZE, USER, Scene, until
from raftkafka.model.api.acls import CreateAcls, DeleteAcls
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetCommitPartition, OffsetCommitTopic
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigsResource,
    AlterOperation,
    IncrementalAlterConfigs,
    ResourceType,
)
from raftkafka.model.api.elections import ElectionType, ElectLeaders, TopicToElect
from raftkafka.model.api.groups import FindCoordinator
from raftkafka.model.api.offsets import EARLIEST_LOCAL, LATEST, ListOffsets, ListOffsetsPartition
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.reassignments import AlterPartitionReassignments, ReassignablePartition, ReassignableTopic
from raftkafka.model.api.scram import AlterUserScramCredentials, ScramDeletion, ScramUpsertion
from raftkafka.model.api.topics import CreateTopics, DeleteTopics, NewTopic, TopicToDelete
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import CLUSTER_NAME, AclBinding, AclFilter, AclOperation, AclResourceType, PatternType
from raftkafka.node.descriptors import files_within, raise_limit
from raftkafka.record.build import encode_records

PREFIX: Final = "s"
"""The user has all rights to the names that begin with it."""
WIDE_TOPIC: Final = "swide"
TIERED: Final = {"remote.storage.enable": "true", "local.retention.ms": "1", "retention.ms": "-1"}
LOADING: Final = (
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.CONCURRENT_TRANSACTIONS,
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.OFFSET_NOT_AVAILABLE,
)
_SALT: Final = bytes(range(16))
_SALTED: Final = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), _SALT, 4096)


def names(kind: str, number: int) -> tuple[str, ...]:
    return tuple([f"{PREFIX}{kind}-{index:05}" for index in range(number)])


def batch(scene: Scene, records: int = 1, value_bytes: int = 100, **producer: int) -> memoryview:
    fields = [(b"%d" % index, bytes(value_bytes), scene.now_ms(), ()) for index in range(records)]
    return memoryview(encode_records(fields, **producer))


def produce(partitions: Iterable[dict[str, Any]], records: memoryview) -> Produce:
    rows = tuple([ProducePartition(**each, records=records) for each in partitions])
    return Produce(acks=-1, timeout_ms=PATIENCE_MS, partitions=rows)


def writable(scene: Scene) -> list[dict[str, Any]]:
    """The partitions that one request can write to: each needs a descriptor until it is synced.

    The share is the same at every size, so that ratios stay comparable.
    """
    share = min(1.0, 0.9 * files_within(raise_limit()) / max(SIZE, scene.size))
    return scene.partitions()[: round(share * scene.size)]


async def write_all(scene: Scene, **producer: int) -> None:
    partitions, step = scene.partitions(), len(writable(scene))
    for at in range(0, len(partitions), step):
        await scene.operator.ask(produce(partitions[at : at + step], batch(scene, **producer)))


def list_offsets(partitions: Iterable[dict[str, Any]], timestamp: int = -1) -> ListOffsets:
    return ListOffsets(partitions=tuple([ListOffsetsPartition(**each, timestamp=timestamp) for each in partitions]))


def offsets(topics: dict[str, int]) -> tuple[OffsetCommitTopic, ...]:
    rows = [OffsetCommitPartition(partition=index, committed_offset=1) for index in range(max(topics.values()))]
    return tuple([OffsetCommitTopic(name=name, partitions=tuple(rows[:number])) for name, number in topics.items()])


def create_topics(topics: dict[str, int], *configs: tuple[str, str]) -> CreateTopics:
    new = [NewTopic(name=name, num_partitions=n, replication_factor=1, configs=configs) for name, n in topics.items()]
    return CreateTopics(topics=tuple(new), timeout_ms=PATIENCE_MS)


def delete_topics(topics: Iterable[str]) -> DeleteTopics:
    return DeleteTopics(topics=tuple([TopicToDelete(name=name) for name in topics]), timeout_ms=PATIENCE_MS)


def acls(scene: Scene) -> tuple[AclBinding, ...]:
    """Rights of other users: half to one topic each, half to the groups with a prefix."""
    kinds = [(AclResourceType.TOPIC, PatternType.LITERAL, "t"), (AclResourceType.GROUP, PatternType.PREFIXED, "g")]
    return tuple(
        AclBinding(resource_type=kind, pattern_type=pattern, resource_name=name, principal=f"User:{name}", operation=3)
        for kind, pattern, letter in kinds
        for name in names(letter, scene.size // 2)
    )


def delete_acls(scene: Scene) -> DeleteAcls:
    filters = [AclFilter(resource_name=each.resource_name, principal=each.principal) for each in acls(scene)]
    return DeleteAcls(filters=tuple(filters), timeout_ms=PATIENCE_MS)


def users(scene: Scene) -> tuple[str, ...]:
    return names("u", scene.size - 1)


def create_users(users: Sequence[str]) -> AlterUserScramCredentials:
    new = [
        ScramUpsertion(name=name, mechanism=1, iterations=4096, salt=_SALT, salted_password=_SALTED) for name in users
    ]
    return AlterUserScramCredentials(upsertions=tuple(new), timeout_ms=PATIENCE_MS)


def delete_users(scene: Scene) -> AlterUserScramCredentials:
    deletions = tuple([ScramDeletion(name=name, mechanism=1) for name in users(scene)])
    return AlterUserScramCredentials(deletions=deletions, timeout_ms=PATIENCE_MS)


async def once_loaded(scene: Scene, requests: Sequence[Any], link: Link | None = None) -> list[Any]:
    """The operator's requests, repeated while logs are opened or coordinators load."""

    async def attempt() -> list[Any] | None:
        try:
            return await (link or scene.operator).ask_all(requests)
        except RowFailedError as error:
            if any(code.name in str(error) for code in LOADING):
                return None
            raise

    return await until(attempt)


async def adopt_topics(scene: Scene, topics: dict[str, int]) -> list[dict[str, Any]]:
    """Learn the ids of topics, and wait until their logs are open. Returns their partitions."""
    described = await scene.operator.ask(Metadata(topics=tuple(topics)))
    scene.topic_ids.update({each["name"]: each["topic_id"] for each in described["topics"]})
    rows = [{"topic_id": scene.topic_ids[name], "partition": at} for name in topics for at in range(topics[name])]
    await once_loaded(scene, [list_offsets(rows)])
    return rows


def layout(scene: Scene) -> dict[str, int]:
    if "wide" in scene.present:
        return {WIDE_TOPIC: scene.size}
    return dict.fromkeys(names("t", scene.size), 1)


async def _login(scene: Scene) -> None:
    mine = {"principal": f"User:{USER}", "operation": AclOperation.ALL}
    rights = [
        AclBinding(resource_type=kind, resource_name=PREFIX, pattern_type=PatternType.PREFIXED, **mine)
        for kind in (AclResourceType.TOPIC, AclResourceType.GROUP, AclResourceType.TRANSACTIONAL_ID)
    ]
    rights.append(AclBinding(resource_type=AclResourceType.CLUSTER, resource_name=CLUSTER_NAME, **mine))
    await scene.operator.ask_all([create_users([USER]), CreateAcls(creations=tuple(rights))])
    await once_loaded(scene, [FindCoordinator(key_type=kind, coordinator_keys=(PREFIX,)) for kind in (0, 1)])


async def _topics(scene: Scene) -> None:
    topics = layout(scene)
    await scene.operator.ask(create_topics(topics), allowed=[ErrorCode.TOPIC_ALREADY_EXISTS])
    scene.topics = topics
    await adopt_topics(scene, topics)


async def _no_topics(scene: Scene) -> None:
    await scene.operator.ask(delete_topics(scene.topics), allowed=[ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])


async def _groups(scene: Scene) -> None:
    """All groups read the first topic."""
    first = offsets({next(iter(scene.topics)): 1})
    await once_loaded(scene, [OffsetCommit(group_id=name, topics=first) for name in names("g", scene.size)])


async def _transactions(scene: Scene) -> None:
    ids = names("x", scene.size)
    await once_loaded(scene, [InitProducerId(transactional_id=name, transaction_timeout_ms=60_000) for name in ids])


async def alter_topics(scene: Scene, configs: dict[str, str | None]) -> None:
    """None removes a config."""
    changes = tuple(
        AlterableConfig(name=name, operation=AlterOperation.SET if value else AlterOperation.DELETE, value=value)
        for name, value in configs.items()
    )
    topics = [
        AlterConfigsResource(resource_type=ResourceType.TOPIC, resource_name=name, configs=changes)
        for name in scene.topics
    ]
    for at in range(0, len(topics), step := SIZE // len(configs)):
        await scene.operator.ask(
            IncrementalAlterConfigs(resources=tuple(topics[at : at + step]), timeout_ms=PATIENCE_MS)
        )


async def offsets_at(scene: Scene, timestamp: int, partitions: list[dict[str, Any]] | None = None) -> list[int]:
    found = await scene.operator.ask(list_offsets(partitions or scene.partitions(), timestamp))
    return [each["offset"] for each in found["partitions"]]


async def roll(scene: Scene) -> None:
    """Local retention closes the active segments of tiered logs, and removes the uploaded ones."""
    await scene.rest()
    await scene.node.order("duty", "retention")
    await scene.node.order("tier", "removals")


async def upload(scene: Scene) -> None:
    await scene.node.order("tier", "round")


async def _uploads(scene: Scene) -> None:
    """Only the object store has the records."""
    await write_all(scene)
    while await offsets_at(scene, EARLIEST_LOCAL) != await offsets_at(scene, LATEST):
        for step in (roll, upload, roll):
            await step(scene)


async def start_second(scene: Scene) -> None:
    if not scene.second.is_running:
        scene.second.start()
    await scene.second.ready(PATIENCE_S)


def reassign(scene: Scene, replicas: tuple[int, ...] | None) -> AlterPartitionReassignments:
    rows = tuple([ReassignablePartition(partition=index, replicas=replicas) for index in range(scene.size)])
    topics = tuple([ReassignableTopic(name=name, partitions=rows[:number]) for name, number in scene.topics.items()])
    return AlterPartitionReassignments(topics=topics, timeout_ms=PATIENCE_MS)


def elect(topics: dict[str, int]) -> ElectLeaders:
    wanted = tuple([TopicToElect(name=name, partitions=tuple(range(number))) for name, number in topics.items()])
    return ElectLeaders(election_type=ElectionType.PREFERRED, topics=wanted, timeout_ms=PATIENCE_MS)


async def all_have(scene: Scene, *, leader: int, isr: list[int]) -> bool:
    """For the wide topic."""
    return await scene.node.order("all_have", WIDE_TOPIC, leader, isr)


async def place(scene: Scene, *replicas: int) -> None:
    """Put the wide topic on these brokers, in sync and led by the first."""
    await scene.operator.ask(reassign(scene, replicas))

    async def is_placed() -> bool:
        if await all_have(scene, leader=replicas[0], isr=sorted(replicas)):
            return True
        not_now = [ErrorCode.ELECTION_NOT_NEEDED, ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE]
        await scene.operator.ask(elect(scene.topics), allowed=not_now)
        return False

    await until(is_placed)


Step = Callable[[Scene], Awaitable[object]]

FILL: Final[dict[str, Step]] = {
    "login": _login,
    "topics": _topics,
    "records": write_all,
    "groups": _groups,
    "acls": lambda scene: scene.operator.ask(CreateAcls(creations=acls(scene), timeout_ms=PATIENCE_MS)),
    "users": lambda scene: scene.operator.ask(create_users(users(scene))),
    "transactions": _transactions,
    "tiers": lambda scene: alter_topics(scene, TIERED),
    "uploads": _uploads,
    "second": start_second,
    "replicas": lambda scene: place(scene, 1, 2),
}
"""In the order in which they are filled. Filling twice does no harm."""
CLEAR: Final[dict[str, Step]] = {
    "topics": _no_topics,
    "acls": lambda scene: scene.operator.ask(delete_acls(scene)),
    "users": lambda scene: scene.operator.ask(delete_users(scene)),
    "second": lambda scene: asyncio.to_thread(scene.second.stop, PATIENCE_S),
    "replicas": lambda scene: place(scene, 1),
}
USUAL: Final = frozenset({"login", "topics", "records", "groups", "acls", "users"})


def forget(scene: Scene, contents: Iterable[str]) -> None:
    """Note that these contents are gone."""
    scene.present.difference_update(contents)
    if "topics" not in scene.present:
        scene.present -= {"records", "groups", "tiers", "uploads"}


async def patiently(fill: Step, scene: Scene) -> None:
    """Filling is not measured, and on a busy machine a commit may time out."""
    while True:
        try:
            await fill(scene)
        except RowFailedError as error:
            if ErrorCode.REQUEST_TIMED_OUT.name not in str(error):
                raise
        else:
            return


async def arrange(scene: Scene, *, needs: Iterable[str], without: str | None) -> None:
    """`needs` may include `wide`: the partitions then belong to one topic, instead of a topic each."""
    wanted = {*USUAL, *needs} - ({"topics", "records", "groups"} if without == "topics" else {without})
    is_reshaped = ("wide" in wanted) != ("wide" in scene.present)
    is_outdated = is_reshaped or "tiers" in scene.present - wanted
    for name in scene.present & {without, "topics" if is_outdated else None}:
        await CLEAR[name](scene)
        forget(scene, [name])
    if is_reshaped:
        scene.present ^= {"wide"}
    for name, fill in FILL.items():
        if name in wanted - scene.present:
            await patiently(fill, scene)
            scene.present.add(name)
    await scene.links("kafka", scene.crowd)
