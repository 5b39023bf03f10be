"""Metadata, DescribeCluster and DescribeQuorum: what the cluster looks like from this node's image."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace

from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.risks import own_quorum
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.apis.metered_changes import metered_client
from raftkafka.handlers.apis.topic_descriptions import TopicDescriptions, online_in
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Broker, Image
from raftkafka.model.api import cluster as api
from raftkafka.model.api import purposes
from raftkafka.model.api.history import DescribePartitionHistory, DescribePartitionHistoryResponse, PartitionEvent
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId
from raftkafka.model.slices import sliced
from raftkafka.model.topics import INTERNAL_TOPICS, OFFSETS_TOPIC, SCHEMAS_TOPIC, TRANSACTIONS_TOPIC, why_illegal
from raftkafka.ports.consensus import Consensus

APPLY_WAIT_S = 1.0
"""How long an answer waits for this node to apply what the controller has committed."""

_FOR_METADATA = {
    ErrorCode.NOT_CONTROLLER: ErrorCode.LEADER_NOT_AVAILABLE,
    ErrorCode.REQUEST_TIMED_OUT: ErrorCode.LEADER_NOT_AVAILABLE,
    ErrorCode.THROTTLING_QUOTA_EXCEEDED: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
}
"""Replaces the errors of the controller that clients do not expect in Metadata with codes that they retry."""
_OF_RIGHTS = (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)


class MetadataHandler:
    """`create_internal` has a function for each internal topic, which creates it with the settings of its coordinator."""

    def __init__(
        self,
        *,
        store: MetadataStore,
        consensus: Consensus,
        channel: ControllerChannel,
        auto_create_topics: bool,
        create_internal: Mapping[str, Callable[[], Awaitable[None]]],
        has_started: Callable[[], bool],
        timeout_s: float,
        is_migrating: Callable[[], bool] = lambda: False,
    ) -> None:
        self._store = store
        self._consensus = consensus
        self._channel = channel
        self._auto_create_topics = auto_create_topics
        self._create_internal = create_internal
        self._has_started = has_started
        self._is_migrating = is_migrating
        self._timeout_s = timeout_s
        self._descriptions = TopicDescriptions(lambda: store.image)
        store.subscribe(self._on_change)

    def metadata(
        self, context: RequestContext, request: api.Metadata
    ) -> api.MetadataResponse | Awaitable[api.MetadataResponse]:
        """May pause."""
        if request.topics == () and self._is_migrating():
            # A client asks this to find a responsive node, also for `rk cluster status`. No broker serves yet.
            cluster_id = self._store.image.cluster_id
            return api.MetadataResponse(brokers=(), cluster_id=cluster_id, controller_id=NO_NODE, topics=())
        self._check_joined()
        may_create = request.allow_auto_topic_creation and self._auto_create_topics
        if may_create and request.topics and (missing := _missing(self._store.image, request.topics)):
            return self._after_creating(context, request, missing)
        return self._response(context, request, {})

    async def _after_creating(
        self, context: RequestContext, request: api.Metadata, missing: list[str]
    ) -> api.MetadataResponse:
        refused: dict[str, ErrorCode] = {}
        if ordinary := [name for name in missing if name not in INTERNAL_TOPICS]:
            refused = await self._create(context, ordinary)
        for name in missing:
            if name in self._create_internal:
                await self._create_internal[name]()
        return await in_slices(self._response, context, request, refused)

    def _response(
        self, context: RequestContext, request: api.Metadata, refused: dict[str, ErrorCode]
    ) -> api.MetadataResponse:
        image = self._store.image
        return api.MetadataResponse(
            brokers=tuple(_endpoints(image, context.listener)),
            cluster_id=image.cluster_id,
            controller_id=self._controller_id(),
            topics=self._topics(image, request.topics, refused),
        )

    async def _create(self, context: RequestContext, names: list[str]) -> dict[str, ErrorCode]:
        """Create missing topics with the broker's defaults. Returns the error to report for each that stays missing."""
        request = CreateTopics(topics=await in_slices(lambda: tuple([NewTopic(name=name) for name in sliced(names)])))
        caller = None if context.is_node else context
        # As in Kafka, a topic beyond the quota is not created, and the client is not throttled: it asks again.
        metered = metered_client(self._store.image, context, is_strict=True)
        try:
            answer = await self._channel.ask(
                request, timeout_s=self._timeout_s, caller=caller, metered=metered, purpose=purposes.FORWARD
            )
        except ApiError:
            return dict.fromkeys(names, ErrorCode.LEADER_NOT_AVAILABLE)
        made = (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS)
        refused = {
            topic.name: _why_missing(context, topic.name, topic.error_code)
            for topic in answer.topics
            if topic.error_code not in made
        }
        wanted = [name for name in names if name not in refused]
        await self._store.wait_for_each(wanted, lambda image, name: name in image.topic_ids, timeout_s=APPLY_WAIT_S)
        # A topic that exists but has not reached this node yet is not unknown.
        return dict.fromkeys(wanted, ErrorCode.LEADER_NOT_AVAILABLE) | refused

    def _topics(
        self, image: Image, names: tuple[str, ...] | None, refused: dict[str, ErrorCode]
    ) -> tuple[api.TopicMetadata, ...]:
        if names is None:
            return self._descriptions.of_all(image)
        online = online_in(image)
        return tuple(
            [
                self._descriptions.of(topic, online)
                if (topic := image.topic_by_name(name))
                else _unknown(name, refused)
                for name in sliced(dict.fromkeys(names))
            ]
        )

    def _on_change(self, image: Image, changes: Changes) -> None:
        for topic_id in changes.topics_deleted:
            self._descriptions.forget(topic_id)

    def _check_joined(self) -> None:
        """Reject requests until this node's image lists it as a broker: the image may be stale or empty.

        Raises:
            ApiError: BROKER_NOT_AVAILABLE, ask another node.
        """
        if not self._has_started():
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "this node has not joined its cluster yet")

    def _controller_id(self) -> NodeId:
        leader = self._consensus.leader_id
        return NO_NODE if leader is None else leader

    async def describe_cluster(
        self, context: RequestContext, request: api.DescribeCluster
    ) -> api.DescribeClusterResponse:
        image = self._store.image
        brokers = [each for each in image.members().values() if not each.is_controller_only]
        if self._is_migrating():
            brokers = [replace(each, fenced=True) for each in brokers]  # none of the old registrations serves
        else:
            self._check_joined()
        return api.DescribeClusterResponse(
            cluster_id=image.cluster_id,
            controller_id=self._controller_id(),
            feature_level=image.feature_level,
            brokers=tuple([_described(broker, context.listener) for broker in brokers]),
        )

    def describe_history(
        self, context: RequestContext, request: DescribePartitionHistory
    ) -> DescribePartitionHistoryResponse:
        image = self._store.image
        topic = image.topic_by_name(request.topic)
        partition = None if topic is None else topic.partition(request.partition)
        if topic is None or partition is None:
            what = "topic" if topic is None else f"partition {request.partition} of topic"
            return DescribePartitionHistoryResponse(
                error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
                error_message=f"The {what} '{request.topic}' does not exist.",
            )
        return DescribePartitionHistoryResponse(
            topic_id=topic.topic_id,
            leader=partition.leader,
            leader_epoch=partition.leader_epoch,
            replicas=partition.replicas,
            isr=partition.isr,
            elr=partition.elr,
            adding=partition.adding,
            removing=partition.removing,
            fenced=tuple(each for each in partition.replicas if _is_out(image, each)),
            events=tuple(
                PartitionEvent(
                    time_ms=each.time_ms,
                    cause=each.cause,
                    node_id=each.node_id,
                    leader=each.leader,
                    leader_epoch=each.leader_epoch,
                    isr=each.isr,
                )
                for each in partition.history
            ),
        )

    async def describe_quorum(self, context: RequestContext, request: api.DescribeQuorum) -> api.DescribeQuorumResponse:
        """Forward to the Raft leader, which alone knows each node's progress. Requests from nodes are not forwarded."""
        if not self._consensus.is_leader and not context.is_node:
            try:
                return await self._channel.ask(request, timeout_s=self._timeout_s, purpose=purposes.FORWARD)
            except ApiError:
                return own_quorum(self._consensus)
        return own_quorum(self._consensus)


