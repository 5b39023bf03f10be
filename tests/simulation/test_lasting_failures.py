"""A link, transaction, connection or follower that fails every time takes nothing else with it."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from unittest.mock import patch

import pytest

from raftkafka.adapters.raft.network import Network
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.replication.leader_connection import LeaderLink
from raftkafka.client import Admin, Producer
from raftkafka.coordinators.rules.transactions import decide
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.errors import ApiError, DiskFullError
from raftkafka.services.links.controller import selection
from tests.simulation.stories.one_partition import begin, delete_three
from tests.simulation.world import World


@pytest.fixture
def reported(monkeypatch):
    kinds = set()
    monkeypatch.setattr(background, "report", lambda kind, *_, **__: kinds.add(kind) or "failed")
    return kinds


def test_a_link_whose_stored_pattern_does_not_compile_can_be_repaired(monkeypatch):
    source = World(seed=1, nodes=1, prefix="source")
    target = World(seed=2, nodes=1, prefix="target", beside=source)
    settings = LinkSettings(bootstrap_servers=source.bootstrap, topics=("other.*",))

    async def operate():
        async with Admin(target.bootstrap, random=target.random) as admin:
            await admin.create_link("old", settings)
            await admin.pause_link("old")
            monkeypatch.setattr(selection, "PATTERN_CHARS_MAX", 5)
            await admin.resume_link("old")
            await asyncio.sleep(5)
            assert "more than 5 characters" in str(await admin.describe_links("old"))
            with pytest.raises(ApiError, match="more than 5 characters"):
                await admin.create_link("new", settings)
            with pytest.raises(ApiError, match="more than 5 characters"):
                await admin.alter_link("old", settings=settings)
            await admin.alter_link("old", settings=replace(settings, topics=("t",)))
            await asyncio.sleep(5)
            assert await admin.list_topics() == ["t"]

    async def story():
        target.boot(1)
        await begin(source, 1)
        await source.as_client(operate())

    assert source.run(story()).unexpected == target.history.unexpected == []


def test_a_transaction_that_cannot_be_aborted_lets_the_others_time_out(monkeypatch, reported):
    world, abort, aborted = World(seed=1, nodes=1), decide.abort, []
    node = world.nodes[1]
    node.settings = replace(node.settings, transactions=replace(node.settings.transactions, topic_num_partitions=1))

    def abort_unless_bad(known, **named):
        if known.transactional_id == "bad":
            raise ZeroDivisionError
        aborted.append(known.transactional_id)
        return abort(known, **named)

    async def leave_open(name):
        options = {"busy_poll_us": 0, "random": world.random, "clock": world.client_clock}
        producer = Producer(world.bootstrap, transactional_id=name, transaction_timeout_ms=1_000, **options)
        await producer.start()
        await producer.init_transactions()
        await producer.begin_transaction()
        await producer.send("t", b"open")

    async def story():
        scenario, _ = await begin(world, 1)
        for name in ("bad", "good"):
            await world.as_client(leave_open(name))
        await scenario.comes_true(lambda: aborted == ["good"])

    monkeypatch.setattr(decide, "abort", abort_unless_bad)
    assert (world.run(story()).unexpected, reported) == ([], {TaskKind.TRANSACTION_TIMEOUTS})


def test_voters_are_dialled_again_after_a_bug(reported):
    world = World(seed=1)

    async def story():
        with patch.object(Network, "_connect", side_effect=ZeroDivisionError):
            for node_id in world.nodes:
                world.boot(node_id)
            await asyncio.sleep(10)
        assert await world.until(world.ready, timeout_s=30)

    assert (world.run(story()).unexpected, reported) == ([], {TaskKind.RAFT_DIAL})


@pytest.mark.parametrize("slots", [0, 10])
def test_a_follower_that_cannot_save_a_deletion_is_named_and_fetches_no_faster(slots):
    world = World(seed=1)
    for node in world.nodes.values():
        node.settings = replace(node.settings, fetch_session_slots=slots)

    def refuse(path, _):
        if path.startswith("/data"):
            raise DiskFullError(path)

    async def story():
        _, (full, _) = await begin(world, 3)
        with (
            patch.object(world.nodes[full].disk, "on_write", refuse),
            patch.object(LeaderLink, "ask", autospec=True, side_effect=LeaderLink.ask) as fetches,
        ):
            deleting = world.as_client(delete_three(world))
            await asyncio.sleep(2)
            assert fetches.call_count < 30
            with pytest.raises(ApiError, match=f"not yet broker {full}, which"):
                await deleting
        await world.as_client(delete_three(world))

    assert world.run(story()).unexpected == []
