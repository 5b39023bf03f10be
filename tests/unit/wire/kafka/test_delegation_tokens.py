"""Requests for delegation tokens get the bytes that Apache Kafka 4.4.0 sends when tokens are off."""

from __future__ import annotations

import struct

import pytest

from raftkafka.handlers.apis.delegation_tokens import refuse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.wire.kafka.apis import VERSIONS
from tests.support.protocol.kafka_frames import session

NO_TIME = b"\xff" * 8
NOT_CREATED = b"\x05User\nANONYMOUS" + NO_TIME * 3 + b"\1\1" + bytes(5)


def answer(key, version, body, **client):
    server, request = session(), struct.pack(">hhih", key, version, 7, 0) + body
    [incoming] = server.receive(memoryview(struct.pack(">i", len(request)) + request)).requests
    response = refuse(RequestContext(listener="L", client_address="test", **client), incoming.request)
    return b"".join(server.encode_response(incoming, response))[8:]


@pytest.mark.parametrize(
    ("key", "version", "body", "expected"),
    [
        (38, 1, bytes(12), b"\0@\0\x04User\0\tANONYMOUS" + NO_TIME * 3 + bytes(10)),
        (38, 3, b"\0\0\0\1" + bytes(9), b"\0\0@\x05User\nANONYMOUS" + NOT_CREATED),
        (38, 3, b"\0\x05User\x02x\1" + bytes(9), b"\0\0@\x05User\x02x" + NOT_CREATED),
        (39, 1, bytes(12), b"\0@" + NO_TIME + bytes(4)),
        (40, 1, bytes(12), b"\0@" + NO_TIME + bytes(4)),
        (41, 1, bytes(4), b"\0@" + bytes(8)),
    ],
)
def test_an_anonymous_client_may_not_ask(key, version, body, expected):
    assert answer(key, version, body) == expected


def test_a_user_is_told_that_tokens_are_off():
    code = int.from_bytes(answer(41, 1, bytes(4), principal="alice")[:2], "big")
    assert code == ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED


def test_no_client_api_of_kafka_2_7_is_missing():
    """Tools report the newest release of Kafka whose APIs are all announced."""
    assert {*range(4), *range(8, 52)} <= VERSIONS.keys()
