"""Groups with the consumer protocol (KIP-848) on a broker."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.coordinators.rules.groups.consumer import membership
from raftkafka.metadata.commands import DeleteTopic
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartition,
    OffsetCommitTopic,
    OffsetDelete,
    OffsetDeleteTopic,
    OffsetFetch,
    OffsetFetchGroup,
)
from raftkafka.model.api.groups import DeleteGroups, ListGroups
from raftkafka.model.errors import ErrorCode
from raftkafka.settings.values import ConsumerGroupSettings
from tests.unit.broker.pausing import pause_often
from tests.unit.coordinators.groups.consumers import ALL, FOO, Consumer, Coordinator, joined, settle
from tests.unit.coordinators.groups.group_broker import CONTEXT, DAY_MS

E = ErrorCode


@pytest.fixture
async def node(world) -> Coordinator:
    return await Coordinator.of(world)


async def test_the_first_member_gets_its_partitions_when_it_joins(node):
    answer = await (a := Consumer(node, "a")).join()
    assert (answer.member_epoch, answer.heartbeat_interval_ms, a.assigned) == (2, 500, ALL)
    assert (await a.beat()).assignment is not None
    assert (await a.report()).assignment is None
    assert (await a.beat()).assignment is None
    assert (await node.described()).group_state == "Stable"


async def test_a_partition_moves_only_after_its_release(node):
    (a,) = await joined(node, "a")
    await (b := Consumer(node, "b")).join()
    await a.beat()
    await a.beat(ALL)
    await b.beat()
    assert (a.epoch, len(a.assigned), b.epoch, b.assigned) == (2, 2, 3, set())
    first, _ = (await node.described()).members
    assert {*first.revoking[0].partitions} == ALL - a.assigned
    assert {*first.assignment[0].partitions} == ALL
    await a.report()
    await b.beat()
    assert (a.epoch, b.assigned) == (3, ALL - a.assigned)


@pytest.mark.parametrize("has_reported", [True, False])
async def test_a_topic_that_is_left_during_a_revocation_joins_it_once_it_is_reported(node, has_reported):
    bar = b"b" * 16
    node.create("bar", bar, 1)
    (a,) = await joined(node, "a")
    await a.beat(subscribed_topic_names=("foo", "bar"))
    if has_reported:
        await a.report()
    await (b := Consumer(node, "b")).join()
    await a.beat()
    await a.beat(subscribed_topic_names=("foo",))
    assert (bar in {each.topic_id for each in a.rows}) is not has_reported
    await b.beat(subscribed_topic_names=("foo", "bar"))
    await node.reopen()
    await b.beat()
    assert b.rows == (), "nothing is free before its release"
    await settle(a, b)
    assert ({each.topic_id for each in a.rows}, {each.topic_id for each in b.rows}) == ({FOO}, {FOO, bar})


@pytest.mark.parametrize(("before", "after", "epochs"), [("bar", "other", 1), ("other", "bar", 2)])
async def test_a_topic_that_appears_after_a_departure_gets_its_own_epoch(node, before, after, epochs):
    a, b = await joined(node, "a", "b", subscribed_topic_names=("foo", "bar"))
    epoch = a.epoch
    node.create(before, b"1" * 16, 1)
    await b.beat(member_epoch=-1)
    node.create(after, b"2" * 16, 1)
    await settle(a)
    assert (a.epoch, len(a.rows)) == (epoch + epochs, 2)


async def test_most_members_choose_the_assignor_and_the_setting_decides_a_tie(make_world):
    node = await Coordinator.of(make_world(groups={"consumer": ConsumerGroupSettings(assignors=("range", "uniform"))}))
    elected = []
    for name, assignor in zip("abcd", (None, "uniform", "range", "uniform"), strict=True):
        await Consumer(node, name).join(server_assignor=assignor)
        elected.append((await node.described()).assignor_name)
    assert elected == ["range", "uniform", "range", "uniform"]


async def test_a_member_that_has_not_applied_its_partitions_releases_none(node):
    await (a := Consumer(node, "a")).join()
    await (b := Consumer(node, "b")).join()
    await a.beat(set())
    await b.beat()
    assert (a.assigned, b.assigned) == (ALL, set())
    await node.reopen()
    await a.beat(set())
    assert a.assigned == ALL
    await settle(a, b)
    assert len(a.assigned) == len(b.assigned) == 2


async def test_lost_responses_fence_no_member(node):
    a, b = await joined(node, "a", "b")
    await b.beat(member_epoch=-1)
    for name in "cd":
        assert (await a.send()).error_code is E.NONE
        await Consumer(node, name).join(subscribed_topic_names=("t",))
    await a.beat()
    assert a.assigned == ALL
    await settle(a)
    assert a.epoch == (await node.described()).group_epoch


@pytest.mark.parametrize("is_deleted", [True, False])
async def test_a_member_may_apply_partitions_that_a_lost_response_took_back(node, is_deleted):
    await (a := Consumer(node, "a")).join()
    if is_deleted:
        node.world.commit(DeleteTopic(topic_id=FOO))
    else:
        await a.send(set(), subscribed_topic_names=())
    assert (await a.send(set())).member_epoch == a.epoch + 1
    assert (await a.beat(ALL)).error_code is E.NONE
    assert a.assigned == set()


@pytest.mark.parametrize("reports", [True, False])
async def test_a_member_that_does_not_release_is_removed_after_its_rebalance_timeout(node, reports):
    await (a := Consumer(node, "a")).join()
    if reports:
        await a.report()
    await (b := Consumer(node, "b")).join()
    await a.beat()
    await asyncio.sleep(19)
    assert (await a.beat()).error_code is E.NONE
    await asyncio.sleep(2)
    assert (await a.beat()).error_code is E.UNKNOWN_MEMBER_ID
    await b.beat()
    assert b.assigned == ALL


async def test_a_silent_member_is_removed_after_its_session(node):
    a, b = await joined(node, "a", "b")
    for _ in range(5):
        await asyncio.sleep(10)
        await b.beat()
    assert b.assigned == ALL
    assert (await a.beat()).error_code is E.UNKNOWN_MEMBER_ID
    assert node.world.groups.parts.pace.members == 1


async def test_a_static_member_restarts_without_a_rebalance(node):
    old, new = Consumer(node, "old", instance_id="i"), Consumer(node, "new", instance_id="i")
    await old.join()
    assert (await old.join()).error_code is E.NONE
    assert (await new.join()).error_code is E.UNRELEASED_INSTANCE_ID
    assert (await old.send(member_epoch=-2)).member_epoch == -2
    await node.reopen()
    await new.join()
    assert (new.epoch, new.assigned) == (2, ALL)
    assert (await old.beat()).error_code is E.FENCED_INSTANCE_ID
    await node.reopen()
    assert [each.member_id for each in (await node.described()).members] == ["new"]


async def test_a_regex_follows_the_topics(node):
    (a,) = await joined(node, "a", subscribed_topic_names=None, subscribed_topic_regex="fo+")
    node.create("fooo", b"o" * 16, 6)
    node.create("food", b"d" * 16, 9)
    await settle(a)
    assert {each.topic_id: len(each.partitions) for each in a.rows} == {FOO: 4, b"o" * 16: 6}
    node.world.commit(DeleteTopic(topic_id=FOO))
    await settle(a)
    assert [each.topic_id for each in a.rows] == [b"o" * 16]


async def test_a_commit_needs_an_epoch_since_the_partitions_last_grant(node):
    a, b = await joined(node, "a", "b")
    kept, gained, before = min(a.assigned), min(b.assigned), a.epoch
    assert await a.commit(gained, before - 1) is E.STALE_MEMBER_EPOCH
    await b.beat(member_epoch=-1)
    await a.beat()
    assert await a.commit(kept, before) is E.NONE
    assert await a.commit(gained, before) is E.STALE_MEMBER_EPOCH
    rows = tuple(OffsetCommitPartition(partition=each, committed_offset=9) for each in (kept, gained))
    both = OffsetCommit(
        group_id="g", member_id="a", generation_id=before, topics=(OffsetCommitTopic(name="foo", partitions=rows),)
    )
    [refused] = node.commits(CONTEXT, both).topics
    assert [each.error_code for each in refused.partitions] == [E.STALE_MEMBER_EPOCH] * 2
    assert await a.commit(gained) is E.NONE
    assert await a.commit(kept, a.epoch + 1) is E.STALE_MEMBER_EPOCH
    assert await b.commit(gained, before) is E.UNKNOWN_MEMBER_ID
    assert await node.committed(1) is E.UNKNOWN_MEMBER_ID
    wanted = [OffsetFetchGroup(group_id="g", member_id="a", member_epoch=each) for each in (before, a.epoch)]
    fetched = node.offsets.fetch(CONTEXT, OffsetFetch(groups=tuple(wanted))).groups
    assert [each.error_code for each in fetched] == [E.STALE_MEMBER_EPOCH, E.NONE]


@pytest.mark.long
@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"subscribed_topic_regex": "("}, E.INVALID_REGULAR_EXPRESSION),
        ({"subscribed_topic_regex": "a" * 40_000}, E.INVALID_REGULAR_EXPRESSION),
        ({"server_assignor": "sticky"}, E.UNSUPPORTED_ASSIGNOR),
        ({"member_epoch": 1}, E.FENCED_MEMBER_EPOCH),
        ({"member_epoch": 3}, E.FENCED_MEMBER_EPOCH),
        ({"member_epoch": -2}, E.INVALID_REQUEST),
        ({"member_epoch": 0}, E.INVALID_REQUEST),
        ({"member_id": "other"}, E.UNKNOWN_MEMBER_ID),
        ({"member_id": "x" * 40_000}, E.INVALID_REQUEST),
        ({"group_id": "other"}, E.GROUP_ID_NOT_FOUND),
        ({"subscribed_topic_names": tuple(f"{each:0200}" for each in range(6_000))}, E.INVALID_REQUEST),
        ({"subscribed_topic_names": ("é" * 20_000,)}, E.INVALID_REQUEST),
    ],
    ids=range(12),
)
async def test_a_refused_heartbeat_changes_nothing(node, fields, code):
    (a,) = await joined(node, "a")
    before = await node.described(), node.partition.log.log_end_offset
    answer = await a.send(**fields)
    assert answer.error_code is code
    assert answer.error_message
    assert (await node.described(), node.partition.log.log_end_offset) == before


async def test_a_refused_join_creates_no_group(node):
    assert (await Consumer(node, "a").join(subscribed_topic_regex="(")).error_code is E.INVALID_REGULAR_EXPRESSION
    assert node.groups.list_groups(CONTEXT, ListGroups()).groups == ()


async def test_settings_limit_the_group_and_fix_its_intervals(make_world):
    settings = ConsumerGroupSettings(max_size=2, heartbeat_interval_ms=7_000, assignment_interval_ms=1_000)
    node = await Coordinator.of(make_world(groups={"consumer": settings}))
    a, b = await joined(node, "a", "b")
    assert ((await a.beat()).heartbeat_interval_ms, a.assigned, b.assigned) == (7_000, ALL, set())
    assert (await Consumer(node, "c").join()).error_code is E.GROUP_MAX_SIZE_REACHED
    await asyncio.sleep(1.1)
    await settle(a, b)
    assert len(b.assigned) == 2


async def test_no_epoch_is_told_before_it_is_committed(world, node):
    world.disk.gate.clear()
    joining = asyncio.ensure_future(Consumer(node, "a").join())
    await asyncio.sleep(0.1)
    describing = asyncio.ensure_future(node.described())
    await asyncio.sleep(1)
    assert not joining.done()
    assert not describing.done()
    world.disk.gate.set()
    assert (await joining).member_epoch == (await describing).group_epoch == 2


async def test_records_that_the_log_refuses_are_written_later(make_world):
    world = make_world(log={"min_insync_replicas": 2})
    node = await Coordinator.of(world)
    a, b = Consumer(node, "a"), Consumer(node, "b")
    assert (await a.join()).error_code is E.COORDINATOR_NOT_AVAILABLE
    assert (await b.join()).error_code is E.COORDINATOR_NOT_AVAILABLE
    assert node.partition.log.log_end_offset == 0
    world.set_isr(node.partition.topic_partition, 1, 2)
    await world.until(lambda: node.partition.log.log_end_offset)
    (group,) = world.groups.shard_of("g")
    assert [each.member_id for each in group.membership.members] == ["a"]


@pytest.mark.long
async def test_a_large_group_is_assigned_in_the_background_and_survives_a_failover(node):
    node.create("wide", b"w" * 16, 1_200)
    pause_often()
    members = [Consumer(node, f"m{each}") for each in range(30)]
    answers = await asyncio.gather(*[each.join(subscribed_topic_names=("wide",)) for each in members])
    assert {each.error_code for each in answers} == {E.NONE}
    for _ in range(3):
        await asyncio.sleep(0.5)
        await settle(*members)
    assert sorted(index for each in members for index in each.assigned) == list(range(1_200))
    assert {len(each.assigned) for each in members} == {40}
    before = await node.described()
    await node.reopen()
    await settle(*members)
    assert await node.described() == before


@pytest.mark.long
async def test_steps_with_many_topics_pause_and_give_no_partition_two_owners(node):
    names = tuple(f"t{each}" for each in range(300))
    for at, name in enumerate(names):
        node.create(name, at.to_bytes(16) if at else b"t" * 16, 1)
    pause_often()
    members = [Consumer(node, f"m{each}") for each in range(4)]

    async def take_part(member: Consumer, after_s: float) -> None:
        await asyncio.sleep(after_s)
        assert (await member.join(subscribed_topic_names=names)).error_code is E.NONE
        for _ in range(8):
            assert (await member.report()).error_code is E.NONE
            held = [row.topic_id for each in members for row in each.rows]
            assert len(held) == len(set(held))

    await asyncio.gather(*[take_part(each, at * 1e-9) for at, each in enumerate(members)])
    await settle(*members)
    assert [len(each.rows) for each in members] == [75] * 4


async def test_a_member_that_leaves_during_its_step_gets_nothing(node, monkeypatch):
    (a,) = await joined(node, "a")
    (group,) = node.world.groups.shard_of("g")
    original, now = membership.next_holding, node.world.groups.shard_of("g").parts.now()

    def overtaken(*given):
        found = original(*given)
        group.membership.remove(group.membership.members.get("b"), "it leaves", now)
        return found

    monkeypatch.setattr(membership, "next_holding", overtaken)
    assert (await Consumer(node, "b").join()).error_code is E.COORDINATOR_LOAD_IN_PROGRESS
    monkeypatch.undo()
    await settle(a)
    await node.reopen()
    assert ([each.member_id for each in (await node.described()).members], a.assigned) == (["a"], ALL)


async def test_offsets_and_the_group_are_deleted_only_when_no_member_uses_them(node):
    (a,) = await joined(node, "a")
    await a.commit(0)
    request = OffsetDelete(group_id="g", topics=(OffsetDeleteTopic(name="foo", partitions=(0,)),))
    refused = await node.ask(node.offsets.delete, request)
    assert refused.topics[0].partitions[0].error_code is E.GROUP_SUBSCRIBED_TO_TOPIC
    deletion = DeleteGroups(groups_names=("g",))
    assert (await node.groups.delete(CONTEXT, deletion)).results[0].error_code is E.NON_EMPTY_GROUP
    await a.beat(member_epoch=-1)
    assert (await node.groups.delete(CONTEXT, deletion)).results[0].error_code is E.NONE
    await node.reopen()
    assert node.groups.list_groups(CONTEXT, ListGroups()).groups == ()


async def test_an_offset_is_retained_from_its_commit_or_the_last_departure_whichever_is_later(world, node):
    async def shown_on(day: int) -> dict[str, int]:
        world.clock.now_ms = lambda: 1_000 + day * DAY_MS
        await world.groups.expire_offsets()
        await asyncio.sleep(1)
        return node.shown()

    (a,) = await joined(node, "a")
    await a.commit(0)
    await shown_on(3)
    await a.beat(member_epoch=-1)
    assert await shown_on(9) == {"foo": 7}
    assert await node.committed(5) is E.NONE
    assert await shown_on(10) == {"t": 5}
    assert await shown_on(16) == {}
