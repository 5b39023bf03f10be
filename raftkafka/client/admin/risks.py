"""Collects the facts for `metadata.risks`."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final, Protocol

from raftkafka.client.types import TopicPartition
from raftkafka.metadata.risks import ClusterFacts, PartitionFacts, TopicFacts, assess
from raftkafka.model.api.backup import DescribeBackupResponse
from raftkafka.model.api.cluster import (
    DescribeClusterResponse,
    DescribeQuorumResponse,
    PartitionMetadata,
    TopicMetadata,
)
from raftkafka.model.api.configs import DescribeConfigs, DescribeConfigsResource, DescribeConfigsResponse, ResourceType
from raftkafka.model.api.log_dirs import DescribedLogDir
from raftkafka.model.api.node_files import CheckNodeFilesResponse
from raftkafka.model.api.problems import DescribeProblemsResponse
from raftkafka.model.api.reassignments import OngoingReassignment
from raftkafka.model.api.replicas import ReplicaState
from raftkafka.model.api.tiers import DescribeTiersResponse
from raftkafka.model.api.upkeep import DescribeUpkeepResponse
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE, NodeId, PartitionIndex, TopicId
from raftkafka.model.risks import Assessment

MIN_INSYNC: Final = "min.insync.replicas"
_WAIT_S: Final = 5.0


@frozen
class Survey:
    """The cluster as one client sees it. `upkeep` and `moves` are None if the controller did not tell them."""

    cluster: DescribeClusterResponse
    quorum: DescribeQuorumResponse
    upkeep: DescribeUpkeepResponse | None
    moves: Mapping[TopicPartition, OngoingReassignment] | None
    log_dirs: Mapping[NodeId, Sequence[DescribedLogDir]]
    topics: Sequence[TopicMetadata]
    min_insync_replicas: Mapping[str, int]
    has_all_topics: bool
    tiers: DescribeTiersResponse | None = None
    backup: DescribeBackupResponse | None = None
    files: CheckNodeFilesResponse | None = CheckNodeFilesResponse()
    offline: frozenset[tuple[TopicId, PartitionIndex, NodeId]] = frozenset()
    problems: DescribeProblemsResponse | None = DescribeProblemsResponse()

    def is_led(self, topic: TopicMetadata, partition: PartitionMetadata) -> bool:
        """The last eligible replica stays the leader in the metadata even while it is offline."""
        leader = partition.leader_id
        return leader != NO_NODE and (topic.topic_id, partition.partition, leader) not in self.offline

    @property
    def leaving(self) -> set[NodeId]:
        return {each.node_id for each in (*self.upkeep.draining, *self.upkeep.removing)} if self.upkeep else set()

    def assessment(self) -> Assessment:
        return (
            assess(
                ClusterFacts(
                    brokers={each.node_id for each in self.cluster.brokers},
                    fenced={each.node_id for each in self.cluster.brokers if each.fenced},
                    leaving=self.leaving,
                    quorum=self.quorum,
                    disks={node: [DiskRoom.of(each) for each in dirs] for node, dirs in self.log_dirs.items()},
                    topics=map(self._facts, self.topics),
                    has_all_topics=self.has_all_topics,
                )
            )
            .with_store(self.tiers, self.backup)
            .with_files(self.files)
            .with_problems(self.problems)
        )

    def _facts(self, topic: TopicMetadata) -> TopicFacts:
        partitions = []
        for each in topic.partitions:
            working = [node for node in each.isr_nodes if (topic.topic_id, each.partition, node) not in self.offline]
            isr = tuple(working) if self.is_led(topic, each) else ()
            facts = PartitionFacts(each.replica_nodes, isr, leader=each.leader_id)
            move = self.moves.get(TopicPartition(topic.name, each.partition)) if self.moves else None
            if move is not None and move.replicas == each.replica_nodes:
                facts = facts._replace(adding=move.adding_replicas)
            partitions.append(facts)
        return TopicFacts(topic.name, self.min_insync_replicas.get(topic.name, 1), partitions)


def partition_sizes(survey: Survey) -> Counter[TopicPartition]:
    """The bytes of each partition's largest replica."""
    sizes: Counter[TopicPartition] = Counter()
    for log in (log for directories in survey.log_dirs.values() for each in directories for log in each.partitions):
        key = TopicPartition(log.topic, log.partition)
        sizes[key] = max(sizes[key], log.size_bytes)
    return sizes


