"""A member leaves a topic before it has reported the partitions that it was given."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.metadata.commands import DeleteTopic
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.groups.consumers import ALL, FOO, Consumer, Coordinator, joined, settle

E = ErrorCode
BAR = b"b" * 16


async def in_doubt(world, software: str = "librdkafka") -> tuple[Coordinator, Consumer, Consumer]:
    """The first member has replaced `foo` by `bar`, and the second waits for `foo`."""
    node = await Coordinator.of(world)
    node.software = software
    node.create("bar", BAR, 1)
    (hasty,) = await joined(node, "hasty", subscribed_topic_names=())
    await hasty.beat(subscribed_topic_names=("foo",))
    assert hasty.assigned == ALL
    await hasty.beat(subscribed_topic_names=("bar",))
    (waiting,) = await joined(node, "waiting")
    assert (hasty.rows, waiting.rows) == ((), ())
    return node, hasty, waiting


def topics_of(member: Consumer) -> list[bytes]:
    return [each.topic_id for each in member.rows]


@pytest.mark.parametrize("fails_over", [False, True])
async def test_a_silent_member_is_offered_the_partitions_again_and_can_then_release_them(world, fails_over):
    node, hasty, waiting = await in_doubt(world)
    if fails_over:
        await node.reopen()
    await hasty.beat()
    await waiting.beat()
    assert (topics_of(hasty), waiting.rows) == ([FOO], ())
    await settle(hasty, waiting)
    assert (topics_of(hasty), waiting.assigned) == ([BAR], ALL)


@pytest.mark.parametrize("software", ["librdkafka", "apache-kafka-java"])
async def test_only_an_acknowledgement_frees_them(world, software):
    _, hasty, waiting = await in_doubt(world, software)
    for _ in range(3):
        await hasty.beat(set(), subscribed_topic_names=("bar",), rebalance_timeout_ms=20_000)
        await hasty.beat()
    await waiting.beat()
    assert (hasty.rows, waiting.rows) == ((), ())
    await hasty.beat(set())
    await waiting.beat()
    assert (topics_of(hasty), waiting.assigned) == ([BAR], ALL)


@pytest.mark.parametrize(("software", "topics"), [("apache-kafka-java", []), ("raftkafka", [BAR])])
async def test_a_client_whose_silence_is_clear_is_not_offered_them_again(world, software, topics):
    _, hasty, _ = await in_doubt(world, software)
    await hasty.beat()
    assert topics_of(hasty) == topics


async def test_the_deletion_of_the_topic_ends_the_wait(world):
    _, hasty, _ = await in_doubt(world)
    world.commit(DeleteTopic(topic_id=FOO))
    await hasty.beat()
    assert topics_of(hasty) == [BAR]


async def test_the_offers_do_not_extend_the_rebalance_timeout(world):
    _, hasty, waiting = await in_doubt(world)
    codes = []
    for _ in range(7):
        await asyncio.sleep(3)
        codes.append((await hasty.beat()).error_code)
    await waiting.beat()
    assert (codes, waiting.assigned) == ([E.NONE] * 6 + [E.UNKNOWN_MEMBER_ID], ALL)
