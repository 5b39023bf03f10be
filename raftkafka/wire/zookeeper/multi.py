"""multi and multiRead: several operations, each with its own header, followed by an end marker.

Invariant: the two kinds do not mix.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable
from typing import Any, Final

from raftkafka.model.slices import pause, sliced_rows
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.ops import Create, CreateResult, ErrorResult, Multi, MultiResult
from raftkafka.model.zookeeper.requests import MultiRead, MultiReadResult
from raftkafka.wire.zookeeper import changes, reads
from raftkafka.wire.zookeeper.jute import INT32, MarshallingError, Reader, TooManyError
from raftkafka.wire.zookeeper.op_codes import ERROR_RESULT, OpCode
from raftkafka.wire.zookeeper.rows import Row

OPERATIONS_MAX: Final = 5_000
"""Maximum operations in a multi or multiRead. A multi is atomic, so later changes wait for it on every node."""

_HEADER: Final = struct.Struct(">i?i")
_END: Final = _HEADER.pack(-1, True, -1)
_NO_ERROR: Final = -1

_Reading = Callable[[Reader], Any]
_SINGLES: Final = {row.code: row for row in (*changes.ROWS, *reads.ROWS)}
_CHANGES: Final[dict[int, _Reading]] = {
    row.code: row.read_request for row in changes.ROWS if row.code is not OpCode.SET_ACL
}
_READS: Final[dict[int, _Reading]] = {
    code: _SINGLES[code].read_request for code in (OpCode.GET_DATA, OpCode.GET_CHILDREN)
}
_CODES: Final = {
    kind: row.code
    for row in _SINGLES.values()
    if row.code in _CHANGES or row.code in _READS
    for kind in (row.request, row.answer)
}


def error_result(number: int) -> ErrorResult:
    try:
        return ErrorResult(code=ZkErrorCode(number))
    except ValueError:
        raise MarshallingError(f"unknown error code {number}") from None


def _read_error(reader: Reader) -> ErrorResult:
    return error_result(reader.int32())


def _result_readers(*codes: OpCode) -> dict[int, _Reading]:
    return {ERROR_RESULT: _read_error, **{code: _SINGLES[code].read_answer for code in codes}}


_CHANGED: Final = _result_readers(OpCode.CREATE, OpCode.CREATE2, OpCode.DELETE, OpCode.SET_DATA, OpCode.CHECK)
_READ: Final = _result_readers(OpCode.GET_DATA, OpCode.GET_CHILDREN)


def _read_all(reader: Reader, known: dict[int, _Reading]) -> tuple[Any, ...]:
    found: list[Any] = []
    while True:
        code, over, _ = reader.fields(_HEADER)
        if over:
            return tuple(found)
        if code not in known:
            raise MarshallingError(f"operation {code} is not allowed in a multi of this kind")
        if len(found) == OPERATIONS_MAX:
            raise TooManyError(f"more than {OPERATIONS_MAX} operations in one multi")
        found.append(known[code](reader))
        pause()


def _code_of(part: object) -> OpCode:
    """The code of an operation or a result within a multi."""
    if isinstance(part, Create):
        return changes.create_code(part)
    if isinstance(part, CreateResult):
        # One code for the forms with a Stat, as ZooKeeper has it.
        return OpCode.CREATE if part.stat is None else OpCode.CREATE2
    if type(part) not in _CODES:
        raise ValueError("setACL is not allowed in a multi")
    return _CODES[type(part)]


def _write_operations(operations: Iterable[object]) -> bytes:
    coded = [(_code_of(each), each) for each in operations]
    parts = [_HEADER.pack(code, False, _NO_ERROR) + _SINGLES[code].write_request(each) for code, each in coded]
    return b"".join(parts) + _END


def _write_results(answer: MultiResult | MultiReadResult) -> bytes:
    parts: list[bytes] = []
    for result in sliced_rows(answer.results):
        if isinstance(result, ErrorResult):
            parts.append(_HEADER.pack(ERROR_RESULT, False, result.code) + INT32.pack(result.code))
        else:
            code = _code_of(result)
            parts.append(_HEADER.pack(code, False, 0) + _SINGLES[code].write_answer(result))
    return b"".join(parts) + _END


ROWS: Final = (
    Row(
        code=OpCode.MULTI,
        request=Multi,
        read_request=lambda reader: Multi(operations=_read_all(reader, _CHANGES)),
        write_request=lambda multi: _write_operations(multi.operations),
        answer=MultiResult,
        read_answer=lambda reader: MultiResult(results=_read_all(reader, _CHANGED)),
        write_answer=_write_results,
    ),
    Row(
        code=OpCode.MULTI_READ,
        request=MultiRead,
        read_request=lambda reader: MultiRead(reads=_read_all(reader, _READS)),
        write_request=lambda multi: _write_operations(multi.reads),
        answer=MultiReadResult,
        read_answer=lambda reader: MultiReadResult(results=_read_all(reader, _READ)),
        write_answer=_write_results,
    ),
)
