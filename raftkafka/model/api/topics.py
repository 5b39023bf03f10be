"""CreateTopics (key 19) and DeleteTopics (key 20)."""

from __future__ import annotations

from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.configs import DescribedConfig
from raftkafka.model.api.facts import BY_TOPIC, Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import KAFKA_ONLY, LAST_UNLESS_DEFAULT, AnyNode, AnyPartition, Int32, OrNone
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_TOPIC_ID, TopicId


@frozen
class NewTopic:
    """A topic to create.

    `num_partitions` and `replication_factor` of -1 take the broker's defaults (KIP-464). `assignments` (partition,
    replicas in order of preference), when given, replaces both numbers, which must then be -1.
    """

    name: str
    num_partitions: Int32 = -1
    replication_factor: Int32 = -1
    assignments: tuple[tuple[AnyPartition, tuple[AnyNode, ...]], ...] = ()
    configs: tuple[tuple[str, str | None], ...] = ()


@frozen
class CreateTopics(Request["CreateTopicsResponse"]):
    api_key: ClassVar[int] = 19
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.CONTROLLER, sent_by=SentBy.ANYONE, rows=BY_TOPIC)

    topics: tuple[NewTopic, ...]
    timeout_ms: int = 30_000
    validate_only: bool = False


@frozen
class CreatedTopic:
    name: str
    topic_id: TopicId = NO_TOPIC_ID
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    num_partitions: OrNone = -1
    replication_factor: OrNone = -1
    configs: Annotated[tuple[DescribedConfig, ...] | None, KAFKA_ONLY] = ()
    topic_config_error_code: Annotated[ErrorCode, KAFKA_ONLY] = ErrorCode.NONE
    """TOPIC_AUTHORIZATION_FAILED if the client may not see the configs."""


@frozen
class CreateTopicsResponse(Response):
    topics: tuple[CreatedTopic, ...]
    throttle_time_ms: int = 0


@frozen
class TopicToDelete:
    """A topic to delete. Set either `name` or `topic_id`, but not both."""

    name: str | None = None
    topic_id: TopicId | None = None


@frozen
class DeleteTopics(Request["DeleteTopicsResponse"]):
    api_key: ClassVar[int] = 20
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.CONTROLLER, sent_by=SentBy.ANYONE, rows=BY_TOPIC)

    topics: tuple[TopicToDelete, ...]
    timeout_ms: int = 30_000
    allows_internal: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class DeletedTopic:
    name: str | None
    topic_id: TopicId = NO_TOPIC_ID
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class DeleteTopicsResponse(Response):
    topics: tuple[DeletedTopic, ...]
    throttle_time_ms: int = 0
