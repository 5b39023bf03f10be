"""A broker that never answers for groups is told from one that is slow or away."""

import asyncio
from unittest.mock import Mock

import pytest

from raftkafka.client.connection.address import Address
from raftkafka.client.source import brokers, groups, optional, silences
from raftkafka.client.source.connection import Options
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import SourceGroup
from raftkafka.wire.kafka import client as wire


class Broker:
    """Requests for which `holds` is true wait for `released`. `checks` counts those for Metadata."""

    def __init__(self):
        self.holds, self.released = lambda api, fields: api is not wire.METADATA, asyncio.Event()
        self.is_away, self.checks = False, 0

    async def serves(self, api):
        return api is not wire.OFFSET_FETCH_OF_MANY

    async def request(self, api, **fields):
        self.checks += api is wire.METADATA
        if self.is_away and api is wire.METADATA:
            asyncio.get_running_loop().call_soon(self.released.set)
            raise ApiError(ErrorCode.NETWORK_EXCEPTION, "no answer")
        if self.holds(api, fields):
            await self.released.wait()
        return {"error_code": ErrorCode.NONE, "groups": [], "topics": []}

    def close(self):
        pass


@pytest.fixture
def broker(monkeypatch):
    made = Broker()
    made.address = "broker.invalid:1"
    for module in (brokers, groups):
        monkeypatch.setattr(module, "BrokerConnection", lambda *_: made)
    for module in (optional, silences):
        monkeypatch.setattr(module, "PATIENCE_S", 0.01)
        monkeypatch.setattr(module, "GRACE_S", 0.01)
        monkeypatch.setattr(module, "SILENT_S", 0)
    return made


@pytest.fixture
async def source(broker):
    source = groups.Groups([], Options(security=Mock(), client_id="", timeout_s=1, security_option=""))
    source._listed = {1: Address("broker.invalid", 1)}
    yield source
    source.close()


async def test_an_ignored_list_is_a_refusal_until_the_broker_answers(broker, source):
    for _ in range(2):
        with pytest.raises(ApiError, match="does not answer ListGroups") as raised:
            await source.groups(1)
        assert raised.value.code is ErrorCode.INVALID_REQUEST
    broker.released.set()
    await asyncio.sleep(0)
    assert await source.groups(1) == {}


@pytest.mark.parametrize("kind", ["classic", "share"])
async def test_ignored_offsets_are_a_refusal_for_all_groups_at_once(source, kind):
    found = await source.committed({str(each): SourceGroup(1, kind) for each in range(200)})
    assert [each.code for each in found.values()] == [ErrorCode.INVALID_REQUEST] * 200


async def test_a_slow_group_is_waited_for(broker, source):
    def holds(api, fields):
        if fields.get("topics") == []:
            asyncio.get_running_loop().call_later(0.1, broker.released.set)
        return fields.get("group_id") == "large"

    broker.holds = holds
    assert await source.committed({"large": SourceGroup(1)}) == {"large": {}}


async def test_a_broker_that_is_away_is_waited_for(broker, source):
    broker.is_away = True
    assert await source.groups(1) == {}


async def test_a_short_silence_is_waited_for(broker, source, monkeypatch):
    monkeypatch.setattr(silences, "SILENT_S", 3_600)
    listing = asyncio.create_task(source.groups(1))
    while broker.checks < 3 and not listing.done():
        await asyncio.sleep(0)
    broker.released.set()
    assert await listing == {}


@pytest.mark.parametrize("node_id", [1, 2])
async def test_only_the_first_request_for_a_slow_api_is_given_up(broker, source, monkeypatch, node_id):
    monkeypatch.setattr(optional, "SILENT_S", 3_600)
    with pytest.raises(optional.IgnoredError):
        await source._ask(Address("broker.invalid", 1), wire.DESCRIBE_ACLS)
    asyncio.get_running_loop().call_later(0.1, broker.released.set)
    assert await source._ask(Address("broker.invalid", node_id), wire.DESCRIBE_ACLS)
