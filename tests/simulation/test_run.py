"""The skeleton of the scenarios lets no failure pass unnoticed."""

from __future__ import annotations

from unittest.mock import patch

import pytest

from raftkafka.handlers.requests.dispatch import Dispatch
from raftkafka.model.api.groups import KEY_TYPE_GROUP
from raftkafka.model.errors import RaftKafkaError
from tests.simulation.run import Feature, Scenario, StuckError
from tests.simulation.storm import form
from tests.simulation.transactions.client import Kind, Links
from tests.simulation.world import World

pytestmark = pytest.mark.core


def simulate(*features: type[Feature]) -> list[str]:
    scenario = Scenario(shape=lambda seed, _: World(seed=seed, nodes=1), features=features, faults_s=0.1)
    return scenario.simulate(1).violations


async def fail(error: Exception) -> None:
    raise error


def test_a_stuck_run_is_still_inspected() -> None:
    class Stuck(Feature):
        async def recover(self) -> None:
            await self.run.client(fail(StuckError("no leader")))

    class Other(Feature):
        async def finish(self) -> None:
            self.actions["finished"] += 1

        async def inspect(self) -> None:
            self.actions["inspected"] += 1

        def violations(self) -> list[str]:
            return list(self.actions)

    assert simulate(Other, Stuck) == ["inspected", "I17: not healed: no leader"]


def test_a_client_that_breaks_fails_the_run() -> None:
    class Broken(Feature):
        async def start(self) -> None:
            self.run.client(fail(KeyError("offset")))

    with pytest.raises(KeyError, match="offset"):
        simulate(Broken)


def test_an_exception_that_only_closes_a_connection_is_a_violation() -> None:
    class Asking(Feature):
        async def start(self) -> None:
            await form(self.world)
            links = Links(self.world, Kind(False, 2), self.random)
            with patch.object(Dispatch, "__call__", side_effect=KeyError("row")), pytest.raises(RaftKafkaError):
                await self.world.as_client(links.coordinator("any", KEY_TYPE_GROUP))

    [violation] = simulate(Asking)
    assert violation.startswith("I17: node1 logs the exception KeyError('row')")