def roomiest_disks(survey: Survey) -> dict[NodeId, DiskRoom]:
    """The log directory with the most room, for each broker that has one online."""
    online = {node: list(filter(None, map(DiskRoom.of, each))) for node, each in survey.log_dirs.items()}
    return {node: max(disks, key=lambda each: each.room_bytes) for node, disks in online.items() if disks}


class _Describes(Protocol):
    """The part of `Admin` that a survey uses."""

    async def describe_cluster(self) -> DescribeClusterResponse: ...
    async def describe_quorum(self) -> DescribeQuorumResponse: ...
    async def describe_upkeep(self) -> DescribeUpkeepResponse: ...
    async def list_partition_reassignments(self) -> Mapping[TopicPartition, OngoingReassignment]: ...
    async def describe_log_dirs(self, brokers: list[NodeId], /) -> Mapping[NodeId, Sequence[DescribedLogDir]]: ...
    async def describe_tiers(self, topics: Sequence[str], /) -> DescribeTiersResponse: ...
    async def describe_replicas(self) -> Sequence[ReplicaState]: ...
    async def describe_backup(self) -> DescribeBackupResponse: ...
    async def check_node_files(self) -> CheckNodeFilesResponse: ...
    async def describe_problems(self) -> DescribeProblemsResponse: ...
    async def list_topics(self, *, include_internal: bool) -> Sequence[str]: ...
    async def known_topics(self, names: Sequence[str], /) -> Sequence[TopicMetadata]: ...


async def survey(
    admin: _Describes, describe: Callable[[DescribeConfigs], Awaitable[DescribeConfigsResponse]]
) -> Survey:
    cluster, quorum = await admin.describe_cluster(), await admin.describe_quorum()
    has_controller = quorum.leader_id != NO_NODE
    upkeep, tiers, backup, offline, (files, answers, problems) = await asyncio.gather(
        _if_told(admin.describe_upkeep() if has_controller else None),
        _if_told(admin.describe_tiers(())),
        _if_told(admin.describe_backup() if has_controller else None),
        _if_told(admin.describe_replicas()),
        asyncio.gather(
            _if_told(admin.check_node_files()),
            asyncio.gather(
                *(_if_told(admin.describe_log_dirs([each.node_id])) for each in cluster.brokers if not each.fenced)
            ),
            _if_told(admin.describe_problems()),
        ),
    )
    log_dirs = {node: dirs for answer in answers if answer for node, dirs in answer.items()}
    if None in answers:
        # A node that has just frozen or lost its power still had its vote before the wait for it.
        cluster, quorum = await admin.describe_cluster(), await admin.describe_quorum()
    # The ISRs are read after the slow requests, because they change fastest.
    topics = await admin.known_topics(await admin.list_topics(include_internal=True))
    listed = {each.name for each in topics}
    # The logs reveal the topics that ACLs hide from this client.
    stored = {log.topic for dirs in log_dirs.values() for each in dirs for log in each.partitions}
    resources = [
        DescribeConfigsResource(resource_type=ResourceType.TOPIC, resource_name=name, configuration_keys=(MIN_INSYNC,))
        for name in sorted(listed | stored)
    ]
    described = (await describe(DescribeConfigs(resources=tuple(resources)))).resources if resources else ()
    least = {each.resource_name: int(config.value or 1) for each in described for config in each.configs}
    deleted = {each.resource_name for each in described if each.error_code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}
    # This request passes through the controller's queue. If that stands still, it blocks all that follow on its connection.
    moves = await _if_told(admin.list_partition_reassignments() if has_controller else None)
    return Survey(
        cluster=cluster,
        quorum=quorum,
        upkeep=upkeep,
        moves=moves,
        log_dirs=log_dirs,
        topics=topics,
        min_insync_replicas=least,
        has_all_topics=(listed | stored) - deleted <= listed & least.keys(),
        tiers=tiers,
        backup=backup,
        files=files,
        problems=problems,
        offline=frozenset([(each.topic_id, each.partition, each.node_id) for each in offline or ()]),
    )


async def _if_told[T](asked: Awaitable[T] | None) -> T | None:
    """One silent node must not hide the state of the others."""
    try:
        return None if asked is None else await asyncio.wait_for(asked, _WAIT_S)
    except ApiError, TimeoutError:
        return None
