"""The error codes that Kafka's TxnOffsetCommit gets in place of others."""

from __future__ import annotations

import struct

import pytest

from raftkafka.model.errors import ErrorCode
from tests.support.protocol.kafka_frames import session

E = ErrorCode


@pytest.mark.parametrize(
    ("version", "code", "told"),
    [
        (0, E.COORDINATOR_LOAD_IN_PROGRESS, E.COORDINATOR_NOT_AVAILABLE),
        (1, E.COORDINATOR_LOAD_IN_PROGRESS, E.COORDINATOR_NOT_AVAILABLE),
        (2, E.COORDINATOR_LOAD_IN_PROGRESS, E.COORDINATOR_LOAD_IN_PROGRESS),
        (2, E.TRANSACTION_ABORTABLE, E.INVALID_TXN_STATE),
        (2, E.INVALID_COMMIT_OFFSET_SIZE, E.UNKNOWN_SERVER_ERROR),
    ],
)
def test_a_producer_gets_the_code_that_kafka_sends_in_its_version(version, code, told):
    partition = struct.pack(">iq", 2, 41) + b"\xff" * 4 * (version >= 2) + b"\0\0"
    body = b"\0\4shop\0\1g" + struct.pack(">qh", 7, 0) + b"\0\0\0\1\0\1t\0\0\0\1" + partition
    request = struct.pack(">hhih", 28, version, 7, 0) + body
    server = session()
    [incoming] = server.receive(memoryview(struct.pack(">i", len(request)) + request)).requests
    frame = b"".join(server.encode_response(incoming, incoming.request.refusal(code)))
    assert frame[-6:] == struct.pack(">ih", 2, told)
