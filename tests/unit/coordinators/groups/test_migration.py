"""A group changes between the classic and the consumer protocol while it has members."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client.consumer.group.assignors.sticky import encode_owned
from raftkafka.model.errors import ErrorCode
from raftkafka.settings.values import ConsumerGroupSettings
from tests.unit.coordinators.groups.consumers import ALL, Classic, Consumer, Coordinator, joined, settle

E = ErrorCode
HINT = encode_owned([("foo", 0), ("foo", 1)], 3)


@pytest.fixture
async def node(world) -> Coordinator:
    return await Coordinator.of(world)


async def mixed(node: Coordinator) -> tuple[Classic, Consumer]:
    await (old := Classic(node)).rejoin()
    await (new := Consumer(node, "new")).join()
    assert await old.beat() is E.REBALANCE_IN_PROGRESS
    await old.rejoin()
    await new.beat()
    assert (len(old.assigned), new.assigned) == (2, set())
    await old.rejoin()
    await settle(new)
    assert (await old.beat(), new.assigned) == (E.NONE, ALL - old.assigned)
    return old, new


@pytest.mark.parametrize("fails_over", [False, True])
async def test_a_group_migrates_up_and_down_with_its_offsets(node, fails_over):
    old, new = await mixed(node)
    assert await new.commit(min(new.assigned)) is E.NONE
    if fails_over:
        await node.reopen()
    assert (node.kind(), (await node.described()).group_state) == ("consumer", "Stable")
    await new.beat(member_epoch=-1)
    if fails_over:
        await node.reopen()
    assert (node.kind(), await old.beat()) == ("classic", E.REBALANCE_IN_PROGRESS)
    await old.rejoin()
    await node.reopen()
    assert (node.state(), old.assigned, node.shown()) == ("Stable", ALL, {"foo": 7})


async def test_the_group_is_downgraded_when_the_last_new_member_expires(node):
    old, _ = await mixed(node)
    for _ in range(10):
        await asyncio.sleep(5)
        code = await old.beat()
    assert (node.kind(), code) == ("classic", E.REBALANCE_IN_PROGRESS)


async def test_a_partition_that_a_cooperative_member_is_giving_up_is_not_free(node):
    await (old := Classic(node)).rejoin()
    await old.rejoin(claims={0, 1})
    await (new := Consumer(node, "new")).join()
    assert new.assigned == set()
    await old.rejoin()
    await settle(new)
    assert (old.assigned, new.assigned) == ({0, 1}, {2, 3})


async def test_static_members_replace_each_other_across_the_protocols(node):
    await (old := Classic(node, "i")).rejoin()
    await (new := Consumer(node, "new", instance_id="i")).join()
    assert (node.kind(), new.assigned, new.epoch) == ("consumer", ALL, old.generation)
    assert await old.beat() is E.UNKNOWN_MEMBER_ID
    await (back := Classic(node, "i")).join()
    assert node.kind() == "classic"
    await back.rejoin()
    assert back.assigned == ALL


@pytest.mark.parametrize("has_synced", [False, True])
async def test_an_upgrade_that_adds_no_member_assigns_what_the_classic_group_has_not(node, has_synced):
    old = Classic(node, "i")
    await (old.rejoin(claims={0, 1}) if has_synced else old.join())
    await (new := Consumer(node, "new", instance_id="i")).join()
    await settle(new)
    assert new.assigned == ALL


async def test_an_upgrade_that_adds_no_member_serves_a_classic_member_that_was_joining(node):
    await Classic(node, "i").rejoin()
    joining = asyncio.ensure_future((other := Classic(node)).join())
    await asyncio.sleep(1)
    await (new := Consumer(node, "new", instance_id="i")).join()
    assert (await joining).error_code is E.REBALANCE_IN_PROGRESS
    await settle(new)
    await other.rejoin()
    assert (len(new.assigned), other.assigned) == (2, ALL - new.assigned)


async def test_an_empty_group_changes_its_kind_and_keeps_its_offsets(node):
    await node.committed(5)
    (new,) = await joined(node, "new")
    await new.beat(member_epoch=-1)
    await node.reopen()
    assert (node.kind(), node.shown()) == ("consumer", {"t": 5})
    await Classic(node).rejoin()
    await node.reopen()
    assert (node.kind(), node.shown()) == ("classic", {"t": 5})


@pytest.mark.parametrize(("policy", "user_data"), [("downgrade", None), ("bidirectional", b"tasks")])
async def test_a_refused_upgrade_leaves_a_stable_group_alone(make_world, policy, user_data):
    node = await Coordinator.of(make_world(groups={"consumer": ConsumerGroupSettings(migration_policy=policy)}))
    await (old := Classic(node)).rejoin(user_data=user_data)
    assert (await Consumer(node, "new").join()).error_code is E.GROUP_ID_NOT_FOUND
    assert (node.kind(), await old.beat()) == ("classic", E.NONE)


@pytest.mark.parametrize(
    ("assignor", "user_data"),
    [("cooperative-sticky", HINT), ("cooperative-sticky", HINT[-4:]), ("sticky", HINT), ("sticky", HINT[:-4])],
    ids=range(4),
)
async def test_the_user_data_of_a_sticky_assignor_does_not_prevent_an_upgrade(node, assignor, user_data):
    await (old := Classic(node, assignor=assignor)).rejoin(user_data=user_data)
    answer = await (new := Consumer(node, "new")).join()
    assert (answer.error_code, new.assigned) == (E.NONE, set())
    await old.rejoin()
    await old.rejoin()
    await settle(new)
    assert (len(new.assigned), old.assigned) == (2, ALL - new.assigned)


@pytest.mark.parametrize(
    ("assignor", "user_data"),
    [("by-tenant", HINT), ("cooperative-sticky", HINT + b"more"), ("sticky", b"abc"), ("stream", None)],
    ids=range(4),
)
async def test_an_assignor_that_needs_its_user_data_is_named_in_the_refusal(node, caplog, assignor, user_data):
    await Classic(node, assignor=assignor).rejoin(user_data=user_data)
    for _ in range(2):
        answer = await Consumer(node, "new").join()
        assert answer.error_code is E.GROUP_ID_NOT_FOUND
        assert f"its assignor '{assignor}' passes user data" in answer.error_message
    (group,) = node.world.groups.shard_of("g")
    assert [answer.error_message in each.reason for each in group.membership.history][-2:] == [False, True]
    assert sum(answer.error_message in each for each in caplog.messages) == 1


async def test_a_classic_heartbeat_leaves_the_assignment_to_the_new_members(node):
    old, new = await mixed(node)
    await (other := Consumer(node, "other")).join()
    await other.beat(member_epoch=-1)
    await old.beat()
    assert (await node.described()).group_state == "Assigning"
    await new.beat()
    assert await old.beat() is E.REBALANCE_IN_PROGRESS


async def test_classic_members_go_on_alone_if_the_policy_forbids_a_downgrade(make_world):
    node = await Coordinator.of(make_world(groups={"consumer": ConsumerGroupSettings(migration_policy="upgrade")}))
    old, new = await mixed(node)
    await new.beat(member_epoch=-1)
    assert E.REBALANCE_IN_PROGRESS in (await old.beat(), await old.beat())
    await old.rejoin()
    assert (node.kind(), old.assigned) == ("consumer", ALL)


@pytest.mark.parametrize(("policy", "is_interrupted"), [("downgrade", False), ("bidirectional", True)])
async def test_an_upgrade_that_fails_after_it_has_begun_interrupts_a_rebalance(make_world, policy, is_interrupted):
    node = await Coordinator.of(make_world(groups={"consumer": ConsumerGroupSettings(migration_policy=policy)}))
    await (old := Classic(node)).rejoin(user_data=b"tasks")
    joining = asyncio.ensure_future(Classic(node).join())
    await asyncio.sleep(1)
    assert (await Consumer(node, "new").join()).error_code is E.GROUP_ID_NOT_FOUND
    await old.join()
    assert (await joining).error_code is (E.REBALANCE_IN_PROGRESS if is_interrupted else E.NONE)


async def test_a_classic_member_keeps_the_assignor_of_the_member_that_it_replaces(node):
    await Consumer(node, "static", instance_id="i").join(server_assignor="range")
    await Consumer(node, "other").join()
    await Classic(node, "i").join()
    await node.reopen()
    assert (await node.described()).assignor_name == "range"
