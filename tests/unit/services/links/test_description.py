"""What the status and the check say about a link whose source hides a topic, or which does not advance."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.adapters.source import brokers
from raftkafka.model.api.links import DescribeLinks, LinkState
from raftkafka.model.errors import ErrorCode
from raftkafka.services.links.controller.status.description import UNLISTED, described
from raftkafka.services.links.controller.status.standstills import STANDSTILL_S
from raftkafka.services.links.controller.survey import promotion, topics
from raftkafka.services.links.controller.survey.findings import Findings
from tests.unit.services.links.followed import Followed, ScriptedSource, Theirs


@pytest.fixture
async def here(monkeypatch):
    source = ScriptedSource()
    source.topics["orders"] = Theirs()
    monkeypatch.setattr(brokers, "BrokerConnection", source.connection)
    here = Followed(source)
    await here.follow()
    yield here
    here.controller.stop()


def hide(here, error):
    here.source.hidden.add("orders")
    here.source.topics["orders"].error = error


async def test_a_hidden_topic_has_no_lag_of_0_and_is_not_called_deleted(here):
    assert described(here.controller, DescribeLinks()).lag == 0
    hide(here, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    await asyncio.sleep(2.5)
    link = described(here.controller, DescribeLinks())
    assert link.lag == -1
    assert link.topics[0].problem.startswith(UNLISTED)


@pytest.mark.parametrize(
    ("error", "said"),
    [
        (ErrorCode.TOPIC_AUTHORIZATION_FAILED, "lacks the permission Read"),
        (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "missing"),
    ],
)
async def test_the_check_names_a_mirror_that_the_source_does_not_list(here, error, said):
    hide(here, error)
    await topics.examine(found := Findings(), here.controller, await here.controller.remote.metadata(None), [])
    [finding] = found.listed()
    assert finding.message.startswith("topic 'orders'")
    assert said in finding.message


async def test_the_check_names_a_standstill_but_no_mere_lag(here):
    here.source.end = 5
    for count in (0, 1):
        await asyncio.sleep(0.75 * STANDSTILL_S)
        promotion.examine_standstills(found := Findings(), here.controller)
        assert ["is stalled at offset 0" in each.message for each in found.listed()] == [True] * count


async def test_a_paused_link_names_the_topics_that_it_lacks(here):
    await here.follow(state=LinkState.PAUSED)
    assert here.problems == []
    here.source.topics["new"] = Theirs()
    await asyncio.sleep(3)
    assert here.problems == ["the link is paused, so it lacks partitions of topic 'new'; resume it"]
