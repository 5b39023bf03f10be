"""Cluster metadata and client identity: Metadata (3), SaslHandshake (17), InitProducerId (22), SaslAuthenticate (36),
DescribeQuorum (55), UpdateFeatures (57), DescribeCluster (60), UnregisterBroker (64).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from raftkafka.model.api import cluster
from raftkafka.model.api.features import FeatureUpdate, UpdateFeatures, UpdateFeaturesResponse
from raftkafka.model.api.producers import InitProducerId, InitProducerIdResponse
from raftkafka.model.api.sasl import SaslAuthenticate, SaslAuthenticateResponse, SaslHandshake, SaslHandshakeResponse
from raftkafka.model.api.upkeep import UnregisterBroker, UnregisterBrokerResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE, NO_TOPIC_ID, NodeId
from raftkafka.model.rights import AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.wire.kafka.api import Api, TopicNames, without_rows
from raftkafka.wire.kafka.groups import NOT_ASKED
from raftkafka.wire.kafka.layout import (
    BOOL,
    BYTES,
    ERROR,
    INT8,
    INT16,
    INT32,
    INT64,
    NEVER,
    OUTCOME,
    STRING,
    THROTTLE,
    UINT16,
    UUID,
    Field,
    Structure,
    With,
    array,
    rows,
    shared_array,
)

METADATA_TOPIC: Final = "__cluster_metadata"
"""The name of the quorum's log in Kafka's tools."""
NAME_IS_NULL_FROM: Final = 12
"""The first version of Metadata that returns a null name for an unknown topic id."""
_BROKERS: Final = 1
_CONTROLLERS: Final = 2


def _metadata(asked: dict[str, Any], names: TopicNames, version: int) -> cluster.Metadata:
    topics = asked["topics"]
    if topics is None or (version == 0 and not topics):
        return cluster.Metadata()
    # As in Kafka, ids take precedence over every name of the request. Java's client sends an empty name with each id.
    ids = dict.fromkeys([topic["topic_id"] for topic in sliced(topics) if topic["topic_id"] != NO_TOPIC_ID])
    if ids:
        topics = asked["topics"] = [{"topic_id": each, "name": names.topic_name(each)} for each in sliced(ids)]
    return cluster.Metadata(
        topics=tuple([topic["name"] for topic in sliced(topics) if topic["name"] is not None]),
        allow_auto_topic_creation=asked["allow_auto_topic_creation"] and not ids,
    )


def _listed_controller(
    controller_id: NodeId, brokers: Sequence[cluster.BrokerEndpoint | cluster.DescribedBroker]
) -> NodeId:
    """Some clients consider the cluster broken if the controller is not among the brokers. Any broker forwards to it."""
    listed = {each.node_id for each in brokers}
    return controller_id if controller_id in listed or not listed else min(listed)


def _seen(asked: dict[str, Any], response: cluster.MetadataResponse, names: TopicNames, version: int) -> Any:
    unknown = [
        With(
            cluster.TopicMetadata(name="", topic_id=topic["topic_id"], error_code=ErrorCode.UNKNOWN_TOPIC_ID),
            name=None if version >= NAME_IS_NULL_FROM else "",
        )
        for topic in sliced(asked["topics"] or ())
        if topic["name"] is None
    ]
    by_id = {
        topic["name"]: topic["topic_id"] for topic in sliced(asked["topics"] or ()) if topic["topic_id"] != NO_TOPIC_ID
    }
    refused = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    # Where nothing is added, the topics stay the tuple whose encoding all clients share.
    topics: tuple[Any, ...] = response.topics
    if by_id:
        topics = tuple(
            [
                # A client that requests a topic by id without permission does not get its name.
                With(each, name=None if version >= NAME_IS_NULL_FROM else "", topic_id=by_id[each.name])
                if each.error_code is refused and each.name in by_id
                else each
                for each in sliced(topics)
            ]
        )
    if asked["include_topic_authorized_operations"]:
        topics = tuple([With(each, authorized_operations=on_topic(each, names)) for each in sliced(topics)])
    if unknown:
        topics += tuple(unknown)
    return With(
        response,
        controller_id=_listed_controller(response.controller_id, response.brokers),
        topics=topics,
        authorized_operations=_on_cluster(asked, names),
    )


def on_topic(topic: Any, names: TopicNames) -> int:
    hidden = topic.error_code is ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return NOT_ASKED if hidden else names.allowed(AclResourceType.TOPIC, topic.name)


def _on_cluster(asked: dict[str, Any], names: TopicNames) -> int:
    return names.allowed(AclResourceType.CLUSTER) if asked["include_cluster_authorized_operations"] else NOT_ASKED


_BROKER: Final = Structure(
    cluster.BrokerEndpoint,
    Field("node_id", INT32),
    Field("host", STRING),
    Field("port", INT32),
    Field("rack", STRING, since=1, nullable=1),
)
_PARTITION: Final = Structure(
    cluster.PartitionMetadata,
    Field("error_code", ERROR),
    Field("partition", INT32),
    Field("leader_id", INT32),
    Field("leader_epoch", INT32, since=7),
    Field("replica_nodes", array(INT32)),
    Field("isr_nodes", array(INT32)),
    Field("offline_replicas", array(INT32), since=5),
)
_TOPIC: Final = Structure(
    cluster.TopicMetadata,
    Field("error_code", ERROR),
    Field("name", STRING, nullable=NAME_IS_NULL_FROM),
    Field("topic_id", UUID, since=10),
    Field("is_internal", BOOL, since=1),
    Field("partitions", shared_array(_PARTITION.kind)),
    Field("authorized_operations", INT32, since=8, default=NOT_ASKED),
)
METADATA: Final = Api(
    low=0,
    high=13,
    flexible=9,
    request=Structure(
        dict,
        rows(
            "topics",
            dict,
            Field("topic_id", UUID, since=10, default=NO_TOPIC_ID),
            Field("name", STRING, nullable=10),
            nullable=1,
        ),
        Field("allow_auto_topic_creation", BOOL, since=4, default=True),
        Field("include_cluster_authorized_operations", BOOL, since=8, until=10),
        Field("include_topic_authorized_operations", BOOL, since=8),
    ),
    response=Structure(
        cluster.MetadataResponse,
        Field("throttle_time_ms", INT32, since=3),
        Field("brokers", array(_BROKER.kind)),
        Field("cluster_id", STRING, since=2, nullable=2),
        Field("controller_id", INT32, since=1),
        Field("topics", shared_array(_TOPIC.kind)),
        Field("authorized_operations", INT32, since=8, until=10, default=NOT_ASKED),
        Field("error_code", ERROR, since=13, default=ErrorCode.NONE),
    ),
    asks=_metadata,
    answers=_seen,
    refuse=without_rows,
)

INIT_PRODUCER_ID: Final = Api(
    low=0,
    high=5,
    flexible=2,
    request=Structure(
        InitProducerId,
        Field("transactional_id", STRING, nullable=0),
        Field("transaction_timeout_ms", INT32),
        Field("producer_id", INT64, since=3, default=-1),
        Field("producer_epoch", INT16, since=3, default=-1),
    ),
    response=Structure(
        InitProducerIdResponse,
        THROTTLE,
        Field("error_code", ERROR),
        Field("producer_id", INT64),
        Field("producer_epoch", INT16),
    ),
    errors=((ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH, 3),),
)

SASL_HANDSHAKE: Final = Api(
    low=0,
    high=1,
    flexible=NEVER,
    request=Structure(SaslHandshake, Field("mechanism", STRING)),
    response=Structure(
        SaslHandshakeResponse, Field("error_code", ERROR), Field("mechanisms", array(STRING), default=())
    ),
)
SASL_AUTHENTICATE: Final = Api(
    low=0,
    high=2,
    flexible=2,
    request=Structure(SaslAuthenticate, Field("auth_bytes", BYTES)),
    response=Structure(
        SaslAuthenticateResponse,
        *OUTCOME,
        Field("auth_bytes", BYTES, default=b""),
        Field("session_lifetime_ms", INT64, since=1, default=0),
    ),
)


def _cluster(asked: dict[str, Any], response: cluster.DescribeClusterResponse, names: TopicNames, version: int) -> Any:
    """Fenced brokers are listed on request (KIP-1073). Controller endpoints are never listed."""
    if asked["endpoint_type"] != _BROKERS:
        known = asked["endpoint_type"] == _CONTROLLERS
        return {
            "error_code": ErrorCode.MISMATCHED_ENDPOINT_TYPE if known else ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
            "error_message": f"a broker's listener has no endpoints of type {asked['endpoint_type']}",
            "controller_id": NO_NODE,
        }
    unfenced = tuple([each for each in response.brokers if not each.fenced])
    return With(
        response,
        controller_id=_listed_controller(response.controller_id, unfenced),
        brokers=response.brokers if asked["include_fenced_brokers"] else unfenced,
        authorized_operations=_on_cluster(asked, names),
    )


DESCRIBE_CLUSTER: Final = Api(
    low=0,
    high=2,
    flexible=0,
    request=Structure(
        dict,
        Field("include_cluster_authorized_operations", BOOL),
        Field("endpoint_type", INT8, since=1, default=_BROKERS),
        Field("include_fenced_brokers", BOOL, since=2, default=False),
    ),
    response=Structure(
        cluster.DescribeClusterResponse,
        THROTTLE,
        *OUTCOME,
        Field("endpoint_type", INT8, since=1, default=1),
        Field("cluster_id", STRING),
        Field("controller_id", INT32),
        rows(
            "brokers",
            cluster.DescribedBroker,
            Field("node_id", INT32),
            Field("host", STRING),
            Field("port", INT32),
            Field("rack", STRING, nullable=0),
            Field("fenced", BOOL, since=2),
        ),
        Field("authorized_operations", INT32, default=NOT_ASKED),
    ),
    asks=lambda asked, names, version: cluster.DescribeCluster(),
    answers=_cluster,
)


def _quorum(asked: Any, response: cluster.DescribeQuorumResponse, names: TopicNames, version: int) -> dict[str, Any]:
    replicas = [
        tuple(
            [
                {"replica_id": each.node_id, "directory_id": bytes(16), "log_end_offset": each.log_end_index}
                for each in group
            ]
        )
        for group in (response.voters, response.observers)
    ]
    partition = {
        "partition": 0,
        "error_code": response.error_code,
        "leader_id": response.leader_id,
        "leader_epoch": response.term,
        "high_watermark": response.commit_index,
        "voters": replicas[0],
        "observers": replicas[1],
    }
    return {"error_code": ErrorCode.NONE, "topics": ({"name": METADATA_TOPIC, "partitions": (partition,)},)}


_REPLICA: Final = Structure(
    dict,
    Field("replica_id", INT32),
    Field("directory_id", UUID, since=2),
    Field("log_end_offset", INT64),
    Field("last_fetch_timestamp", INT64, since=1, default=-1),
    Field("last_caught_up_timestamp", INT64, since=1, default=-1),
)
DESCRIBE_QUORUM: Final = Api(
    low=0,
    high=2,
    flexible=0,
    request=Structure(
        dict, rows("topics", dict, Field("name", STRING), rows("partitions", dict, Field("partition", INT32)))
    ),
    response=Structure(
        dict,
        Field("error_code", ERROR),
        Field("error_message", STRING, since=2, nullable=2),
        rows(
            "topics",
            dict,
            Field("name", STRING),
            rows(
                "partitions",
                dict,
                Field("partition", INT32),
                Field("error_code", ERROR),
                Field("error_message", STRING, since=2, nullable=2),
                Field("leader_id", INT32),
                Field("leader_epoch", INT32),
                Field("high_watermark", INT64),
                Field("voters", array(_REPLICA.kind)),
                Field("observers", array(_REPLICA.kind)),
            ),
            default=(),
        ),
        rows(
            "nodes",
            dict,
            Field("node_id", INT32),
            rows("listeners", dict, Field("name", STRING), Field("host", STRING), Field("port", UINT16)),
            since=2,
            default=(),
        ),
    ),
    asks=lambda asked, names, version: cluster.DescribeQuorum(),
    answers=_quorum,
)


def _updated(asked: UpdateFeatures, response: UpdateFeaturesResponse, names: TopicNames, version: int) -> Any:
    """Updates are atomic, so up to version 1 each feature repeats the top-level error."""
    return With(
        response,
        results=tuple(
            [
                {"feature": each.feature, "error_code": response.error_code, "error_message": response.error_message}
                for each in asked.updates
            ]
        ),
    )


UPDATE_FEATURES: Final = Api(
    low=0,
    high=2,
    flexible=0,
    request=Structure(
        UpdateFeatures,
        Field("timeout_ms", INT32),
        rows(
            "updates",
            FeatureUpdate,
            Field("feature", STRING),
            Field("max_version_level", INT16),
            Field("allow_downgrade", BOOL, until=0),
            Field("upgrade_type", INT8, since=1),
        ),
        Field("validate_only", BOOL, since=1, default=False),
    ),
    response=Structure(
        UpdateFeaturesResponse, THROTTLE, *OUTCOME, rows("results", dict, Field("feature", STRING), *OUTCOME, until=1)
    ),
    answers=_updated,
    errors=(
        (ErrorCode.INVALID_REQUEST, ErrorCode.INVALID_UPDATE_VERSION, NEVER),
        (ErrorCode.FEATURE_UPDATE_FAILED, ErrorCode.INVALID_UPDATE_VERSION, NEVER),
    ),
)

UNREGISTER_BROKER: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(UnregisterBroker, Field("broker_id", INT32)),
    response=Structure(UnregisterBrokerResponse, THROTTLE, *OUTCOME),
)
