"""Connections that let this project's client use Kafka's protocol, for some simulated producers, consumers and members.

The client is unchanged: the connection translates requests and responses. Pass `connect()` to Producer or Consumer.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import cache
from struct import Struct
from typing import Any, Final

from raftkafka.client.connection.connection import Connection, ConnectionFailedError
from raftkafka.client.connection.pool import Channel, Connect
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.committed_offsets import OffsetFetch, OffsetFetchResponse
from raftkafka.model.api.consumer_groups import ConsumerGroupHeartbeat
from raftkafka.model.api.fetch import Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.api.group_members import LeaveGroup
from raftkafka.model.api.groups import FindCoordinator, FindCoordinatorResponse
from raftkafka.model.api.offsets import ListOffsets, ListOffsetsPartitionResponse, ListOffsetsResponse
from raftkafka.model.api.produce import Produce, ProducePartitionResponse, ProduceResponse
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch
from raftkafka.model.api.share_groups import DeleteShareGroupOffsets, ShareGroupDescribe, ShareGroupHeartbeat
from raftkafka.model.encoding.kafka_types import FlexibleReader, FlexibleWriter
from raftkafka.model.encoding.shape import decode_error
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.ids import NO_EPOCH, NO_NODE, NO_TOPIC_ID, TopicId
from raftkafka.record.committed import without_aborted
from raftkafka.wire.kafka import apis
from raftkafka.wire.kafka.apis import FETCH, PRODUCE
from raftkafka.wire.kafka.layout import ERROR, INT32, INT64, STRING, Field, Form, Structure, array
from raftkafka.wire.kafka.readers import reader_of
from raftkafka.wire.kafka.writers import writer_of
from raftkafka.wire.session import Answer
from tests.support.protocol import share_forms

APIS: Final = {**apis.APIS, **share_forms.APIS}
CLIENT_ID: Final = "kafka"
BY_ID: Final = 13
VERSIONS: Final = {PRODUCE: BY_ID, FETCH: BY_ID, 2: 7, 3: 12, 8: 9, 9: 9}
"""The versions of the requests that are translated here; other requests use their newest version."""
BEFORE_VERSION_2: Final = {PRODUCE: 11, 26: 4, 28: 4}
"""The last versions of Produce, EndTxn and TxnOffsetCommit without `transaction.version` 2."""
ONE_TOPIC: Final = "ledger"
"""The only topic of transactional producers, so earlier versions of Produce need no lookup of topic names."""
_HEAD: Final = Struct(">ihhih")
_LEADER_TAGS: Final = {PRODUCE: 0, FETCH: 1}
# Deriving a codec compiles a function, which costs far more than a request.
_reader_of, _writer_of = cache(reader_of), cache(writer_of)

_OFFSETS: Final = Structure(
    dict,
    Field("throttle_time_ms", INT32),
    Field(
        "topics",
        array(
            Structure(
                dict,
                Field("name", STRING),
                Field(
                    "partitions",
                    array(
                        Structure(
                            dict,
                            Field("partition", INT32),
                            Field("error_code", ERROR),
                            Field("timestamp", INT64),
                            Field("offset", INT64),
                            Field("leader_epoch", INT32),
                        ).kind
                    ),
                ),
            ).kind
        ),
    ),
)
"""The ListOffsets response, with every field that our class needs."""


def connect(client_id: str = CLIENT_ID, *, timeout_s: float = 1.0, before_version_2: bool = False) -> Connect:
    """Return a connection factory for one client. Its connections share the topic names learned from Metadata.

    `before_version_2`: use the transaction protocol of clients before Kafka 4.
    """
    names: dict[TopicId, str] = {}
    versions = VERSIONS | (BEFORE_VERSION_2 if before_version_2 else {})

    async def open_connection(host: str, port: int) -> Channel:
        try:
            async with asyncio.timeout(timeout_s):
                _, connection = await asyncio.get_running_loop().create_connection(
                    lambda: _KafkaConnection(client_id, names, versions), host, port
                )
        except (OSError, TimeoutError, RaftKafkaError) as error:
            raise ConnectionFailedError(f"cannot connect to {host}:{port}: {error}") from error
        return connection

    return open_connection


class _KafkaConnection(Connection):
    def __init__(self, client_id: str, names: dict[TopicId, str], versions: Mapping[int, int]) -> None:
        super().__init__(client_id=client_id)
        self._session: Any = _Session(names, versions)
        self._out, self._out_bytes = [], 0  # no preface


class _Session:
    """Replaces `wire.session.ClientSession`."""

    def __init__(self, names: dict[TopicId, str], versions: Mapping[int, int]) -> None:
        self._names = names
        self._versions = versions
        self._expected: deque[tuple[int, Request]] = deque()

    def encode_request(
        self, correlation_id: int, client_id: str, request: Request, *, expect_answer: bool = True
    ) -> list[bytes]:
        key = request.api_key
        if key not in APIS and key not in VERSIONS:
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, "Kafka's protocol lacks this API")
        version = self._version(key)
        out = FlexibleWriter()
        out.tagged({})  # the header's tagged fields
        if isinstance(request, Produce):
            _produce(out, request, version)
        elif isinstance(request, Fetch):
            _fetch(out, request)
        else:
            told = _ASKED.get(type(request), lambda request, names: request)(request, self._names)
            _writer_of(APIS[key].request, Form(version=version, flexible=True))(out, told)
        if expect_answer:
            self._expected.append((correlation_id, request))
        name = client_id.encode()
        body = name + out.done()
        return [_HEAD.pack(_HEAD.size - 4 + len(body), key, version, correlation_id, len(name)), body]

    def receive(self, view: memoryview, *, stable: bool) -> tuple[list[Answer], int, int]:
        answers: list[Answer] = []
        consumed = 0
        while len(view) - consumed >= 4:
            end = consumed + 4 + int.from_bytes(view[consumed : consumed + 4], "big")
            if end > len(view):
                return answers, consumed, end - consumed
            answers.append(self._answer(bytes(view[consumed + 4 : end])))
            consumed = end
        return answers, consumed, 0

    def _version(self, key: int) -> int:
        return self._versions.get(key) or APIS[key].high

    def _answer(self, frame: bytes) -> Answer:
        correlation_id, request = self._expected.popleft()
        given = FlexibleReader(frame, 0)
        if given.int32() != correlation_id:
            raise ProtocolError("a response out of order")
        given.end_of_structure()
        response = self._response(given, request)
        if given.left:
            raise ProtocolError(f"{given.left} bytes behind the response to {type(request).__name__}")
        return Answer(correlation_id, response)

    def _response(self, given: FlexibleReader, request: Request) -> Response:
        form = Form(version=self._version(request.api_key), flexible=True)
        if isinstance(request, Produce):
            return _produced(given, request, form.version)
        if isinstance(request, Fetch):
            return _fetched(given)
        if isinstance(request, ListOffsets):
            return _listed(_reader_of(_OFFSETS, form)(given), request, self._names)
        told = _reader_of(APIS[request.api_key].response, form)(given)
        if isinstance(request, Metadata):
            self._names.update({each.topic_id: each.name for each in told.topics if each.topic_id != NO_TOPIC_ID})
        elif isinstance(request, FindCoordinator):
            return FindCoordinatorResponse(coordinators=told["coordinators"])
        elif isinstance(request, OffsetFetch):
            return OffsetFetchResponse(groups=told["groups"])
        elif isinstance(request, ConsumerGroupHeartbeat | ShareGroupHeartbeat) and told.assignment is not None:
            told = replace(told, assignment=told.assignment["topic_partitions"])
        elif isinstance(request, ShareFetch | ShareAcknowledge):
            return share_forms.answered(request.api_key, told)
        elif isinstance(request, ShareGroupDescribe):
            told = replace(told, groups=tuple(map(_with_plain_assignments, told.groups)))
        response: Response = told
        return response


def _with_plain_assignments(group: Any) -> Any:
    members = [replace(each, assignment=each.assignment["topic_partitions"]) for each in group.members]
    return replace(group, members=tuple(members))


def _by_topic(partitions: Iterable[Any]) -> dict[TopicId, list[Any]]:
    found: dict[TopicId, list[Any]] = {}
    for each in partitions:
        found.setdefault(each.topic_id, []).append(each)
    return found


# Requests


def _metadata(request: Metadata, names: dict[TopicId, str]) -> dict[str, Any]:
    topics = None if request.topics is None else [{"topic_id": NO_TOPIC_ID, "name": each} for each in request.topics]
    return {"topics": topics, "allow_auto_topic_creation": request.allow_auto_topic_creation}


def _list_offsets(request: ListOffsets, names: dict[TopicId, str]) -> dict[str, Any]:
    topics = [
        {
            "name": names.get(topic_id, "?"),
            "partitions": [(each.partition, each.current_leader_epoch, each.timestamp) for each in rows],
        }
        for topic_id, rows in _by_topic(request.partitions).items()
    ]
    return {"replica_id": NO_NODE, "isolation_level": request.isolation_level, "topics": topics}


def _offset_fetch(request: OffsetFetch, names: dict[TopicId, str]) -> dict[str, Any]:
    groups = [{"group_id": each.group_id, "member_epoch": -1, "topics": each.topics} for each in request.groups]
    return {"groups": groups, "require_stable": request.require_stable}


_ASKED: Final[dict[type[Request], Callable[[Any, dict[TopicId, str]], Any]]] = {
    Metadata: _metadata,
    ListOffsets: _list_offsets,
    OffsetFetch: _offset_fetch,
    FindCoordinator: lambda request, names: {
        "key_type": request.key_type,
        "coordinator_keys": request.coordinator_keys,
    },
    LeaveGroup: lambda request, names: {"group_id": request.group_id, "members": request.members},
    ShareFetch: lambda request, names: share_forms.asked(request),
    ShareAcknowledge: lambda request, names: share_forms.asked(request),
    DeleteShareGroupOffsets: lambda request, names: {
        "group_id": request.group_id,
        "topics": [{"topic_name": each} for each in request.topic_names],
    },
}


def _produce(out: FlexibleWriter, request: Produce, version: int) -> None:
    out.string(request.transactional_id)
    out.int16(request.acks)
    out.int32(request.timeout_ms)
    topics = _by_topic(request.partitions)
    out.count(len(topics))
    for topic_id, partitions in topics.items():
        if version >= BY_ID:
            out.uuid(topic_id)
        else:
            out.string(ONE_TOPIC)
        out.count(len(partitions))
        for each in partitions:
            out.int32(each.partition)
            out.byte_string(bytes(each.records))
            out.tagged({})
        out.tagged({})
    out.tagged({})


def _fetch(out: FlexibleWriter, request: Fetch) -> None:
    for number in (NO_NODE, request.max_wait_ms, request.min_bytes, request.max_bytes):
        out.int32(number)
    out.int8(request.isolation_level)
    out.int32(request.session_id)
    out.int32(request.session_epoch)
    topics = _by_topic(request.partitions)
    out.count(len(topics))
    for topic_id, partitions in topics.items():
        out.uuid(topic_id)
        out.count(len(partitions))
        for each in partitions:
            out.int32(each.partition)
            out.int32(each.current_leader_epoch)
            out.int64(each.fetch_offset)
            out.int32(NO_EPOCH)
            out.int64(each.log_start_offset)
            out.int32(each.max_bytes)
            out.tagged({})
        out.tagged({})
    forgotten = _by_topic(request.forgotten)
    out.count(len(forgotten))
    for topic_id, partitions in forgotten.items():
        out.uuid(topic_id)
        out.int32s(tuple([each.partition for each in partitions]))
        out.tagged({})
    out.string(request.rack_id)
    out.tagged({})


# Responses


def _leader(given: FlexibleReader, key: int) -> tuple[int, int]:
    """Read the leader from the tagged fields at the end of a partition (KIP-951)."""
    raw = given.end_of_structure().get(_LEADER_TAGS[key])
    if raw is None:
        return NO_NODE, NO_EPOCH
    leader = FlexibleReader(raw, 0)
    return leader.int32(), leader.int32()


def _produced(given: FlexibleReader, request: Produce, version: int) -> ProduceResponse:
    found: list[ProducePartitionResponse] = []
    for _ in range(given.count(2)):
        if version >= BY_ID:
            topic_id = TopicId(given.uuid())
        else:
            given.string()
            topic_id = request.partitions[0].topic_id
        for _ in range(given.count(2)):
            index, code = given.int32(), decode_error(given.int16())
            base_offset, time_ms, log_start = given.int64(), given.int64(), given.int64()
            for _ in range(given.count(1)):
                assert code is not ErrorCode.NONE, "errors of single records in an accepted batch"
                given.int32()
                given.nullable_string()
                given.end_of_structure()
            message = given.nullable_string()
            leader, epoch = _leader(given, PRODUCE)
            found.append(
                ProducePartitionResponse(  # type: ignore[call-arg]
                    topic_id=topic_id,
                    partition=index,
                    error_code=code,
                    base_offset=base_offset,
                    log_append_time_ms=time_ms,
                    log_start_offset=log_start,
                    current_leader=leader,
                    current_leader_epoch=epoch,
                    error_message=message,
                )
            )
        given.end_of_structure()
    throttle_time_ms = given.int32()
    given.end_of_structure()
    return ProduceResponse(partitions=tuple(found), throttle_time_ms=throttle_time_ms)


def _fetched(given: FlexibleReader) -> FetchResponse:
    throttle_time_ms, code, session_id = given.int32(), decode_error(given.int16()), given.int32()
    found: list[FetchPartitionResponse] = []
    for _ in range(given.count(2)):
        topic_id = TopicId(given.uuid())
        for _ in range(given.count(2)):
            index, error = given.int32(), decode_error(given.int16())
            high_watermark, last_stable, log_start = given.int64(), given.int64(), given.int64()
            aborted = [_aborted(given) for _ in range(given.nullable_count(16) or 0)]
            preferred, records = given.int32(), given.nullable_byte_string() or b""
            if aborted:
                records = without_aborted(records, aborted)  # as Kafka's consumers do
            leader, epoch = _leader(given, FETCH)
            found.append(
                FetchPartitionResponse(  # type: ignore[call-arg]
                    topic_id=topic_id,
                    partition=index,
                    error_code=error,
                    high_watermark=high_watermark,
                    last_stable_offset=last_stable,
                    log_start_offset=log_start,
                    preferred_read_replica=preferred,
                    current_leader=leader,
                    current_leader_epoch=epoch,
                    records=records,
                )
            )
        given.end_of_structure()
    given.end_of_structure()
    return FetchResponse(
        partitions=tuple(found), error_code=code, throttle_time_ms=throttle_time_ms, session_id=session_id
    )


def _aborted(given: FlexibleReader) -> tuple[int, int]:
    found = given.int64(), given.int64()
    given.end_of_structure()
    return found


def _listed(told: dict[str, Any], request: ListOffsets, names: dict[TopicId, str]) -> ListOffsetsResponse:
    found = {(topic["name"], each["partition"]): each for topic in told["topics"] for each in topic["partitions"]}
    return ListOffsetsResponse(
        partitions=tuple(
            [
                ListOffsetsPartitionResponse(
                    topic_id=each.topic_id, **found[names.get(each.topic_id, "?"), each.partition]
                )
                for each in request.partitions
            ]
        )
    )
