"""Values reach the other process of a cluster under gevent with their types."""

import socket
from pathlib import Path
from types import MappingProxyType

import pytest

from raftkafka.client import ApiError, ConsumerRecord, TopicPartition
from raftkafka.model.errors import ErrorCode
from raftkafka.testing import ClusterError, SharedRecord, WaitTimeoutError
from raftkafka.testing.child_values import receive, send

RECORD = ConsumerRecord("orders", 0, 1, 2, None, b"\xff", [("name", b"value")])


def passed(value):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        send(ours, value)
        return receive(theirs)


@pytest.mark.parametrize(
    "value",
    [
        [RECORD, SharedRecord(*RECORD, "available", 1, 0)],
        {TopicPartition("orders", 0): 3},
        ("list", [], {}, True, 0.5, float("inf"), ErrorCode.NOT_CONTROLLER),
        WaitTimeoutError("late"),
        FileNotFoundError("missing"),
    ],
)
def test_a_value_arrives_as_it_was_sent(value):
    assert repr(passed(value)) == repr(value)


def test_an_error_keeps_its_code():
    error = passed(ApiError(ErrorCode.NOT_CONTROLLER, "why"))
    assert (type(error), str(error), error.message) == (ApiError, "NOT_CONTROLLER: why", "why")
    assert error.code is ErrorCode.NOT_CONTROLLER


def test_paths_and_mappings_become_plain():
    assert passed(MappingProxyType({"load": Path("file")})) == {"load": "file"}


def test_an_unknown_kind_is_refused():
    with pytest.raises(ClusterError, match="cannot receive <object"):
        passed([object()])


def test_a_missing_answer_is_a_lost_connection():
    ours, theirs = socket.socketpair()
    ours.close()
    with theirs, pytest.raises(ConnectionError):
        receive(theirs)
