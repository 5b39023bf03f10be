"""ChangeZnodes (10003): a change uses ZooKeeper's encoding, with its opcode in the header and its record after it."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.api.znodes import ChangeZnodes, ChangeZnodesResponse
from raftkafka.model.encoding.fields import Int32
from raftkafka.model.encoding.shape import Field, Shape, field_of, malformed
from raftkafka.model.zookeeper.ops import Check, Create, Delete, Multi, SetAcl, SetData
from raftkafka.wire.native.codec import Buffer, without_records
from raftkafka.wire.zookeeper.jute import Reader
from raftkafka.wire.zookeeper.operations import ROWS, code_of

_CHANGES: Final = (Create, Delete, SetData, SetAcl, Check, Multi)
_REQUEST: Final = Shape(ChangeZnodes, change=Field("int32", code_of, field_of(Int32).decode))


def _encode(request: ChangeZnodes) -> tuple[object, list[Buffer]]:
    return _REQUEST.encode(request), [ROWS[code_of(request.change)].write_request(request.change)]


def _decode(body: object, records: memoryview) -> ChangeZnodes:
    request = _REQUEST.decode(body)
    row = ROWS.get(request.change)  # type: ignore[call-overload]  # the code, until its record has been read
    if row is None or row.request not in _CHANGES:
        malformed(f"operation {request.change} is not a write")
    return replace(request, change=row.read_request(Reader(bytes(records))))


API: Final = replace(
    without_records(_REQUEST, Shape(ChangeZnodesResponse)), decode_request=_decode, encode_request=_encode
)
