"""A repair learns from the running cluster whether another replica has taken the place of a log."""

from __future__ import annotations

from contextlib import AsyncExitStack, nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.offline.elections import LaterElections

TOPIC_ID = bytes(15) + b"\1"
UNCHANGED = DescribePartitionHistoryResponse(topic_id=TOPIC_ID, replicas=(1, 2), elr=(1,))
DOWN = ApiError(ErrorCode.REQUEST_TIMED_OUT, "no answer")


async def refusal(answer, *, replicas=(1, 2), voters=(1, 2, 3), cluster_id="ours"):
    async def describe_cluster():
        return SimpleNamespace(cluster_id=cluster_id)

    async def describe_partition_history(_):
        if isinstance(answer, Exception):
            raise answer
        return answer

    admin = SimpleNamespace(describe_cluster=describe_cluster, describe_partition_history=describe_partition_history)
    stored = SimpleNamespace(
        image=replace(Image.empty(), cluster_id="ours"), voters=[SimpleNamespace(node_id=each) for each in voters]
    )
    partition = PartitionState(index=0, replicas=replicas, isr=(1,))
    topic = Topic(name="t", topic_id=TOPIC_ID, configs={}, partitions=(partition,))
    async with AsyncExitStack() as stack:
        return await LaterElections(1, stored, lambda _: nullcontext(admin), stack).refusal(topic, partition)


async def test_the_last_eligible_replica_may_be_repaired():
    assert await refusal(UNCHANGED) == ""


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"isr": (2,), "elr": ()}, "broker 2 has all"),
        ({"elr": (2,)}, "broker 2 has all"),
        ({"replicas": (3,), "elr": ()}, "does not assign it"),
        ({"topic_id": bytes(15) + b"\2"}, "was deleted"),
    ],
)
async def test_a_log_that_was_replaced_is_left_alone(change, words):
    assert words in await refusal(replace(UNCHANGED, **change))


@pytest.mark.parametrize("voters", [(1, 2, 3), (2,), ()])
async def test_a_silent_cluster_may_have_elected(voters):
    assert "cannot be asked" in await refusal(DOWN, voters=voters)


async def test_a_deleted_topic_is_not_taken_for_a_silent_cluster():
    unknown = ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "no such partition")
    assert await refusal(unknown) == "its topic was deleted while this node was stopped"


async def test_the_answer_of_another_cluster_does_not_count():
    assert "cluster theirs answers" in await refusal(UNCHANGED, cluster_id="theirs")


@pytest.mark.parametrize("alone", [{"replicas": (1,)}, {"voters": (1,)}, {"voters": (1, 2)}])
async def test_the_cluster_is_not_asked_if_no_election_was_possible(alone):
    assert await refusal(DOWN, **alone) == ""
