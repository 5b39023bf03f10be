"""Operations about the connection: ping, closeSession, auth, whoAmI, sasl, reconfig."""

from __future__ import annotations

from typing import Final

from raftkafka.model.zookeeper import requests
from raftkafka.wire.zookeeper.jute import INT32, INT64, Reader, buffer, string
from raftkafka.wire.zookeeper.op_codes import OpCode
from raftkafka.wire.zookeeper.records import read_identities, read_stat, write_identities, write_stat
from raftkafka.wire.zookeeper.rows import Row


def _read_auth(reader: Reader) -> requests.Auth:
    reader.int32()  # the auth type, which has only one value
    return requests.Auth(scheme=reader.string(), auth=reader.buffer() or b"")


def _read_reconfig(reader: Reader) -> requests.Reconfig:
    return requests.Reconfig(
        joining=reader.string(), leaving=reader.string(), new_members=reader.string(), config_id=reader.int64()
    )


def _write_reconfig(request: requests.Reconfig) -> bytes:
    names = string(request.joining) + string(request.leaving) + string(request.new_members)
    return names + INT64.pack(request.config_id)


ROWS: Final = (
    Row(code=OpCode.PING, request=requests.Ping, read_request=lambda _: requests.Ping()),
    Row(code=OpCode.CLOSE_SESSION, request=requests.CloseSession, read_request=lambda _: requests.CloseSession()),
    Row(
        code=OpCode.AUTH,
        request=requests.Auth,
        read_request=_read_auth,
        write_request=lambda request: INT32.pack(0) + string(request.scheme) + buffer(request.auth),
    ),
    Row(
        code=OpCode.WHO_AM_I,
        request=requests.WhoAmI,
        read_request=lambda _: requests.WhoAmI(),
        answer=requests.WhoAmIResult,
        read_answer=lambda reader: requests.WhoAmIResult(identities=read_identities(reader)),
        write_answer=lambda result: write_identities(result.identities),
    ),
    Row(
        code=OpCode.SASL,
        request=requests.Sasl,
        read_request=lambda reader: requests.Sasl(token=reader.buffer()),
        write_request=lambda request: buffer(request.token),
        answer=requests.SaslResult,
        read_answer=lambda reader: requests.SaslResult(token=reader.buffer()),
        write_answer=lambda result: buffer(result.token),
    ),
    Row(
        code=OpCode.RECONFIG,
        request=requests.Reconfig,
        read_request=_read_reconfig,
        write_request=_write_reconfig,
        answer=requests.ReconfigResult,
        read_answer=lambda reader: requests.ReconfigResult(data=reader.buffer(), stat=read_stat(reader)),
        write_answer=lambda result: buffer(result.data) + write_stat(result.stat),
    ),
)
