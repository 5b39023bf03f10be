"""The values that a `ChildCluster` and its child exchange, as CBOR.

A scalar stands for itself. Any other value is a list that starts with the name of its kind.
"""

from __future__ import annotations

import builtins
import os
import socket
from collections.abc import Mapping
from importlib import import_module
from typing import Any, Final

import cbor2

from raftkafka.client import ConsumerRecord, TopicPartition
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.faults.names import error_named
from raftkafka.testing.share_records import SharedRecord

_ROWS: Final = {each.__name__: each for each in (ConsumerRecord, SharedRecord, TopicPartition)}


def send(channel: socket.socket, value: object) -> None:
    """Raises ClusterError, before anything is sent, for a value of an unknown kind."""
    channel.sendall(cbor2.dumps(_plain(value)))
    channel.shutdown(socket.SHUT_WR)


def receive(channel: socket.socket) -> Any:
    """Raises ConnectionError if the other process has not sent a whole value."""
    with channel.makefile("rb") as stream:
        try:
            return _restored(cbor2.loads(stream.read()))
        except cbor2.CBORDecodeEOF:
            raise ConnectionError from None


def _plain(value: Any) -> object:
    match value:
        case ErrorCode():
            return ["code", int(value)]
        case None | int() | float() | str() | bytes():
            return value
        case os.PathLike():
            return os.fspath(value)
        case Mapping():
            return ["dict", *map(_plain, value.items())]
        case list():
            return ["list", *map(_plain, value)]
        case tuple():
            return [type(value).__name__ if type(value) in _ROWS.values() else "tuple", *map(_plain, value)]
        case _ if isinstance(value, type) or callable(getattr(value, "code", None)):  # an error of a Kafka client
            return _plain(error_named(value))
        case RaftKafkaError():
            return ["error", type(value).__module__, type(value).__name__, str(value), _plain(_details(value))]
        case OSError() | TypeError() if type(value).__module__ == "builtins":
            return ["builtin", type(value).__name__, str(value)]
        case Exception():
            return _plain(ClusterError(repr(value)))
    raise ClusterError(f"under gevent the cluster runs in another process, which cannot receive {value!r}")


def _details(error: RaftKafkaError) -> dict[str, object]:
    return {name: each for name, each in vars(error).items() if isinstance(each, int | str | None)}


def _restored(plain: Any) -> Any:
    if not isinstance(plain, list):
        return plain
    kind, items = plain[0], [_restored(each) for each in plain[1:]]
    match kind:
        case "code":
            return ErrorCode(*items)
        case "dict":
            return dict(items)
        case "list":
            return items
        case "tuple":
            return tuple(items)
        case "builtin":
            return getattr(builtins, items[0])(items[1])
        case "error":
            return _error(*items)
    return _ROWS[kind](*items)


def _error(module: str, name: str, message: str, details: Mapping[str, object]) -> RaftKafkaError:
    """The constructors differ, so none is called."""
    kind = getattr(import_module(module), name)
    error: RaftKafkaError = kind.__new__(kind)
    error.args = (message,)
    vars(error).update(details)
    return error
