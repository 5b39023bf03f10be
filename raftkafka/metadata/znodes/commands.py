"""The ZooKeeper commands and their encoding: a part of `metadata.commands`.

Pure. An operation's result is known only when it is applied. Every node computes the same result, and the
broker that holds the session reads it there (`Applied.outcomes`).
"""

from __future__ import annotations

from dataclasses import field
from typing import Any, Final

from raftkafka.metadata.command_types import command_type
from raftkafka.model.encoding.fields import SessionId
from raftkafka.model.ids import NO_NODE, NodeId, RaftIndex
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper.acl import Acl, Identity
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import Check, Create, Delete, Multi, Operation, SetAcl, SetData, SingleOp
from raftkafka.model.zookeeper.sessions import NO_SESSION

OPERATION_BYTES_MAX: Final = (1 << 20) - 1_024
"""Maximum size of a ChangeZnodes, so that it fits in a Raft entry with the timestamp. Apart from that margin, it equals
ZooKeeper's `jute.maxbuffer` (0xfffff bytes per request).
"""


@command_type(40)
class CreateZkSession:
    """A client has connected to the broker `node_id`; `password` are 16 random bytes, `timeout_ms` has been negotiated."""

    session_id: SessionId
    password: bytes = field(repr=False)
    timeout_ms: int
    node_id: NodeId


@command_type(41)
class MoveZkSession:
    """A client has connected again, perhaps to another broker. Refused unless it knows the password."""

    session_id: SessionId
    password: bytes = field(repr=False)
    timeout_ms: int
    node_id: NodeId


@command_type(42)
class EndZkSession:
    """Removes a closed or expired session and its ephemeral nodes. Refused unless `attached` is still its latest
    attachment, so a client that reconnected in time keeps its session.
    """

    session_id: SessionId
    attached: RaftIndex


@command_type(43)
class ChangeZnodes:
    """An operation from a session on the broker `node_id`, which numbered it `cxid` and verified its `identities`. With
    NO_SESSION, it comes from the cluster itself, which may change any node.
    """

    session_id: int = NO_SESSION
    cxid: int = 0
    node_id: NodeId = NO_NODE
    identities: tuple[Identity, ...] = ()
    operation: Operation


ZnodeCommand = CreateZkSession | MoveZkSession | EndZkSession | ChangeZnodes


def pack_change(each: ChangeZnodes) -> list[object]:
    identities = [(who.scheme, who.id) for who in each.identities]
    operation = each.operation
    singles = [_packed(single) for single in sliced(operation.operations)] if isinstance(operation, Multi) else None
    packed = singles if isinstance(operation, Multi) else _packed(operation)
    return [each.session_id, each.cxid, each.node_id, identities, isinstance(operation, Multi), packed]


def unpack_change(*fields: Any) -> ChangeZnodes:
    session_id, cxid, node_id, identities, multi, packed = fields
    operation: Operation
    if _typed(bool, multi):
        operation = Multi(operations=tuple([_operation(*each) for each in sliced(packed)]))
    else:
        operation = _operation(*packed)
    return ChangeZnodes(
        session_id=session_of(session_id),
        cxid=_typed(int, cxid),
        node_id=_typed(int, node_id),
        identities=tuple([Identity(scheme=_typed(str, scheme), id=_typed(str, who)) for scheme, who in identities]),
        operation=operation,
    )


def session_of(value: Any) -> int:
    """NO_SESSION, or a session id. Negative numbers mark containers and times to live, see `model.zookeeper.modes`."""
    if not NO_SESSION <= _typed(int, value) < 1 << 63:
        raise ValueError("a session id has 63 bits")
    return int(value)


def pack_acl(acl: tuple[Acl, ...]) -> list[tuple[int, str, str]]:
    return [(each.perms, each.scheme, each.id) for each in acl]


def unpack_acl(packed: Any) -> tuple[Acl, ...]:
    return tuple(
        [
            Acl(perms=_typed(int, perms), scheme=_typed(str, scheme), id=_typed(str, who))
            for perms, scheme, who in packed
        ]
    )


_CREATE, _DELETE, _SET_DATA, _SET_ACL, _CHECK = range(5)


def _packed(operation: SingleOp) -> tuple[object, ...]:
    match operation:
        case Create():
            return (
                _CREATE,
                operation.path,
                operation.data,
                pack_acl(operation.acl),
                operation.mode.value,
                operation.ttl_ms,
                operation.with_stat,
            )
        case Delete():
            return (_DELETE, operation.path, operation.version)
        case SetData():
            return (_SET_DATA, operation.path, operation.data, operation.version)
        case SetAcl():
            return (_SET_ACL, operation.path, pack_acl(operation.acl), operation.version)
        case Check():
            return (_CHECK, operation.path, operation.version)


def _operation(kind: Any, path: Any, *fields: Any) -> SingleOp:
    _typed(str, path)
    if kind == _CREATE:
        data, acl, mode, ttl_ms, with_stat = fields
        return Create(
            path=path,
            data=_data(data),
            acl=unpack_acl(acl),
            mode=CreateMode(_typed(int, mode)),
            ttl_ms=_typed(int, ttl_ms),
            with_stat=_typed(bool, with_stat),
        )
    if kind == _SET_DATA:
        data, version = fields
        return SetData(path=path, data=_data(data), version=_typed(int, version))
    if kind == _SET_ACL:
        acl, version = fields
        return SetAcl(path=path, acl=unpack_acl(acl), version=_typed(int, version))
    (version,) = fields
    if kind == _DELETE:
        return Delete(path=path, version=_typed(int, version))
    if kind == _CHECK:
        return Check(path=path, version=_typed(int, version))
    raise ValueError(f"unknown operation {kind}")


def _data(value: Any) -> bytes | None:
    return None if value is None else bytes(_typed(bytes, value))


def _typed(kind: type[Any], value: Any) -> Any:
    if type(value) is not kind:
        raise TypeError(f"expected {kind.__name__}, found {type(value).__name__}")
    return value
