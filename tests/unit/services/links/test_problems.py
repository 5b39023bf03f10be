"""What a link enters into the node's table of problems, and when that ends."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.adapters.source import brokers
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.model.api.links import LinkState
from raftkafka.model.errors import ErrorCode
from raftkafka.services.links.controller.link_controller import LinkController
from tests.unit.services.links.followed import CLOSES, SILENT, Followed, ScriptedSource, Theirs


@pytest.fixture
async def here(monkeypatch):
    source = ScriptedSource()
    source.topics["orders"] = Theirs()
    monkeypatch.setattr(brokers, "BrokerConnection", source.connection)
    here = Followed(source)
    await here.follow()
    yield here
    here.controller.stop()


def shown() -> dict[str, str]:
    """The causes by subject. Of the problems of one subject, the oldest counts."""
    return {each.key.subject: "; ".join(each.causes) for each in reversed(node_problems().current())}


def kill(source, fault):
    source.faults = dict.fromkeys(("Metadata", "ListOffsets", "DescribeConfigs"), fault)


async def test_an_idle_source_is_no_problem(here):
    for _ in range(120):
        await asyncio.sleep(1)
        assert shown() == {}


async def test_a_dead_source_is_one_problem_from_15_s_until_it_returns(here):
    kill(here.source, CLOSES)
    await asyncio.sleep(13)
    assert shown() == {}
    assert "has failed" in here.problems[0]
    for seconds in (5, 36):
        await asyncio.sleep(seconds)
        assert list(shown()) == ["source of link 'move'"]
        assert "has failed" in shown()["source of link 'move'"]
    here.source.faults = {}
    await asyncio.sleep(3)
    assert shown() == {}


async def test_a_silent_source_shows_before_each_broker_has_timed_out(here):
    kill(here.source, SILENT)
    await asyncio.sleep(23)
    assert shown() == {"source of link 'move'": "the source at source:1 does not answer"}
    await asyncio.sleep(31)
    assert "source of link 'move'" in shown()


@pytest.mark.parametrize("state", [LinkState.PAUSED, LinkState.PROMOTED])
@pytest.mark.parametrize("fault", [CLOSES, SILENT])
async def test_a_link_that_is_not_active_has_no_problem(here, state, fault):
    kill(here.source, fault)
    await asyncio.sleep(54)
    assert shown()
    here.controller.stop()
    here.controller = LinkController(here.context, replace(here.controller.link, state=state))
    here.controller.start()
    for _ in range(120):
        await asyncio.sleep(1)
        assert shown() == {}
    assert bool(here.problems) == (state is LinkState.PAUSED)


async def test_a_stopped_topic_is_a_problem(here):
    here.source.topics["orders"].topic_id = b"u" * 16
    await asyncio.sleep(10)
    cause = "topic 'orders' is stopped: the topic was deleted and created again at the source"
    assert shown() == {"stopped topics of link 'move'": cause}


async def test_a_copy_that_stands_still_is_a_problem_while_it_has_a_lag(here):
    here.source.end = 5
    await asyncio.sleep(20)
    assert shown() == {}
    await asyncio.sleep(25)
    assert shown()["copies of link 'move'"].startswith("topic 'orders' does not advance: the copy is stalled")
    here.source.end = 0
    await asyncio.sleep(7)
    assert shown() == {}


async def test_a_duty_that_still_fails_when_the_source_is_back_shows(here):
    kill(here.source, CLOSES)
    await asyncio.sleep(20)
    here.source.faults = {"ListOffsets": ErrorCode.REQUEST_TIMED_OUT}
    here.source.topics["not legal"] = Theirs()
    await asyncio.sleep(20)
    assert "topic 'not legal' cannot follow" in shown()["topics of link 'move'"]
