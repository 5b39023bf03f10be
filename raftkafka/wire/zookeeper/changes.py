"""Operations that change the tree: create in its four forms, delete, setData, setACL, check."""

from __future__ import annotations

from functools import partial
from typing import Final

from raftkafka.model.zookeeper import ops
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import Check, Create, CreateResult, Delete, SetAcl, SetData
from raftkafka.wire.zookeeper.jute import INT32, INT64, Reader, UnknownModeError, buffer, string
from raftkafka.wire.zookeeper.op_codes import OpCode
from raftkafka.wire.zookeeper.records import read_acl, read_stat, write_acl, write_stat
from raftkafka.wire.zookeeper.rows import Row

_MODES: Final = {mode.value: mode for mode in CreateMode}


def create_code(request: Create) -> OpCode:
    """Which of the four create opcodes carries this request."""
    if not request.with_stat:
        return OpCode.CREATE
    if request.mode.ttl or request.ttl_ms != ops.NO_TTL:
        return OpCode.CREATE_TTL  # even if mode and TTL conflict, so that the server rejects it
    return OpCode.CREATE_CONTAINER if request.mode.container else OpCode.CREATE2


def _read_create(reader: Reader, *, with_stat: bool, with_ttl: bool) -> Create:
    """ZooKeeper takes the node type from the mode, in createContainer too."""
    path, data, acl, flags = reader.path(), reader.buffer(), read_acl(reader), reader.int32()
    ttl_ms = reader.int64() if with_ttl else ops.NO_TTL
    mode = _MODES.get(flags)
    if mode is None:
        raise UnknownModeError(f"unknown create mode {flags}")
    return Create(path=path, data=data, acl=acl, mode=mode, ttl_ms=ttl_ms, with_stat=with_stat)


def _write_create(request: Create) -> bytes:
    body = string(request.path) + buffer(request.data) + write_acl(request.acl) + INT32.pack(request.mode)
    return body + INT64.pack(request.ttl_ms) if create_code(request) is OpCode.CREATE_TTL else body


def _write_create_result(result: CreateResult) -> bytes:
    return string(result.path) if result.stat is None else string(result.path) + write_stat(result.stat)


def _write_path_and_version(request: Delete | Check) -> bytes:
    return string(request.path) + INT32.pack(request.version)


ROWS: Final = (
    Row(
        code=OpCode.CREATE,
        request=Create,
        read_request=partial(_read_create, with_stat=False, with_ttl=False),
        write_request=_write_create,
        answer=CreateResult,
        read_answer=lambda reader: CreateResult(path=reader.string()),
        write_answer=lambda result: string(result.path),
    ),
    *(
        Row(
            code=code,
            request=Create,
            read_request=partial(_read_create, with_stat=True, with_ttl=code is OpCode.CREATE_TTL),
            write_request=_write_create,
            answer=CreateResult,
            read_answer=lambda reader: CreateResult(path=reader.string(), stat=read_stat(reader)),
            write_answer=_write_create_result,
        )
        for code in (OpCode.CREATE2, OpCode.CREATE_CONTAINER, OpCode.CREATE_TTL)
    ),
    Row(
        code=OpCode.DELETE,
        request=Delete,
        read_request=lambda reader: Delete(path=reader.path(), version=reader.int32()),
        write_request=_write_path_and_version,
        answer=ops.DeleteResult,
        read_answer=lambda _: ops.DeleteResult(),
    ),
    Row(
        code=OpCode.SET_DATA,
        request=SetData,
        read_request=lambda reader: SetData(path=reader.string(), data=reader.buffer(), version=reader.int32()),
        write_request=lambda request: string(request.path) + buffer(request.data) + INT32.pack(request.version),
        answer=ops.SetDataResult,
        read_answer=lambda reader: ops.SetDataResult(stat=read_stat(reader)),
        write_answer=lambda result: write_stat(result.stat),
    ),
    Row(
        code=OpCode.SET_ACL,
        request=SetAcl,
        read_request=lambda reader: SetAcl(path=reader.string(), acl=read_acl(reader), version=reader.int32()),
        write_request=lambda request: string(request.path) + write_acl(request.acl) + INT32.pack(request.version),
        answer=ops.SetAclResult,
        read_answer=lambda reader: ops.SetAclResult(stat=read_stat(reader)),
        write_answer=lambda result: write_stat(result.stat),
    ),
    Row(
        code=OpCode.CHECK,
        request=Check,
        read_request=lambda reader: Check(path=reader.string(), version=reader.int32()),
        write_request=_write_path_and_version,
        answer=ops.CheckResult,
        read_answer=lambda _: ops.CheckResult(),
    ),
)
