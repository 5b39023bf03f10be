"""Read operations: exists, getData, getChildren in both forms, getACL, getEphemerals, getAllChildrenNumber, sync."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.zookeeper import requests
from raftkafka.model.zookeeper.requests import Exists, GetChildren, GetChildrenResult, GetData, GetDataResult
from raftkafka.wire.zookeeper.jute import INT32, boolean, buffer, string, strings
from raftkafka.wire.zookeeper.op_codes import OpCode
from raftkafka.wire.zookeeper.records import read_acl, read_stat, write_acl, write_stat
from raftkafka.wire.zookeeper.rows import Row


def _write_path_and_watch(request: Exists | GetData | GetChildren) -> bytes:
    return string(request.path) + boolean(request.watch)


def _write_get_children2_result(result: GetChildrenResult) -> bytes:
    assert result.stat is not None, "getChildren2 is answered with the node's Stat"
    return strings(result.children) + write_stat(result.stat)


def _write_path(request: Any) -> bytes:
    return string(request.path)


ROWS: Final = (
    Row(
        code=OpCode.EXISTS,
        request=Exists,
        read_request=lambda reader: Exists(path=reader.path(), watch=reader.boolean()),
        write_request=_write_path_and_watch,
        answer=requests.ExistsResult,
        read_answer=lambda reader: requests.ExistsResult(stat=read_stat(reader)),
        write_answer=lambda result: write_stat(result.stat),
    ),
    Row(
        code=OpCode.GET_DATA,
        request=GetData,
        read_request=lambda reader: GetData(path=reader.path(), watch=reader.boolean()),
        write_request=_write_path_and_watch,
        answer=GetDataResult,
        read_answer=lambda reader: GetDataResult(data=reader.buffer(), stat=read_stat(reader)),
        write_answer=lambda result: buffer(result.data) + write_stat(result.stat),
    ),
    Row(
        code=OpCode.GET_CHILDREN,
        request=GetChildren,
        read_request=lambda reader: GetChildren(path=reader.path(), watch=reader.boolean()),
        write_request=_write_path_and_watch,
        answer=GetChildrenResult,
        read_answer=lambda reader: GetChildrenResult(children=reader.strings()),
        write_answer=lambda result: strings(result.children),
    ),
    Row(
        code=OpCode.GET_CHILDREN2,
        request=GetChildren,
        read_request=lambda reader: GetChildren(path=reader.path(), watch=reader.boolean(), with_stat=True),
        write_request=_write_path_and_watch,
        answer=GetChildrenResult,
        read_answer=lambda reader: GetChildrenResult(children=reader.strings(), stat=read_stat(reader)),
        write_answer=_write_get_children2_result,
    ),
    Row(
        code=OpCode.GET_ACL,
        request=requests.GetAcl,
        read_request=lambda reader: requests.GetAcl(path=reader.path()),
        write_request=_write_path,
        answer=requests.GetAclResult,
        read_answer=lambda reader: requests.GetAclResult(acl=read_acl(reader), stat=read_stat(reader)),
        write_answer=lambda result: write_acl(result.acl) + write_stat(result.stat),
    ),
    Row(
        code=OpCode.GET_EPHEMERALS,
        request=requests.GetEphemerals,
        read_request=lambda reader: requests.GetEphemerals(prefix=reader.string()),
        write_request=lambda request: string(request.prefix),
        answer=requests.GetEphemeralsResult,
        read_answer=lambda reader: requests.GetEphemeralsResult(paths=reader.strings()),
        write_answer=lambda result: strings(result.paths),
    ),
    Row(
        code=OpCode.GET_ALL_CHILDREN_NUMBER,
        request=requests.GetAllChildrenNumber,
        read_request=lambda reader: requests.GetAllChildrenNumber(path=reader.path()),
        write_request=_write_path,
        answer=requests.GetAllChildrenNumberResult,
        read_answer=lambda reader: requests.GetAllChildrenNumberResult(count=reader.int32()),
        write_answer=lambda result: INT32.pack(result.count),
    ),
    Row(
        code=OpCode.SYNC,
        request=requests.Sync,
        read_request=lambda reader: requests.Sync(path=reader.string()),
        write_request=_write_path,
        answer=requests.SyncResult,
        read_answer=lambda reader: requests.SyncResult(path=reader.string()),
        write_answer=_write_path,
    ),
)
