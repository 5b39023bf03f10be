"""What the members of a group get while their coordinator cannot write, or has lost its lease."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.model.errors import ApiError, ErrorCode
from tests.unit.coordinators.groups.consumers import ALL, Classic, Consumer, Coordinator, joined, settle

E = ErrorCode


@pytest.fixture
async def node(world) -> Coordinator:
    return await Coordinator.of(world)


def refuse_appends(node: Coordinator, monkeypatch) -> None:
    def refuse(rows):
        raise ApiError(E.NOT_ENOUGH_REPLICAS, "too few replicas are in sync")

    monkeypatch.setattr(node.world.groups.shard_of("g").log, "append_whole", refuse)


async def test_a_member_keeps_its_partitions_while_the_log_refuses_the_join_of_another(node, monkeypatch):
    (a,) = await joined(node, "a")
    epoch, b = a.epoch, Consumer(node, "b")
    refuse_appends(node, monkeypatch)
    assert (await b.join()).error_code is E.COORDINATOR_NOT_AVAILABLE
    for _ in range(6):
        await asyncio.sleep(10)
        answer = await a.beat()
        assert (answer.error_code, answer.member_epoch, answer.assignment) == (E.NONE, epoch, None)
    assert (await a.beat(subscribed_topic_names=("t",))).error_code is E.COORDINATOR_NOT_AVAILABLE
    monkeypatch.undo()
    await asyncio.sleep(1)
    await b.join()
    await settle(a, b)
    assert (len(a.assigned), b.assigned) == (2, ALL - a.assigned)


async def test_a_member_is_not_told_an_epoch_that_the_log_has_refused(node, monkeypatch):
    a, b = await joined(node, "a", "b")
    await b.beat(member_epoch=-1)
    refuse_appends(node, monkeypatch)
    assert [(await a.beat()).error_code for _ in range(2)] == [E.COORDINATOR_NOT_AVAILABLE] * 2
    monkeypatch.undo()
    await asyncio.sleep(1)
    await a.beat()
    assert a.assigned == ALL


async def test_only_a_silent_member_expires_while_the_coordinator_lacks_its_lease(world, node):
    a, b = await joined(node, "a", "b")
    world.lease = False
    for _ in range(6):
        await asyncio.sleep(10)
        assert (await a.beat()).error_code is E.NOT_COORDINATOR
    world.lease = True
    await asyncio.sleep(1)
    assert [(await each.beat()).error_code for each in (a, b)] == [E.NONE, E.UNKNOWN_MEMBER_ID]


async def test_a_classic_member_keeps_its_generation_while_the_coordinator_lacks_its_lease(world, node):
    await (member := Classic(node)).rejoin()
    world.lease = False
    for _ in range(6):
        await asyncio.sleep(5)
        assert await member.beat() is E.NOT_COORDINATOR
    world.lease = True
    assert await member.beat() is E.NONE


async def test_a_fenced_heartbeat_renews_no_session(node):
    (a,) = await joined(node, "a")
    for _ in range(4):
        await asyncio.sleep(10)
        assert (await a.send(member_epoch=99)).error_code is E.FENCED_MEMBER_EPOCH
    await asyncio.sleep(10)
    assert (await a.beat()).error_code is E.UNKNOWN_MEMBER_ID
