"""Identifies the node that opened a connection, so that a proxy can hold up its traffic.

Pure. A node names itself in its first message: in the authentication on the Raft port (see `wire.node_auth`),
and in the client id on the client port. Any other connection counts as a stranger and is never held up.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable
from typing import Final

from raftkafka.model.encoding import cbor
from raftkafka.model.errors import ProtocolError
from raftkafka.wire.node_auth import MESSAGE_MAX_BYTES
from raftkafka.wire.session import PREFACE

STRANGER: Final = -1
"""A client, or bytes that identify no node."""

Identify = Callable[[bytes], int | None]
"""Maps the bytes received so far to a node id or STRANGER. Returns None if it needs more bytes."""

_HEADER_MAX_BYTES: Final = 4_096
"""The largest header of a node's first request. Clients may send larger ones."""
_RAFT_LENGTH: Final = struct.Struct("<I")
_FRAME_HEAD: Final = struct.Struct(">II")
_NODE: Final = re.compile(r"node-(\d{1,9})")


def raft_caller(received: bytes) -> int | None:
    if len(received) < _RAFT_LENGTH.size:
        return None
    (length,) = _RAFT_LENGTH.unpack_from(received)
    if length > MESSAGE_MAX_BYTES:
        return STRANGER
    message = received[_RAFT_LENGTH.size : _RAFT_LENGTH.size + length]
    if len(message) < length:
        return None
    fields = _array(message)
    return fields[0] if fields and isinstance(fields[0], int) and fields[0] >= 0 else STRANGER


def client_caller(received: bytes) -> int | None:
    if not received.startswith(PREFACE[: len(received)]):
        return STRANGER
    start = len(PREFACE) + _FRAME_HEAD.size
    if len(received) < start:
        return None
    _, header_bytes = _FRAME_HEAD.unpack_from(received, len(PREFACE))
    if header_bytes > _HEADER_MAX_BYTES:
        return STRANGER
    header = received[start : start + header_bytes]
    if len(header) < header_bytes:
        return None
    fields = _array(header)
    named = _NODE.fullmatch(fields[3]) if len(fields) > 3 and isinstance(fields[3], str) else None
    return int(named[1]) if named else STRANGER


def _array(message: bytes) -> list[object]:
    try:
        value = cbor.decode(message, size_max=_HEADER_MAX_BYTES)
    except ProtocolError:
        return []
    return value if isinstance(value, list) else []
