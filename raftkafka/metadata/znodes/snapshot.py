"""The tree and its sessions as bytes: a part of a metadata snapshot.

Pure. `[[session...], [node...]]`; an access control list that is open to everybody, as almost all are, is
null. Derived state (ephemerals, sizes) is recomputed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from operator import attrgetter
from typing import Any, Final

from raftkafka.metadata.znodes.commands import pack_acl, session_of, unpack_acl
from raftkafka.metadata.znodes.sorted_map import SortedMap
from raftkafka.metadata.znodes.tree import Session, Znode, Znodes, indexed, key_of, path_of
from raftkafka.model.encoding import cbor
from raftkafka.model.zookeeper.acl import OPEN_ACL

BYTES_PER_PIECE: Final = 64 << 10

_NUMBERS: Final = (
    "czxid",
    "mzxid",
    "pzxid",
    "ctime_ms",
    "mtime_ms",
    "version",
    "aversion",
    "creations",
    "child_count",
    "owner",
)
"""The stored fields of a node that follow its path, its data and its access control list."""
_numbers_of: Final = attrgetter(*_NUMBERS)


def pieces(znodes: Znodes, array_header: Callable[[int], bytes]) -> Iterator[bytes]:
    """The bytes, a piece of about BYTES_PER_PIECE at a time; a node with more data makes a larger one."""
    yield array_header(2) + cbor.encode([_packed_session(each) for each in znodes.sessions.values()])
    gathered, size = [array_header(len(znodes.nodes))], 0
    for key, node in znodes.nodes.items():
        gathered.append(cbor.encode(_packed_node(path_of(key), node)))
        size += len(gathered[-1])
        if size >= BYTES_PER_PIECE:
            yield b"".join(gathered)
            gathered, size = [], 0
    yield b"".join(gathered)


def unpacked(packed: Any) -> Znodes:
    """The inverse of `pieces`, given the decoded value. Raises ValueError or TypeError for invalid input."""
    sessions, nodes = packed
    return indexed(
        SortedMap(_nodes(nodes)),
        SortedMap([(session.session_id, session) for session in [_session(*each) for each in sessions]]),
    )


def _packed_session(session: Session) -> tuple[object, ...]:
    return (session.session_id, session.password, session.timeout_ms, session.node_id, session.attached)


def _session(session_id: Any, password: Any, timeout_ms: Any, node_id: Any, attached: Any) -> Session:
    session_of(session_id)  # raises for an invalid id
    return Session(session_id=session_id, password=password, timeout_ms=timeout_ms, node_id=node_id, attached=attached)


def _packed_node(path: str, node: Znode) -> tuple[object, ...]:
    return path, node.data, None if node.acl == OPEN_ACL else pack_acl(node.acl), *_numbers_of(node)


def _nodes(packed: Iterable[Any]) -> Iterator[tuple[str, Znode]]:
    for path, data, acl, *numbers in packed:
        named = dict(zip(_NUMBERS, numbers, strict=True))
        if "\0" in path:
            raise ValueError(f"{path!r} is not a valid path")
        yield key_of(path), Znode(data=data, acl=OPEN_ACL if acl is None else unpack_acl(acl), **named)
