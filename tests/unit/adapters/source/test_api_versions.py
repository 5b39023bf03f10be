"""Only a list of APIs that comes without an error shows that a source lacks one."""

from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.adapters.source import connection
from raftkafka.adapters.source.connection import BrokerConnection, Options
from raftkafka.client.connection.address import Address
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.links.source_cluster import is_unsupported
from raftkafka.wire.kafka import client as wire

ONLY_ITSELF = [{"key": wire.API_VERSIONS.key, "low": 0, "high": 3}]


@pytest.mark.parametrize("apis", [[], ONLY_ITSELF])
@pytest.mark.parametrize("code", [ErrorCode.NONE, ErrorCode.UNSUPPORTED_VERSION, ErrorCode.UNKNOWN_SERVER_ERROR])
async def test_an_error_in_reply_to_api_versions_is_not_unsupported(monkeypatch, code, apis):
    monkeypatch.setattr(connection.names, "connect", AsyncMock(return_value=(Mock(), Mock())))
    options = Options(security=Mock(login=None), client_id="", timeout_s=60, security_option="")
    broker = BrokerConnection(Address("127.0.0.1", 1), options)
    broker._exchange = AsyncMock(return_value={"error_code": code, "apis": apis})
    with pytest.raises(ApiError) as raised:
        await broker.request(wire.LIST_GROUPS)
    assert is_unsupported(raised.value) == (code is ErrorCode.NONE)
