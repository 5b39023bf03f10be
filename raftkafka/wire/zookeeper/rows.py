"""The row type of the operation table."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from raftkafka.model.frozen import frozen
from raftkafka.model.zookeeper.requests import Answer, Done, Request
from raftkafka.wire.zookeeper.jute import Reader
from raftkafka.wire.zookeeper.op_codes import OpCode


def _empty(_: object) -> bytes:
    """The encoding of a message without a body."""
    return b""


@frozen
class Row:
    """How one operation is read and written. Each writer accepts only the type listed with it.

    By default, the request and the answer have no body.
    """

    code: OpCode
    request: type[Any]
    read_request: Callable[[Reader], Request]
    write_request: Callable[[Any], bytes] = _empty
    answer: type[Any] = Done
    read_answer: Callable[[Reader], Answer] = lambda _: Done()
    write_answer: Callable[[Any], bytes] = _empty
