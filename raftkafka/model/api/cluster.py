"""Cluster discovery: Metadata (3), ApiVersions (18), DescribeQuorum (55), DescribeCluster (60)."""

from __future__ import annotations

from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_TOPIC, Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import KAFKA_ONLY, Int16, Port
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import LOWEST_SERVED
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_NODE,
    NO_TOPIC_ID,
    LeaderEpoch,
    NodeId,
    PartitionIndex,
    RaftIndex,
    Term,
    TopicId,
)


@frozen
class ApiVersions(Request["ApiVersionsResponse"]):
    """The first request on a connection. It needs no authentication (KIP-35)."""

    api_key: ClassVar[int] = 18
    facts = Facts(effect=Effect.READS, served_by=ServedBy.CONNECTION, sent_by=SentBy.ANYONE, rows=None)

    client_software_name: str = ""
    client_software_version: str = ""


@frozen
class ApiVersionRange:
    api_key: Int16
    min_version: Int16
    max_version: Int16


@frozen
class ApiVersionsResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    api_keys: tuple[ApiVersionRange, ...]
    throttle_time_ms: int = 0


@frozen
class Metadata(Request["MetadataResponse"]):
    """If `topics` is None, the response lists all topics. If it is empty, the response lists only brokers."""

    api_key: ClassVar[int] = 3
    # It may create topics.
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_TOPIC)

    topics: tuple[str, ...] | None = None
    allow_auto_topic_creation: bool = False


@frozen
class BrokerEndpoint:
    """The address at which clients reach a broker."""

    node_id: NodeId
    host: str
    port: Port
    rack: str | None = None


@frozen
class PartitionMetadata:
    partition: PartitionIndex
    error_code: ErrorCode = ErrorCode.NONE
    leader_id: NodeId = NO_NODE
    leader_epoch: LeaderEpoch = NO_EPOCH
    replica_nodes: tuple[NodeId, ...] = ()
    isr_nodes: tuple[NodeId, ...] = ()
    offline_replicas: tuple[NodeId, ...] = ()
    eligible_leader_replicas: Annotated[tuple[NodeId, ...], KAFKA_ONLY] = ()


@frozen
class TopicMetadata:
    name: str
    topic_id: TopicId = NO_TOPIC_ID
    error_code: ErrorCode = ErrorCode.NONE
    is_internal: bool = False
    partitions: tuple[PartitionMetadata, ...] = ()


@frozen
class MetadataResponse(Response):
    brokers: tuple[BrokerEndpoint, ...]
    cluster_id: str
    controller_id: NodeId
    topics: tuple[TopicMetadata, ...]
    throttle_time_ms: int = 0


@frozen
class DescribeCluster(Request["DescribeClusterResponse"]):
    api_key: ClassVar[int] = 60
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)


@frozen
class DescribedBroker:
    node_id: NodeId
    host: str
    port: Port
    rack: str | None = None
    fenced: bool = False


@frozen
class DescribeClusterResponse(Response):
    """Includes fenced brokers (KIP-1073), which Metadata omits. `feature_level` is the feature level of the metadata."""

    error_code: ErrorCode = ErrorCode.NONE
    cluster_id: str
    controller_id: NodeId
    brokers: tuple[DescribedBroker, ...]
    feature_level: int = 0
    throttle_time_ms: int = 0

    @property
    def awaits_migration(self) -> bool:
        """Whether the nodes wait for their migration. An earlier release that runs at such a level has active brokers."""
        return 0 < self.feature_level < LOWEST_SERVED and all(each.fenced for each in self.brokers)


@frozen
class DescribeQuorum(Request["DescribeQuorumResponse"]):
    """Sent to any node, which forwards it to the Raft leader if necessary."""

    api_key: ClassVar[int] = 55
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)


@frozen
class QuorumReplica:
    """`log_end_index` is the last Raft index that the leader knows to be durable on this node, or -1 if unknown."""

    node_id: NodeId
    log_end_index: RaftIndex
    connected: bool


@frozen
class DescribeQuorumResponse(Response):
    """A node listed in both `voters` and `observers` is connected but cannot vote, because the voter set still refers
    to its previous Raft directory.
    """

    error_code: ErrorCode = ErrorCode.NONE
    leader_id: NodeId = NO_NODE
    term: Term = Term(0)
    commit_index: RaftIndex = RaftIndex(-1)
    voters: tuple[QuorumReplica, ...] = ()
    observers: tuple[QuorumReplica, ...] = ()
