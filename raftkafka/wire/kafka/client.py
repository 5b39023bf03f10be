"""The client's side of the APIs that read a cluster: encodes requests and decodes responses, both as dicts.

Sans-IO. It uses the broker's layouts, in versions that reach from Kafka 2.4, or from the first release with the API,
to 4.4. No API that changes a cluster is listed, and Metadata starts at version 4, the first that can turn off automatic topic creation.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any, Final, NamedTuple

from raftkafka.model.encoding.kafka_types import FlexibleReader, FlexibleWriter, Reader, Writer
from raftkafka.model.errors import ProtocolError
from raftkafka.wire.kafka import apis
from raftkafka.wire.kafka.layout import (
    ERROR,
    INT8,
    INT16,
    INT32,
    INT64,
    NEVER,
    STRING,
    THROTTLE,
    UUID,
    VIEW,
    Field,
    Form,
    Read,
    Structure,
    Write,
    array,
    rows,
)
from raftkafka.wire.kafka.readers import reader_of
from raftkafka.wire.kafka.writers import writer_of

Message = dict[str, Any]


class ClientApi(NamedTuple):
    """An API with the versions, `low` to `high`, that the client can use."""

    name: str
    key: int
    low: int
    high: int
    request: Structure
    response: Structure
    flexible: int = NEVER


def served(name: str, key: int, low: int, high: int) -> ClientApi:
    """An API whose layouts the broker has."""
    api = apis.APIS[key]
    return ClientApi(name, key, low, high, api.request, api.response, api.flexible)


LIST_OFFSETS: Final = served("ListOffsets", 2, 2, 5)
METADATA: Final = served("Metadata", 3, 4, 12)
OFFSET_FETCH: Final = served("OffsetFetch", 9, 2, 7)
OFFSET_FETCH_OF_MANY: Final = served("OffsetFetch", 9, 8, 8)
FIND_COORDINATOR: Final = served("FindCoordinator", 10, 0, 2)
LIST_GROUPS: Final = served("ListGroups", 16, 0, 5)
SASL_HANDSHAKE: Final = served("SaslHandshake", 17, 1, 1)
DESCRIBE_ACLS: Final = served("DescribeAcls", 29, 1, 3)
DESCRIBE_CONFIGS: Final = served("DescribeConfigs", 32, 1, 3)
DESCRIBE_LOG_DIRS: Final = served("DescribeLogDirs", 35, 1, 4)
SASL_AUTHENTICATE: Final = served("SaslAuthenticate", 36, 0, 1)
DESCRIBE_CLIENT_QUOTAS: Final = served("DescribeClientQuotas", 48, 0, 1)
DESCRIBE_SCRAM_USERS: Final = served("DescribeUserScramCredentials", 50, 0, 0)
DESCRIBE_SHARE_GROUP_OFFSETS: Final = served("DescribeShareGroupOffsets", 90, 0, 1)

_TOPIC: Final = (Field("name", STRING, until=12), Field("topic_id", UUID, since=13))

# The broker has no layouts for these two: its codecs for them are written by hand.
API_VERSIONS: Final = ClientApi(
    "ApiVersions",
    apis.API_VERSIONS,
    low=0,
    high=0,
    request=Structure(dict),
    response=Structure(
        dict,
        Field("error_code", ERROR),
        rows("apis", dict, Field("key", INT16), Field("low", INT16), Field("high", INT16)),
    ),
)
FETCH: Final = ClientApi(
    "Fetch",
    apis.FETCH,
    low=4,
    high=10,
    flexible=12,
    request=Structure(
        dict,
        Field("replica_id", INT32, default=-1),
        Field("max_wait_ms", INT32),
        Field("min_bytes", INT32),
        Field("max_bytes", INT32),
        Field("isolation_level", INT8),
        Field("session_id", INT32, since=7),
        Field("session_epoch", INT32, since=7, default=-1),
        rows(
            "topics",
            dict,
            *_TOPIC,
            rows(
                "partitions",
                dict,
                Field("partition", INT32),
                Field("current_leader_epoch", INT32, since=9, default=-1),
                Field("fetch_offset", INT64),
                Field("last_fetched_epoch", INT32, since=12, default=-1),
                Field("log_start_offset", INT64, since=5, default=-1),
                Field("max_bytes", INT32),
            ),
        ),
        rows("forgotten", dict, *_TOPIC, Field("partitions", array(INT32)), since=7),
        Field("rack_id", STRING, since=11),
    ),
    response=Structure(
        dict,
        THROTTLE,
        Field("error_code", ERROR, since=7),
        Field("session_id", INT32, since=7),
        rows(
            "topics",
            dict,
            *_TOPIC,
            rows(
                "partitions",
                dict,
                Field("partition", INT32),
                Field("error_code", ERROR),
                Field("high_watermark", INT64),
                Field("last_stable_offset", INT64),
                Field("log_start_offset", INT64, since=5, default=-1),
                rows("aborted", dict, Field("producer_id", INT64), Field("first_offset", INT64), nullable=0),
                Field("preferred_read_replica", INT32, since=11),
                Field("records", VIEW),
            ),
        ),
    ),
)
FETCH_BY_ID: Final = FETCH._replace(low=13, high=13)
"""It names no rack, so a leader does not redirect it to a follower."""


@cache
def _codec(api: ClientApi, version: int) -> tuple[Write, Read]:
    form = Form(version=version, flexible=version >= api.flexible, as_dicts=True)
    return writer_of(api.request, form), reader_of(api.response, form)


def encode_request(
    api: ClientApi, version: int, fields: Mapping[str, Any], *, correlation_id: int, client_id: str
) -> bytes:
    """The frame of a request, with its length. Missing fields get their defaults."""
    header = Writer()
    header.int16(api.key)
    header.int16(version)
    header.int32(correlation_id)
    header.string(client_id)
    out = FlexibleWriter() if version >= api.flexible else Writer()
    out.raw(header.done())
    out.tagged({})
    write, _ = _codec(api, version)
    write(out, dict(fields))
    body = out.done()
    return len(body).to_bytes(4, "big") + body


def decode_response(api: ClientApi, version: int, frame: memoryview, *, correlation_id: int) -> Message:
    """Decode a frame without its length. The records of a Fetch response are views of it. Raises ProtocolError."""
    raw: Any = frame if api.key == apis.FETCH else bytes(frame)
    given = (FlexibleReader if version >= api.flexible else Reader)(raw, version)
    if given.int32() != correlation_id:
        raise ProtocolError(f"the response to {api.name} has the wrong correlation id")
    given.end_of_structure()
    _, read = _codec(api, version)
    response: Message = read(given)
    return response
