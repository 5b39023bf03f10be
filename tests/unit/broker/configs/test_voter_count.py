"""The defaults of the internal topics follow the voters of today."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.configs.view import ConfigView
from raftkafka.broker.configs.voter_count import voter_count
from raftkafka.metadata.image import Broker, Image
from raftkafka.metadata.upkeep import Upkeep
from raftkafka.model.api.configs import ConfigSource
from raftkafka.settings.values import Settings, Voter


@pytest.mark.parametrize(("listed", "voting", "draining", "count"), [(1, 3, (), 3), (1, 3, (2,), 2), (3, 1, (), 1)])
def test_added_voters_count_and_leaving_nodes_do_not(listed, voting, draining, count):
    settings = Settings(voters=tuple(Voter(node_id=each, host="h", port=1) for each in range(listed)))
    consensus = SimpleNamespace(voters=lambda: [SimpleNamespace(node_id=each) for each in range(voting)])
    assert voter_count(settings, replace(Image.empty(), upkeep=Upkeep(draining=draining)), consensus) == count


@pytest.mark.parametrize(("brokers", "count"), [(2, 1), (3, 3)])
def test_observers_count_once_there_are_three_brokers(brokers, count):
    members = {each: Broker(node_id=each, epoch=1, incarnation_id=b"", listeners=()) for each in range(brokers)}
    consensus = SimpleNamespace(voters=lambda: [SimpleNamespace(node_id=0)])
    assert voter_count(Settings(), replace(Image.empty(), brokers=members), consensus) == count


def test_a_broker_describes_the_defaults_that_it_would_use():
    view = ConfigView(settings=Settings(), image=Image.empty(), voters=3)
    shown = {each.name: each.value for each in view.of_broker() if each.source is ConfigSource.DEFAULT_CONFIG}
    assert shown["offsets.topic.replication.factor"] == shown["transaction.state.log.replication.factor"] == "3"
    assert shown["transaction.state.log.min.isr"] == "2"
