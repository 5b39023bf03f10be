"""The offsets of many groups are read on a bounded number of connections, and a group fails alone."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.adapters.source import groups as module
from raftkafka.adapters.source import retrials
from raftkafka.adapters.source.connection import Options
from raftkafka.adapters.source.groups import LANES_MAX, RESPONSE_BYTES, Groups
from raftkafka.client.connection.address import Address
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import Leader, SourceGroup, SourceTopic
from raftkafka.wire.kafka import client as wire

SILENCE = ApiError(ErrorCode.NETWORK_EXCEPTION, "the broker does not answer")


class Broker:
    """Stands in for the connections to one broker. `requests` has the names in each request."""

    def __init__(self):
        self.names_many = False
        self.accepted = LANES_MAX
        self.metadata, self.held = {}, {}
        self.failure = lambda names: None
        self.requests, self.opened, self.busy, self.most_busy = [], 0, 0, 0

    def connect(self, address, options):
        self.opened += 1
        is_refused = self.opened > self.accepted

        async def serves(api):
            if is_refused:
                raise SILENCE
            return self.names_many or api is not wire.OFFSET_FETCH_OF_MANY

        return Mock(serves=serves, request=self.request)

    async def request(self, api, *, groups=(), group_id=None, **_):
        names = [each["group_id"] for each in groups] or [group_id]
        self.requests.append(names)
        self.busy += 1
        self.most_busy = max(self.most_busy, self.busy)
        await (self.held[names[0]].wait() if names[0] in self.held else asyncio.sleep(0))
        self.busy -= 1
        if error := self.failure(names):
            raise error
        if api is wire.LIST_GROUPS:
            return {"error_code": ErrorCode.NONE, "groups": []}
        answers = [self._answer(each) for each in names]
        return {"groups": answers} if groups else answers[0]

    def _answer(self, name):
        row = {"partition": 0, "committed_offset": 7, "start_offset": 7, "error_code": ErrorCode.NONE}
        topic = {"name": "t", "topic_name": "t", "partitions": [row | {"metadata": self.metadata.get(name)}]}
        return {"group_id": name, "error_code": ErrorCode.NONE, "topics": [topic]}


@pytest.fixture
def broker(monkeypatch):
    made = Broker()
    monkeypatch.setattr(module, "BrokerConnection", made.connect)
    return made


@pytest.fixture
def source(broker):
    source = Groups([], Options(security=Mock(), client_id="", timeout_s=1, security_option=""))
    source._listed = {node: Address("broker.invalid", node) for node in (1, 2)}
    topics = {"t": SourceTopic(name="t", leaders=(Leader(1, 0),))}
    source.metadata = AsyncMock(return_value=Mock(topics=topics))
    return source


@pytest.fixture
def failed(source):
    """Reads the groups "0", "1" and so on, and returns those that have failed."""

    async def failed(count, kind="classic", nodes=1):
        found = await source.committed({str(each): SourceGroup(1 + each % nodes, kind) for each in range(count)})
        errors = [name for name, each in found.items() if isinstance(each, ApiError)]
        assert all(each["t", 0][0] == 7 for name, each in found.items() if name not in errors)
        return errors

    return failed


@pytest.mark.parametrize(("kind", "nodes"), [("classic", 1), ("share", 1), ("classic", 2)])
async def test_requests_that_name_one_group_share_all_lanes(broker, failed, kind, nodes):
    assert await failed(200, kind, nodes) == []
    assert broker.opened == broker.most_busy == LANES_MAX


async def test_a_few_requests_need_one_connection(broker, failed):
    broker.names_many = True
    assert await failed(250) == []
    assert (broker.opened, list(map(len, broker.requests))) == (1, [100, 100, 50])


async def test_a_broker_that_limits_its_connections_is_read_on_those_that_it_accepts(broker, failed):
    broker.accepted = 2
    assert await failed(100) == []


async def test_a_silent_broker_costs_one_timeout_on_each_lane(broker, failed):
    broker.failure = lambda _: SILENCE
    assert len(await failed(200)) == 200
    assert len(broker.requests) == LANES_MAX


@pytest.mark.parametrize("names_many", [False, True])
async def test_a_group_whose_request_is_never_answered_fails_alone_from_then_on(broker, failed, names_many):
    broker.names_many, broker.failure = names_many, lambda names: SILENCE if "0" in names else None
    assert [await failed(3) for _ in range(3)] == [["0", "1", "2"], ["0"], ["0"]]


async def test_the_others_do_not_wait_while_a_failed_group_is_tried_again(broker, failed, monkeypatch):
    monkeypatch.setattr(retrials, "WAIT_S", 0)
    broker.failure = lambda names: SILENCE if "2" in names else None
    assert await failed(3) == ["2"]
    broker.failure, broker.held["2"] = lambda _: None, asyncio.Event()
    assert await failed(3) == await failed(3) == ["2"]
    assert broker.requests.count(["2"]) == 2
    broker.held["2"].set()
    await failed(3)
    assert await failed(3) == []


async def test_a_broker_that_has_not_listed_its_groups_is_not_waited_for_again(broker, source, monkeypatch):
    monkeypatch.setattr(retrials, "WAIT_S", 0)
    broker.failure = lambda _: SILENCE
    for _ in range(3):
        with pytest.raises(ApiError, match="does not answer"):
            await source.groups(1)
        broker.failure, broker.held[None] = lambda _: None, broker.held.get(None) or asyncio.Event()
    broker.held[None].set()
    await asyncio.gather(*source._retrials._running.values())
    assert await source.groups(1) == {}


async def test_a_response_that_is_too_large_is_asked_for_group_by_group(broker, failed):
    too_large = ApiError(ErrorCode.MESSAGE_TOO_LARGE)
    broker.names_many, broker.failure = True, lambda names: too_large if "1" in names else None
    assert await failed(3) == ["1"]
    assert broker.requests[:4] == [["0", "1", "2"], ["0"], ["1"], ["1"]]


async def test_groups_that_are_known_to_be_large_do_not_share_a_response(broker, failed):
    broker.names_many, broker.metadata = True, dict.fromkeys("01", "m" * (RESPONSE_BYTES // 2))
    assert await failed(3) == await failed(3) == []
    assert broker.requests == [["0", "1", "2"], ["0"], ["1", "2"]]
