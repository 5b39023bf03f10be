"""AskRegistry (key 10021), SyncSchemas (10022) and DeleteSchemas (10041), all ours: the schema registry and its log."""

from __future__ import annotations

from typing import ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import Int16, Int64
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_TOPIC_ID, TopicId


@frozen
class AskRegistry(Request["AskRegistryResponse"]):
    """One request of the registry's REST API, sent to any node. `target` is the encoded path with its query.

    Only a node may set `user` and `host`, to pass a caller's write on to the leader of `_schemas`.
    """

    api_key: ClassVar[int] = 10_021
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    method: str = "GET"
    target: str = "/"
    body: bytes = b""
    user: str | None = None
    host: str = ""


@frozen
class AskRegistryResponse(Response):
    """`status` and `body` are those of HTTP. A node without a registry answers UNSUPPORTED_VERSION."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    status: Int16 = 0
    body: bytes = b""


@frozen
class SyncSchemas(Request["SyncSchemasResponse"]):
    """Read `_schemas` from `offset` on. Sent to any node, which passes it on to the leader.

    The leader first appends `changes` (keys and values) as one batch, but only if the log of `topic_id` ends at `offset`.
    """

    api_key: ClassVar[int] = 10_022
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    topic_id: TopicId = NO_TOPIC_ID
    offset: Int64 = 0
    changes: tuple[tuple[bytes, bytes | None], ...] = ()


@frozen
class SyncSchemasResponse(Response):
    """Every write that was acknowledged before the request is below `end_offset`. A missing topic has no `topic_id`.

    `starts_over`: the log does not continue at the offset, and `batches` are its first ones. `link` mirrors the topic.
    With an error, `starts_over` says that the request's topic was deleted.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    topic_id: TopicId = NO_TOPIC_ID
    is_written: bool = False
    starts_over: bool = False
    batches: bytes = b""
    next_offset: Int64 = 0
    end_offset: Int64 = 0
    link: str | None = None


@frozen
class DeleteSchemas(Request["DeleteSchemasResponse"]):
    """Empty the registry by deleting `_schemas`, which DeleteTopics may not do. It succeeds if that topic is absent."""

    api_key: ClassVar[int] = 10_041
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
    )


@frozen
class DeleteSchemasResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
