"""Forwarding client requests to the controller: a separate connection, the client's timeout, and client errors."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.apis import forwarding
from raftkafka.handlers.apis.forwarding import FORWARD_TIMEOUT_MAX_S, patience_s
from raftkafka.handlers.apis.topics import TopicsHandler
from raftkafka.model.api.backup import ListBackups, SaveBackup
from raftkafka.model.api.links import DescribeLinks
from raftkafka.model.api.topics import CreateTopics, CreateTopicsResponse, DeleteTopics, DeleteTopicsResponse, NewTopic
from raftkafka.model.api.upkeep import DescribeUpkeep
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode


class Channel:
    def __init__(self, answer: object) -> None:
        self.answer = answer
        self.asked: list[dict[str, Any]] = []

    async def ask(self, request: object, **how: Any) -> object:
        self.asked.append(how)
        if isinstance(self.answer, ApiError):
            raise self.answer
        return self.answer


@pytest.fixture
def context() -> RequestContext:
    return RequestContext(listener="PLAINTEXT", client_address="192.0.2.1:1")


@pytest.mark.parametrize(
    ("call", "request_", "answer"),
    [
        ("create", CreateTopics(topics=(NewTopic(name="t"),), timeout_ms=2_000), CreateTopicsResponse(topics=())),
        ("delete", DeleteTopics(topics=(), timeout_ms=2_000), DeleteTopicsResponse(topics=())),
    ],
)
async def test_topics_come_and_go_without_holding_up_heartbeats(context, call, request_, answer):
    """On the heartbeat connection, creating thousands of partitions would make the broker's session expire."""
    channel = Channel(answer)
    handler = TopicsHandler(channel=channel, store=MetadataStore())
    assert await getattr(handler, call)(context, request_) == answer
    assert channel.asked == [{"timeout_s": 2.0, "caller": context, "metered": None, "purpose": "forward"}]


async def test_a_controller_that_cannot_be_asked_refuses_each_topic(context):
    handler = TopicsHandler(channel=Channel(ApiError(ErrorCode.NOT_CONTROLLER, "nobody leads")), store=MetadataStore())
    answer = await handler.create(context, CreateTopics(topics=(NewTopic(name="a"), NewTopic(name="b"))))
    assert [(each.name, each.error_code, each.error_message) for each in answer.topics] == [
        ("a", ErrorCode.NOT_CONTROLLER, "nobody leads"),
        ("b", ErrorCode.NOT_CONTROLLER, "nobody leads"),
    ]


class Electing:
    """Refuses the first `refusals` requests, each after `delay_s`."""

    def __init__(self, refusals, code=ErrorCode.NOT_CONTROLLER, delay_s=0.0):
        self.refusals, self.code, self.delay_s, self.asked = refusals, code, delay_s, 0

    async def ask(self, request, **how):
        self.asked += 1
        if self.asked > self.refusals:
            return ErrorCode.NONE
        await asyncio.sleep(self.delay_s)
        raise ApiError(self.code, "no")


async def forwarded(channel, kafka_version, timeout_ms=30_000):
    context = RequestContext(listener="PLAINTEXT", client_address="192.0.2.1:1", kafka_version=kafka_version)
    request = DeleteTopics(topics=())
    return await forwarding.forward(channel, context, request, timeout_ms=timeout_ms, refused=lambda error: error.code)


async def test_only_a_kafka_client_waits_for_the_next_controller():
    assert await forwarded(Electing(2), 0) is ErrorCode.NONE
    assert await forwarded(Electing(1), -1) is ErrorCode.NOT_CONTROLLER


async def test_the_wait_for_a_controller_ends(monkeypatch):
    monkeypatch.setattr(forwarding, "ELECTION_WAIT_S", 0.01)
    assert await forwarded(Electing(2), 0) is ErrorCode.NOT_CONTROLLER


async def test_a_request_that_may_be_in_progress_is_not_repeated():
    assert await forwarded(Electing(1, ErrorCode.REQUEST_TIMED_OUT), 0) is ErrorCode.REQUEST_TIMED_OUT
    assert await forwarded(Electing(1, delay_s=0.11), 0, timeout_ms=100) is ErrorCode.NOT_CONTROLLER


@pytest.mark.parametrize("timeout_ms", [0, -1])
async def test_a_kafka_client_without_a_timeout_gets_the_outcome(timeout_ms):
    """The native protocol cannot carry a negative timeout to the controller."""
    context = RequestContext(listener="PLAINTEXT", client_address="192.0.2.1:1", kafka_version=4)

    async def ask(request, *, timeout_s, **_):
        return request.timeout_ms, timeout_s

    request = DeleteTopics(topics=(), timeout_ms=timeout_ms)
    sent = await forwarding.forward(SimpleNamespace(ask=ask), context, request, timeout_ms=timeout_ms)
    assert sent == (FORWARD_TIMEOUT_MAX_S * 1000, FORWARD_TIMEOUT_MAX_S)


def test_patience_has_limits():
    assert patience_s(-1) == 0.1
    assert patience_s(2_000) == 2.0
    assert patience_s(10**9) == FORWARD_TIMEOUT_MAX_S


@pytest.mark.parametrize(
    ("kind", "purpose"),
    [(ListBackups, "backups"), (SaveBackup, "backup state"), (DescribeLinks, "link states"), (DescribeUpkeep, "plans")],
)
async def test_the_default_route_takes_its_connection_from_the_facts_and_names_an_api_that_is_lacking(kind, purpose):
    context = RequestContext(listener="PLAINTEXT", client_address="192.0.2.1:1")

    async def ask(request, **how):
        assert how == {"timeout_s": FORWARD_TIMEOUT_MAX_S, "caller": context, "metered": None, "purpose": purpose}
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION, f"version 0 of API {kind.api_key} is not supported here")

    route = forwarding.default_route(SimpleNamespace(channel=SimpleNamespace(ask=ask)), kind)
    response = await route(context, kind())
    assert response.error_message == f"The controller runs a release that lacks {kind.__name__}. Upgrade it first."
