"""The replicas that a topic gains or loses for another replication factor."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

import pytest

from raftkafka.client.admin.replication_factor import resizing
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.reassignments import OngoingReassignment
from raftkafka.model.errors import ApiError
from tests.unit.client.admin.surveys import GIB, surveyed


def targets(factor, survey):
    return list(resizing(survey, survey.topics[0], factor).targets.values())


@pytest.mark.parametrize(
    ("factor", "given", "replicas"),
    [
        (2, {"racks": "aab"}, [0, 2]),
        (2, {"racks": "aab", "full": (2,)}, [0, 1]),
        (2, {"racks": "aab", "draining": (2,)}, [0, 1]),
        (4, {"racks": "aabbc", "replicas": (0, 2)}, [0, 2, 4, 1]),
        (2, {"least": 3}, [0, 1]),
        (1, {"replicas": (0, 1, 2), "leader": 2}, [2]),
        (2, {"replicas": (0, 1, 2), "racks": "aab"}, [0, 2]),
        (2, {"replicas": (0, 1, 2), "hosts": "hhi"}, [0, 2]),
        (2, {"replicas": (0, 1, 2), "racks": "aab", "isr": (0, 1)}, [0, 1]),
        (2, {"replicas": (0, 1, 2), "draining": (1,)}, [0, 2]),
        (2, {"replicas": (2, 1, 0), "leader": 0}, [2, 0]),
    ],
)
def test_which_replicas_a_partition_has_afterwards(factor, given, replicas):
    assert targets(factor, surveyed(**given, size=1)) == [replicas]


def test_the_dropped_replicas_are_spread():
    kept = targets(2, surveyed(replicas=(0, 1, 2), partitions=10))
    assert Counter(node for each in kept for node in each) == {0: 10, 1: 5, 2: 5}


@pytest.mark.parametrize(
    ("factor", "given", "reason"),
    [
        (4, {}, "the cluster has 3"),
        (3, {"draining": (2,)}, "too few brokers run"),
        (3, {"full": (2,), "size": GIB}, "too few brokers have room"),
        (1, {"replicas": (0, 1, 2), "least": 2}, "below its min.insync.replicas=2"),
        (2, {"replicas": (0, 1, 2), "leader": -1}, "has no leader"),
        (2, {"leader": -1}, "has no leader"),
    ],
)
def test_a_factor_is_refused_with_its_reason(factor, given, reason):
    with pytest.raises(ApiError, match=reason):
        targets(factor, surveyed(**given))


def test_nothing_is_dropped_while_min_insync_replicas_is_hidden():
    with pytest.raises(ApiError, match="DESCRIBE_CONFIGS"):
        targets(1, replace(surveyed(replicas=(0, 1, 2)), min_insync_replicas={}))


def test_a_running_move_is_never_replaced():
    move = OngoingReassignment(partition=0, replicas=(0, 1, 2), adding_replicas=(1,), removing_replicas=(2,))
    survey = replace(surveyed(replicas=(0, 1, 2)), moves={TopicPartition("t", 0): move})
    assert targets(2, survey) == []
    with pytest.raises(ApiError, match="t-0 is moving"):
        targets(1, survey)
