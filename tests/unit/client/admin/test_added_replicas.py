"""Added replicas go where they help and fit, or the topic is refused with the reason."""

from __future__ import annotations

from unittest.mock import AsyncMock

import pytest

from raftkafka.client.admin.added_replicas import AddedReplicas, until_copied
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.upkeep import DescribeUpkeepResponse
from raftkafka.operations.local.growth import _copy
from tests.unit.client.admin.surveys import GIB, surveyed


def planned(**given):
    survey = surveyed(**given)
    return AddedReplicas(survey, survey.topics)


@pytest.mark.parametrize(
    ("given", "targets"),
    [
        ({}, [[0, 1, 2]]),
        ({"replicas": (0, 1)}, []),
        ({"least": 2, "size": GIB}, [[0, 1, 2]]),
        ({"racks": "aabbc"}, [[0, 2, 4]]),
        ({"racks": "aaaaa", "partitions": 2}, [[0, 1, 2], [0, 3, 4]]),
        ({"racks": "aaaa", "least": 3}, [[0, 1, 2, 3]]),
        ({"size": 50 * GIB}, [[0, 1, 2]]),
        ({"size": 50 * GIB, "hosts": "hhh"}, [[0, 1]]),
        ({"full": [1]}, [[0, 2]]),
        ({"draining": [1]}, [[0, 2]]),
        ({"replicas": (1, 0), "least": 2, "size": GIB}, [[1, 0, 2]]),
    ],
)
def test_replicas_are_only_added(given, targets):
    plan = planned(**given)
    assert (list(plan.targets.values()), plan.refused) == (targets, {})


@pytest.mark.parametrize(
    ("given", "reason"),
    [
        ({"racks": "aa", "least": 2}, "needs 3 replicas, but too few brokers run"),
        ({"size": 50 * GIB, "partitions": 2}, "have room for 50.0 GiB"),
        ({"size": 50 * GIB, "least": 2, "hosts": "hhh"}, "have room for 50.0 GiB"),
        ({"leader": -1}, "no leader"),
    ],
)
def test_a_topic_that_would_be_no_better_off_is_left_alone(given, reason):
    plan = planned(**given)
    assert (plan.targets, plan.copy_bytes) == ({}, 0)
    assert reason in plan.refused["t"]


@pytest.mark.parametrize(("size", "copied"), [(0, 1), (30 * GIB, 1), (50 * GIB, 0)])
async def test_rk_up_starts_only_the_copies_that_fit_on_its_one_disk(size, copied, capsys):
    admin = AsyncMock(**{"survey.return_value": surveyed(size=size)})
    assert await _copy(admin, [0, 1, 2]) == copied == admin.alter_partition_reassignments.await_count
    assert ("t gets no more replicas: its copies need 100.0 GiB" in capsys.readouterr().err) == (not copied)


async def test_the_cause_of_a_paused_copy_is_told_once(monkeypatch):
    monkeypatch.setattr("raftkafka.client.admin.added_replicas._POLL_S", 0)
    admin, told = AsyncMock(), []
    admin.list_partition_reassignments.side_effect = [[TopicPartition("t", 0)]] * 3 + [[]]
    admin.describe_upkeep.side_effect = [DescribeUpkeepResponse(waiting_for=each) for each in (None, "space", "space")]
    await until_copied(admin, ["t"], told.append)
    assert told == ["space"]
