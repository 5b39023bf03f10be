"""The API versions that a broker advertises to Kafka clients are decoded unchanged."""

from __future__ import annotations

import asyncio
import contextlib

import pytest

from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.model.features import GROUP_VERSION, METADATA_VERSION, SHARE_VERSION, SUPPORTED, TRANSACTION_VERSION
from raftkafka.operations.kafka_scripts.broker_api_versions import table
from raftkafka.operations.kafka_scripts.kafka_versions import Served, decoded, served_by
from raftkafka.wire.kafka.apis import VERSIONS
from raftkafka.wire.kafka.session import _api_versions_response


def test_apis_and_features_of_an_answer() -> None:
    level = SUPPORTED.highest
    served = decoded(_api_versions_response(4, ErrorCode.NONE, level))
    assert served.apis == VERSIONS
    assert served.supported == {
        METADATA_VERSION: (SUPPORTED.lowest, SUPPORTED.highest),
        TRANSACTION_VERSION: (0, 2),
        GROUP_VERSION: (0, 1),
        SHARE_VERSION: (0, 2),
    }
    assert served.finalized == {
        METADATA_VERSION: (level, level),
        TRANSACTION_VERSION: (2, 2),
        GROUP_VERSION: (1, 1),
        SHARE_VERSION: (2, 2),
    }
    assert served.epoch == level


def test_a_cluster_without_a_level_has_no_finalized_features() -> None:
    served = decoded(_api_versions_response(3, ErrorCode.NONE, 0))
    assert (served.finalized, served.epoch) == ({}, None)


def test_refusals_and_torn_answers_are_named() -> None:
    whole = _api_versions_response(3, ErrorCode.NONE, 1)
    with pytest.raises(ProtocolError):
        decoded(whole[:50])
    with pytest.raises(ProtocolError, match="error 42"):
        decoded(_api_versions_response(3, ErrorCode.INVALID_REQUEST, 1))


def test_a_line_for_each_api() -> None:
    apis = {0: (0, 99), 3: (98, 99), 18: (0, 0), 999: (1, 2)}
    lines = table(Served(apis=apis, supported={}, finalized={}, epoch=None)).splitlines()
    assert lines[0] == f"\tProduce(0): 0 to 99 [usable: {VERSIONS[0][1]}],"
    assert "\tMetadata(3): 98 to 99 [unusable]," in lines
    assert "\tApiVersions(18): 0 [usable: 0]," in lines
    assert "\tEndTxn(26): UNSUPPORTED," in lines
    assert lines[-1] == "\tUNKNOWN(999): 1 to 2"


@pytest.mark.parametrize(
    ("answer", "said"),
    [
        (b"", "has closed the connection"),
        (b"HTTP/1.1 400 Bad Request", "does not speak Kafka's protocol"),
        (None, "has not answered within 0.05 s"),
    ],
)
async def test_other_servers_are_told_apart(answer: bytes | None, said: str) -> None:
    served = asyncio.Event()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if answer is None:
            await reader.read()  # until the client gives up
        else:
            await reader.read(1)
            writer.write(answer)
        writer.close()
        with contextlib.suppress(OSError):  # the client may have closed it with bytes that it has not read
            await writer.wait_closed()
        served.set()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        host, port = server.sockets[0].getsockname()
        with pytest.raises((OSError, ProtocolError), match=f"{host}:{port} {said}"):
            await served_by(host, port, timeout_s=0.05 if answer is None else 60)
        await served.wait()
