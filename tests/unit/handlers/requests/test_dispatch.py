"""One row per API: whatever the connection does not answer itself has a handler."""

from __future__ import annotations

import asyncio
from random import Random
from types import SimpleNamespace

import pytest

from raftkafka.broker.responses.error_codes import error_of
from raftkafka.handlers.requests.client_quotas import ClientQuotas
from raftkafka.handlers.requests.dispatch import Dispatch
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api import requests
from raftkafka.model.api.cluster import ApiVersions, DescribeCluster
from raftkafka.model.api.elections import ElectedPartition, ElectedTopic, ElectLeadersResponse
from raftkafka.model.api.facts import ServedBy
from raftkafka.model.api.offsets import ListOffsets
from raftkafka.model.api.sasl import SaslAuthenticate, SaslHandshake
from raftkafka.model.api.share_fetch import ShareFetchPartitionResponse, ShareFetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, InvariantViolationError
from raftkafka.node.parts.routes import build_routes

OF_THE_CONNECTION = {ApiVersions, SaslHandshake, SaslAuthenticate}
CONTEXT = RequestContext(listener="PLAINTEXT", client_address="test")


@pytest.fixture
async def services(world) -> Services:
    return Services(
        settings=world.settings,
        store=world.store,
        replicas=world.replicas,
        log_dirs=world.logs,
        consensus=world.consensus,
        channel=world.channel,
        peers=None,
        controller=world.controller,
        groups=world.groups,
        transactions=world.transactions,
        shares=SimpleNamespace(table=None, sessions=None, descriptions=None),
        fetch_memory=world.fetching.memory,
        copiers=None,
        schedules=None,
        verifier=None,
        quotas=None,
        permits=None,
        producer_ids=SimpleNamespace(),
        throttles=SimpleNamespace(leader=None),
        broker_epoch=lambda: world.epoch(1),
        has_lease=lambda: True,
        is_current=lambda: True,
        has_started=lambda: True,
        holds_commit=lambda _: False,
        confirm_metadata=lambda: asyncio.sleep(0, True),
        probe=world.probe,
        clock=world.clock,
        random=Random(3),
    )


@pytest.fixture
async def dispatch(world, services) -> Dispatch:
    world.requests = []
    world.probe.request = lambda api, error, seconds: world.requests.append((api, error))
    quotas = ClientQuotas(
        store=world.store, probe=world.probe, now=asyncio.get_running_loop().time, window_num=11, window_size_s=1
    )
    return Dispatch(
        build_routes(services), client_quotas=quotas, probe=world.probe, now=asyncio.get_running_loop().time
    )


async def test_every_api_but_the_connections_own_is_served(dispatch):
    assert set(dispatch._handlers) == set(requests().values()) - OF_THE_CONNECTION


async def test_anything_else_is_refused(dispatch):
    with pytest.raises(ApiError) as refused:
        dispatch(CONTEXT, ApiVersions())
    assert refused.value.code is ErrorCode.UNSUPPORTED_VERSION


async def test_what_is_ready_costs_no_task_and_what_is_not_is_awaited(world, dispatch):
    world.start_brokers(1)
    assert dispatch(CONTEXT, ListOffsets(partitions=())).partitions == ()
    assert len((await dispatch(CONTEXT, DescribeCluster())).brokers) == 1
    assert [api for api, _ in world.requests] == ["LIST_OFFSETS", "DESCRIBE_CLUSTER"]


def test_a_refused_acknowledgement_is_the_error_of_a_share_fetch():
    code = ErrorCode.INVALID_RECORD_STATE
    row = ShareFetchPartitionResponse(topic_id=bytes(16), partition=0, acknowledge_error_code=code)
    assert error_of(ShareFetchResponse(partitions=(row,))) is code


def test_an_answer_whose_topics_only_group_partitions_stands_for_the_first_error_among_them():
    fine = ElectedPartition(partition=0)
    refused = ElectedPartition(partition=1, error_code=ErrorCode.ELECTION_NOT_NEEDED)
    topics = (ElectedTopic(name="a", partitions=(fine,)), ElectedTopic(name="b", partitions=(fine, refused)))
    assert error_of(ElectLeadersResponse(topics=topics)) is ErrorCode.ELECTION_NOT_NEEDED
    assert error_of(ElectLeadersResponse(topics=topics[:1])) is ErrorCode.NONE


async def test_every_api_has_a_handler(services):
    served = {each for each in requests().values() if each.facts.served_by is not ServedBy.CONNECTION}
    missing = served - build_routes(services).keys()
    assert not missing, "these need a handler in the `routes` of a module in handlers/apis/"


async def test_an_api_that_no_service_of_the_controller_answers_stops_the_start(world):
    """This controller lacks the services for links and backups."""
    with pytest.raises(InvariantViolationError, match="a service's route: AlterLink, CancelRestore, CheckLink"):
        world.controller.check_routes()
