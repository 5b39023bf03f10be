"""What the check of a link predicts, between two clusters in this process. The source's answers are changed in its client."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack

import pytest

from raftkafka.adapters.source.cluster import OtherCluster
from raftkafka.adapters.source.connection import BrokerConnection
from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.links.controller.survey import promotion, steps
from raftkafka.testing import Cluster
from tests.support.waiting import eventually

SMALL = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
OPTIONAL = ("DescribeConfigs", "ListGroups", "OffsetFetch", "DescribeUserScramCredentials", "DescribeAcls")
EXCHANGE = BrokerConnection._exchange


class Pair:
    """The source has the topic `t`, and the group `g` with an offset in it."""

    def __init__(self, there, source, admin):
        self.there, self.source, self.admin = there, source, admin

    def settings(self, **options):
        return LinkSettings(bootstrap_servers=self.there.bootstrap, **options)

    async def check(self, name="", **options):
        found = await self.admin.check_link(None if name else self.settings(**options), name=name)
        assert not any(each.error_code for each in found.findings)
        return [each.message for each in found.findings]


@pytest.fixture
async def pair():
    async with AsyncExitStack() as stack:

        async def start(theirs=(), ours=(), **options):
            there = Cluster(topics={"t": 1}, properties={**SMALL, **dict(theirs)}, **options)
            clusters = [
                await stack.enter_async_context(each) for each in (there, Cluster(properties=SMALL | dict(ours)))
            ]
            source, admin = [await stack.enter_async_context(Admin(each.bootstrap)) for each in clusters]
            await source.alter_consumer_group_offsets("g", {TopicPartition("t", 0): 0})
            return Pair(there, source, admin)

        yield start


def changed(monkeypatch, method, change):
    original = getattr(OtherCluster, method)

    async def changing(*arguments, **options):
        return change(await original(*arguments, **options))

    monkeypatch.setattr(OtherCluster, method, changing)


async def test_a_healthy_source_has_no_findings_before_and_while_it_is_linked(pair):
    sites = await pair()
    assert await sites.check() == []
    assert (await sites.admin.create_link("l", sites.settings())).findings == ()

    async def is_quiet():
        return await sites.check("l") == []

    await eventually(is_quiet, "the mirror has a leader")


@pytest.mark.parametrize(
    ("kind", "said"),
    [("streams", "group.protocol=classic"), ("future", "type 'future'"), ("consumer", "turned off")],
)
async def test_a_group_that_cannot_run_here_is_named(pair, monkeypatch, kind, said):
    sites = await pair(ours={"group.coordinator.rebalance.protocols": "classic"})
    changed(monkeypatch, "groups", lambda found: {name: each._replace(kind=kind) for name, each in found.items()})
    [message] = await sites.check()
    assert message.startswith("group 'g'")
    assert said in message
    assert await sites.check(excluded_groups=("g",)) == []


async def test_a_limit_of_the_sources_brokers_and_missing_replicas_are_named(pair):
    theirs = {"transaction.max.timeout.ms": "3600000", "min.insync.replicas": "2", "default.replication.factor": "3"}
    limit, replicas = await (await pair(theirs, nodes=3)).check()
    assert limit.startswith("transaction.max.timeout.ms is 3600000 at the source and 900000 here")
    assert "3 replicas at the source, and only 1 here" in replicas
    assert "min.insync.replicas=2" in replicas


async def test_a_config_that_the_source_omits_is_named(pair, monkeypatch):
    def without_retention(found):
        return {name: {key: one for key, one in each.items() if key != "retention.ms"} for name, each in found.items()}

    sites = await pair()
    changed(monkeypatch, "configs", without_retention)
    [message] = await sites.check()
    assert "does not tell them: retention.ms;" in message


async def test_logs_that_do_not_fit_on_the_disks_here_are_named(pair, monkeypatch):
    sites = await pair()
    async with Producer(sites.there.bootstrap) as producer:
        await producer.send("t", value=bytes(1024), partition=0)
    assert await sites.check() == []
    changed(monkeypatch, "log_sizes", lambda found: {place: size << 50 for place, size in found.items()})
    total, partition = await sites.check()
    assert total.startswith("the replicas need 1.1 EiB more")
    assert partition.startswith("topic 't': has a partition that fits on no disk here")


async def test_offsets_that_cannot_be_stored_here_are_named(pair):
    [message] = await (await pair(ours={"offsets.topic.replication.factor": "3"})).check()
    assert "offsets.topic.replication.factor=3" in message
    assert "promotion" in message


async def test_a_pause_and_an_open_transaction_are_said_to_hold_up_the_promotion(pair, monkeypatch):
    monkeypatch.setattr(promotion, "TRANSACTION_S", 0.1)
    sites = await pair()
    await sites.admin.create_link("l", sites.settings())
    await sites.admin.pause_link("l")
    async with Producer(sites.there.bootstrap, transactional_id="app") as producer:
        await producer.begin_transaction()
        await producer.send("t", value=b"open", partition=0)
        transaction, pause = await sites.check("l")
        await producer.abort_transaction()
    assert transaction.startswith("partition 't-0': has an open transaction")
    assert pause.startswith("the link is paused, so a promotion is refused")


def intercepted(monkeypatch, before):
    """`before` gets the name of each API while its request holds the connection."""

    async def exchange(connection, api, **fields):
        await before(api.name)
        return await EXCHANGE(connection, api, **fields)

    monkeypatch.setattr(BrokerConnection, "_exchange", exchange)


@pytest.mark.parametrize("failure", [ErrorCode.UNSUPPORTED_VERSION, ErrorCode.NETWORK_EXCEPTION])
async def test_an_optional_request_that_fails_gives_one_warning_for_each_comparison(pair, monkeypatch, failure):
    async def refuse(name):
        if name == refused:
            raise ApiError(failure, "not here")

    sites = await pair()
    intercepted(monkeypatch, refuse)
    for refused in ("DescribeLogDirs", *OPTIONAL):
        # DescribeConfigs tells the topics' configs and the brokers' limits.
        assert len(await sites.check()) == (2 if refused == "DescribeConfigs" else 1), refused
    assert await sites.check(copies_acls=False) == []


async def test_a_source_that_ignores_all_optional_requests_only_gives_warnings(pair, monkeypatch):
    async def ignore(name):
        if name not in ("ApiVersions", "Metadata", "ListOffsets", "Fetch"):
            await asyncio.Event().wait()

    sites = await pair()
    intercepted(monkeypatch, ignore)
    for name in ("LONG_S", "USUAL_S", "SHORT_S"):
        monkeypatch.setattr(steps, name, 0.3)
    said = " ".join(await sites.check())
    unread = ("its configs", "its groups", "ACLs and quotas", "SCRAM users", "the sizes of", "the limits of")
    assert [each for each in unread if each not in said] == []


async def test_a_request_without_an_answer_does_not_hold_up_the_others(pair, monkeypatch):
    asked, all_are_asked = set(), asyncio.Event()

    async def hold(name):
        asked.add(name)
        if asked >= set(OPTIONAL):
            all_are_asked.set()
        if name == "DescribeConfigs":
            await all_are_asked.wait()

    sites = await pair()
    intercepted(monkeypatch, hold)
    assert await sites.check() == []