def _missing(image: Image, names: tuple[str, ...]) -> list[str]:
    return [name for name in sliced(dict.fromkeys(names)) if name not in image.topic_ids and not why_illegal(name)]


def _why_missing(context: RequestContext, name: str, refusal: ErrorCode) -> ErrorCode:
    """The code in Metadata of a topic that the controller has refused to create.

    Kafka reports no such refusal, so its clients ask again. It may pass, as when a broker has restarted, but sarama and
    KafkaJS would give up.
    """
    if name == SCHEMAS_TOPIC and refusal is ErrorCode.POLICY_VIOLATION:
        return ErrorCode.INVALID_TOPIC_EXCEPTION  # producers retry after any other code
    keeps_reason = context.kafka_version < 0 or refusal in _OF_RIGHTS
    return _FOR_METADATA.get(refusal, refusal if keeps_reason else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


def _unknown(name: str, refused: dict[str, ErrorCode]) -> api.TopicMetadata:
    if why_illegal(name):
        return api.TopicMetadata(name=name, error_code=ErrorCode.INVALID_TOPIC_EXCEPTION)
    return api.TopicMetadata(name=name, error_code=refused.get(name, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))


def _described(broker: Broker, listener: str) -> api.DescribedBroker:
    advertised = broker.endpoint_for(listener)
    return api.DescribedBroker(
        node_id=broker.node_id, host=advertised.host, port=advertised.port, rack=broker.rack, fenced=broker.fenced
    )


def _endpoints(image: Image, listener: str) -> list[api.BrokerEndpoint]:
    return [_endpoint(broker, listener) for _, broker in sorted(image.brokers.items()) if broker.is_listed]


def _endpoint(broker: Broker, listener: str) -> api.BrokerEndpoint:
    advertised = broker.endpoint_for(listener)
    return api.BrokerEndpoint(node_id=broker.node_id, host=advertised.host, port=advertised.port, rack=broker.rack)


def _is_out(image: Image, node_id: NodeId) -> bool:
    broker = image.brokers.get(node_id)
    return broker is None or broker.fenced


def routes(services: Services) -> Routes:
    handler = MetadataHandler(
        store=services.store,
        consensus=services.consensus,
        channel=services.channel,
        auto_create_topics=services.settings.auto_create_topics_enable,
        create_internal={
            OFFSETS_TOPIC: services.groups.topic.create,
            TRANSACTIONS_TOPIC: services.transactions.topic.create,
        },
        has_started=services.has_started,
        is_migrating=services.is_migrating,
        timeout_s=services.timeout_s,
    )
    return {
        api.Metadata: handler.metadata,
        DescribePartitionHistory: handler.describe_history,
        api.DescribeCluster: handler.describe_cluster,
        api.DescribeQuorum: handler.describe_quorum,
    }
