"""The native protocol: every request and response as a whole frame."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api import requests, response_of
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.fetch import Fetch, FetchPartition, FetchPartitionResponse, FetchResponse
from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse
from raftkafka.model.api.znodes import ChangeZnodes
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId
from raftkafka.model.zookeeper.acl import Acl, Identity
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import Check, Create, Delete, Multi, Operation, SetAcl, SetData
from raftkafka.wire.native.apis import APIS
from raftkafka.wire.session import PREFACE, ClientSession, Incoming, ServerSession
from tests.compatibility import samples
from tests.compatibility.formats.kinds import Format
from tests.compatibility.values import names_of

_CORRELATION_ID: Final = 70_001
_CLIENT_ID: Final = "client-1"
_BYTES_MAX: Final = 1 << 20
_TOPIC_ID: Final = TopicId(b"0123456789abcdef")
_REQUESTS: Final = {f"{each.__name__}Response": each for each in requests().values()}


def _write_request(request: Any) -> bytes:
    session = ClientSession(response_max_bytes=_BYTES_MAX)
    return PREFACE + b"".join(session.encode_request(_CORRELATION_ID, _CLIENT_ID, request))


def _read_request(stream: bytes, _: Any) -> Any:
    found = ServerSession(request_max_bytes=_BYTES_MAX).receive(memoryview(stream))
    [incoming] = found.requests
    assert incoming.error is None, incoming.error
    assert (incoming.correlation_id, incoming.client_id) == (_CORRELATION_ID, _CLIENT_ID)
    assert found.consumed == len(stream)
    return incoming.request


def _write_response(response: Any) -> bytes:
    request = Metadata if isinstance(response, ApiError) else _REQUESTS[type(response).__name__]
    api = APIS[request]
    incoming = Incoming(_CORRELATION_ID, request.api_key, api.max_version, _CLIENT_ID, None, None, api)
    return b"".join(ServerSession(request_max_bytes=_BYTES_MAX).encode_response(incoming, response))


def _read_response(frame: bytes, expected: Any) -> Any:
    session = ClientSession(response_max_bytes=_BYTES_MAX)
    request = _REQUESTS.get(type(expected).__name__, Metadata)
    session.encode_request(
        _CORRELATION_ID,
        _CLIENT_ID,
        samples.least(request) if request is not ChangeZnodes else _change(Delete(path="/")),
    )
    [answer], consumed, _ = session.receive(memoryview(frame), stable=True)
    assert (answer.correlation_id, consumed) == (_CORRELATION_ID, len(frame))
    return answer.response


def _usual_requests() -> dict[str, Any]:
    """The common forms, which have their own codec paths, and znode changes, for which generated values are invalid."""
    produced = ProducePartition(
        topic_id=_TOPIC_ID, partition=PartitionIndex(3), leader_epoch=LeaderEpoch(5), records=memoryview(b"records")
    )
    fetched = FetchPartition(topic_id=_TOPIC_ID, partition=PartitionIndex(3), fetch_offset=Offset(5_000_000_007))
    acl = (Acl(perms=31, scheme="world", id="anyone"), Acl(perms=1, scheme="ip", id="10.0.0.0/8"))
    create = Create(path="/a/b", data=b"data", acl=acl, mode=CreateMode.EPHEMERAL_SEQUENTIAL)
    changes: dict[str, Operation] = {
        "Create": create,
        "Create with a Stat": Create(path="/a/b", data=None, acl=acl, mode=CreateMode.EPHEMERAL, with_stat=True),
        "Create a container": Create(path="/a/c", data=b"", acl=acl, mode=CreateMode.CONTAINER, with_stat=True),
        "Create with a time to live": Create(
            path="/a/t", data=b"t", acl=acl, mode=CreateMode.PERSISTENT_WITH_TTL, ttl_ms=5_000_000_003, with_stat=True
        ),
        "Delete": Delete(path="/a/b", version=70_004),
        "SetData": SetData(path="/a/b", data=b"other", version=70_005),
        "SetAcl": SetAcl(path="/a/b", acl=acl, version=70_006),
        "Check": Check(path="/a/b", version=70_007),
        "Multi": Multi(
            operations=(
                create,
                Delete(path="/d"),
                SetData(path="/s", data=b"s", version=8),
                Check(path="/c", version=9),
            )
        ),
    }
    return {
        "Produce, common form": Produce(acks=-1, timeout_ms=30_000, partitions=(produced,)),
        "Fetch, common form": Fetch(partitions=(fetched,)),
        **{f"ChangeZnodes, {name}": _change(change) for name, change in changes.items()},
    }


def _change(operation: Operation) -> ChangeZnodes:
    identities = (Identity(scheme="ip", id="10.0.0.1"), Identity(scheme="digest", id="fred:hash"))
    return ChangeZnodes(
        broker_id=NodeId(70_001), session_id=5_000_000_002, cxid=5_000_000_003, identities=identities, change=operation
    )


def _usual_responses() -> dict[str, Any]:
    produced = ProducePartitionResponse(
        topic_id=_TOPIC_ID,
        partition=PartitionIndex(3),
        base_offset=Offset(5_000_000_007),
        log_start_offset=Offset(5_000_000_001),
    )
    fetched = FetchPartitionResponse(
        topic_id=_TOPIC_ID,
        partition=PartitionIndex(3),
        high_watermark=Offset(5_000_000_009),
        last_stable_offset=Offset(5_000_000_008),
        log_start_offset=Offset(5_000_000_001),
        records=b"records",
    )
    return {
        "ProduceResponse, common form": ProduceResponse(partitions=(produced,)),
        "FetchResponse, common form": FetchResponse(partitions=(fetched,), session_id=70_010),
        "ApiError, in place of any response": ApiError(
            ErrorCode.UNSUPPORTED_VERSION, "version 3 is not supported here"
        ),
    }


_NAMES: Final = names_of("raftkafka.model")
FORMATS: Final = (
    Format(
        name="requests",
        head="Requests of the native protocol: the preface of a connection and one frame",
        effect="requests of clients and nodes of other versions are refused or misread",
        kinds=tuple([each for each in requests().values() if each is not ChangeZnodes]),
        more=_usual_requests,
        write=_write_request,
        read=_read_request,
        names=_NAMES,
    ),
    Format(
        name="responses",
        head="Responses of the native protocol: one frame",
        effect="clients and nodes of other versions refuse or misread the response",
        kinds=tuple([response_of(each) for each in requests().values()]),
        more=_usual_responses,
        write=_write_response,
        read=_read_response,
        names=_NAMES,
    ),
)
