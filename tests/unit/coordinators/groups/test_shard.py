"""A shard serves each kind of group by its own rules, and only between its load and its end."""

from __future__ import annotations

import asyncio
from unittest.mock import Mock

import pytest

from raftkafka.broker.responses.pending import results_of
from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.coordinators.groups import parts
from raftkafka.coordinators.rules.groups.consumer.values import ConsumerRecord, Epoch, Kind
from raftkafka.coordinators.rules.groups.effects import Client
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartition,
    OffsetCommitTopic,
    OffsetDelete,
    OffsetFetchGroup,
)
from raftkafka.model.api.group_members import (
    Heartbeat,
    JoinGroup,
    JoinGroupProtocol,
    LeaveGroup,
    LeavingMember,
    SyncGroup,
)
from raftkafka.model.api.share_groups import ShareGroupHeartbeat
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from tests.unit.coordinators.common.scripted import settled
from tests.unit.coordinators.groups.consumers import FOO, Classic, Consumer, Coordinator, joined
from tests.unit.coordinators.groups.group_broker import commit_unverified
from tests.unit.coordinators.rules.groups.pauses import at_first_pause

E = ErrorCode


class Node(Coordinator):
    @property
    def shard(self):
        (shard,) = self.world.groups
        return shard

    def leave(self, member_id, group="g"):
        return self.shard.leave(LeaveGroup(group_id=group, members=(LeavingMember(member_id=member_id),)))

    async def refusals(self, member_id, group="g"):
        """The error codes of a sync, a heartbeat and a departure."""
        member = {"group_id": group, "generation_id": 1, "member_id": member_id}
        left = await self.ask(
            self.members.leave, LeaveGroup(group_id=group, members=(LeavingMember(member_id=member_id),))
        )
        synced = await self.ask(self.members.sync, SyncGroup(**member))
        beat = await self.ask(self.members.heartbeat, Heartbeat(**member))
        return {synced.error_code, beat.error_code, left.members[0].error_code}

    async def shard_commit(self, *, producer=None, rows=1, kafka_version=-1, **fields):
        """The error codes of a commit to `foo` that needs no verification."""
        partitions = (OffsetCommitPartition(partition=0, committed_offset=5),) * rows
        request = OffsetCommit(group_id="g", topics=(OffsetCommitTopic(name="foo", partitions=partitions),), **fields)
        if producer:
            self.partition.log.producers.allow(*producer)
        answer = await commit_unverified(self.world, request, producer, kafka_version=kafka_version)
        return [each.error_code for each in answer.topics[0].partitions]


@pytest.fixture
async def node(world, failed_tasks):
    yield await Node.of(world)
    assert not failed_tasks


@pytest.fixture
def loading(monkeypatch):
    """A load that has read the log waits while this event is cleared."""
    load, may_end = CoordinatorLog.load, asyncio.Event()

    async def held(self, into):
        await load(self, into)
        await may_end.wait()

    may_end.set()
    monkeypatch.setattr(CoordinatorLog, "load", held)
    return may_end


async def test_classic_requests_find_no_member_in_a_share_group_or_an_unknown_one(node):
    beat = ShareGroupHeartbeat(group_id="g", member_id="m", member_epoch=0, subscribed_topic_names=("foo",))
    await node.ask(lambda _, request: node.shard.shares.heartbeat(request, Client(client_id="", client_host="")), beat)
    assert await node.refusals("m") == await node.refusals("m", "unknown") == {E.UNKNOWN_MEMBER_ID}
    assert (await node.join("m", "unknown")).error_code is E.UNKNOWN_MEMBER_ID
    assert (await node.join()).error_code is E.INCONSISTENT_GROUP_PROTOCOL
    assert await node.committed(5) is E.GROUP_ID_NOT_FOUND
    assert await node.committed(5, group="unknown", generation_id=0) is E.ILLEGAL_GENERATION
    assert len(list(node.shard)) == 1
    await node.reopen()
    (group,) = node.shard
    assert len(group.membership.members) == 1
    await asyncio.sleep(node.world.settings.groups.share.session_timeout_ms / 1000 + 1)
    assert not group.membership.members
    assert (await node.join("m")).error_code is E.INCONSISTENT_GROUP_PROTOCOL


async def test_a_classic_member_cannot_join_a_share_group_by_naming_its_protocol_type(node):
    beat = ShareGroupHeartbeat(group_id="g", member_id="m", member_epoch=0, subscribed_topic_names=("foo",))
    await node.ask(lambda _, request: node.shard.shares.heartbeat(request, Client(client_id="", client_host="")), beat)
    protocols = (JoinGroupProtocol(name="range", metadata=b""),)
    timeouts = {"session_timeout_ms": 10_000, "rebalance_timeout_ms": 10_000}
    request = JoinGroup(group_id="g", member_id="", protocol_type="share", protocols=protocols, **timeouts)
    assert (await node.ask(node.members.join, request)).error_code is E.INCONSISTENT_GROUP_PROTOCOL


async def test_a_session_timeout_out_of_range_creates_no_group(make_world):
    node = await Node.of(make_world(groups={"min_session_timeout_ms": 10_001}))
    assert ((await node.join()).error_code, list(node.shard)) == (E.INVALID_SESSION_TIMEOUT, [])


async def test_a_member_id_begins_with_the_instance_id_or_the_client_id(node):
    assert (await node.join()).member_id.startswith("app-")
    assert (await node.join(group="static", group_instance_id="one")).member_id.startswith("one-")


async def test_an_empty_consumer_group_becomes_classic_only_for_a_new_member(node):
    (consumer,) = await joined(node, "a")
    await consumer.send(member_epoch=-1)
    assert ((await node.join("old")).error_code, node.kind()) == (E.UNKNOWN_MEMBER_ID, "consumer")
    assert ((await node.join()).error_code, node.kind()) == (E.MEMBER_ID_REQUIRED, "classic")


async def test_a_classic_member_has_left_a_consumer_group_once_that_is_committed(world, node):
    await joined(node, "a")
    await (classic := Classic(node)).rejoin()
    assert await node.refusals("unknown") == {E.UNKNOWN_MEMBER_ID}
    world.disk.gate.clear()
    answer = node.leave(classic.member_id)
    assert (await answer).error_code is E.COORDINATOR_NOT_AVAILABLE
    world.disk.gate.set()
    await node.reopen()
    assert [each.member_id for each in (await node.described()).members] == ["a"]


async def test_each_departure_is_on_its_way_to_the_log_before_other_requests_can_see_it(node):
    await joined(node, "a", "b")
    (group,), seen = node.shard, []
    written = group.written
    with at_first_pause(lambda: seen.append((len(group.membership.members), group.written > written))):
        answer = node.leave("a")
    await results_of([answer])
    assert seen == [(1, True)]


async def test_a_group_is_downgraded_when_an_operator_removes_its_last_new_member(node):
    await joined(node, "a")
    await Classic(node).rejoin()
    answer = await node.ask(node.members.leave, LeaveGroup(group_id="g", members=(LeavingMember(member_id="a"),)))
    assert ([each.error_code for each in answer.members], node.kind()) == ([E.NONE], "classic")


async def test_only_the_last_departure_from_a_classic_group_waits_for_the_log(world, node):
    await node.committed(5, group="empty")
    await node.formed()
    world.disk.gate.clear()
    node.commit(6, group="empty")
    for group in ("empty", "g", "unknown"):
        assert node.leave("stranger", group).members[0].error_code is E.UNKNOWN_MEMBER_ID


async def test_a_closed_shard_lets_no_member_leave_and_holds_no_groups(node):
    member_id, shard = await node.formed(), node.shard
    node.hand_over()
    await settled()
    with pytest.raises(ApiError) as refusal:
        shard.leave(LeaveGroup(group_id="g", members=(LeavingMember(member_id=member_id),)))
    assert (refusal.value.code, list(shard)) == (E.NOT_COORDINATOR, [])
    assert shard.offsets.delete_offsets(OffsetDelete(group_id="g", topics=())).error_code is E.NOT_COORDINATOR


async def test_the_timer_of_a_deleted_group_does_nothing(node):
    assert (await node.join()).error_code is E.MEMBER_ID_REQUIRED
    assert await node.shard.offsets.delete_group("g") is E.NONE
    await asyncio.sleep(11)
    assert not list(node.shard)


async def test_a_commit_without_a_member_needs_a_transaction_while_the_group_has_members(node):
    classic = Classic(node)
    for join in (classic.rejoin, Consumer(node, "a").join):
        await join()
        assert await node.shard_commit() == [E.UNKNOWN_MEMBER_ID]
        assert await node.shard_commit(producer=(7, 0)) == [E.NONE]
    await node.reopen()
    assert node.shown() == {}
    node.shard.transaction_ended(7, commits=True)
    await settled()
    assert node.shown() == {"foo": 5}


async def test_a_member_of_a_consumer_group_commits_and_fetches_with_its_epoch(node):
    (consumer,) = await joined(node, "a")
    member = {"member_id": "a", "generation_id": consumer.epoch}
    assert await node.shard_commit(**member, kafka_version=8) == [E.UNSUPPORTED_VERSION]
    assert await node.shard_commit(**member) == [E.NONE]
    for epoch, code, topics in [(consumer.epoch, E.NONE, 1), (consumer.epoch + 1, E.STALE_MEMBER_EPOCH, 0)]:
        answer = node.shard.fetch(OffsetFetchGroup(group_id="g", member_id="a", member_epoch=epoch))
        assert (answer.error_code, len(answer.topics)) == (code, topics)


async def test_only_a_fetch_that_asks_for_stable_offsets_waits_for_a_transaction(node):
    await node.shard_commit()
    await node.shard_commit(producer=(7, 0))
    wanted = OffsetFetchGroup(group_id="g", member_id="a classic group ignores it", member_epoch=1)
    answers = [node.shard.fetch(wanted), node.shard.fetch(wanted, require_stable=True)]
    assert [each.topics[0].partitions[0].error_code for each in answers] == [E.NONE, E.UNSTABLE_OFFSET_COMMIT]


async def test_a_commit_without_records_writes_nothing_and_one_beyond_the_last_group_is_refused(node, monkeypatch):
    assert (await node.committed(5, group="first"), await node.shard_commit(rows=0)) == (E.NONE, [])
    monkeypatch.setattr(parts, "GROUPS_MAX", 2)
    assert await node.committed(5, group="third") is E.COORDINATOR_NOT_AVAILABLE
    assert node.partition.log.log_end_offset == 1


async def test_a_consumer_group_is_described_as_a_classic_one_only_on_request(node):
    await joined(node, "a")
    await node.formed("classic")
    for group, options, state in [
        ("g", {}, "Dead"),
        ("g", {"of_any_kind": True}, "Stable"),
        ("classic", {"of_any_kind": True}, "Stable"),
        ("unknown", {"of_any_kind": True}, "Dead"),
    ]:
        assert node.shard.described(group, include_history=False, **options).group_state == state, group
    assert [[each.member_id for each in node.shard.software(group)] for group in ("g", "unknown")] == [["a"], []]


async def test_the_records_of_consumer_groups_are_loaded(node):
    node.shard.parts.journal.write([ConsumerRecord(kind=Kind.EPOCH, group_id="g", value=Epoch(epoch=1, topics_hash=0))])
    await settled()
    await node.reopen()
    assert [each.group_id for each in node.shard] == ["g"]


async def test_the_next_coordinator_removes_the_records_that_no_group_uses(node):
    await joined(node, "a")
    node.shard.parts.journal.write([ConsumerRecord(kind=Kind.EPOCH, group_id="g")])
    await settled()
    ends = [node.partition.log.log_end_offset]
    for _ in range(2):
        await node.reopen()
        await settled()
        ends.append(node.partition.log.log_end_offset)
    assert ends[0] < ends[1] == ends[2]


async def test_a_topic_that_is_recreated_during_the_load_loses_its_offsets(world, node, loading):
    await node.shard_commit()
    await node.committed(7)
    loading.clear()
    node.hand_over()
    node.take_over()
    await settled()
    world.delete(world.store.image.topic_by_name("foo"))
    node.create("foo", FOO.upper(), 1)
    loading.set()
    await settled()
    assert node.shown() == {"t": 7}
    world.delete(world.store.image.topic_by_name("t"))
    await world.until(lambda: node.shown() == {}, timeout_s=0.01)


async def test_a_damaged_log_loads_nothing(node, monkeypatch):
    monkeypatch.setattr(CoordinatorLog, "load", Mock(side_effect=CorruptionError("a bit has flipped")))
    node.hand_over()
    node.take_over()
    await settled()
    assert node.fetch().error_code is E.NOT_COORDINATOR


@pytest.mark.parametrize("stage", ["commit", "read", "end of transactions"])
async def test_a_shard_that_is_closed_before_it_serves_never_does(world, node, loading, stage, monkeypatch):
    if stage == "commit":
        world.disk.gate.clear()
    node.commit(5)
    loading.clear()
    node.hand_over()
    node.take_over()
    await settled()
    shard = node.shard
    if stage == "end of transactions":
        shard.transaction_ended(7, commits=True)
        monkeypatch.setattr(
            "raftkafka.coordinators.rules.groups.table.GroupTable.end_transaction", lambda *_, **__: world.groups.stop()
        )
    else:
        world.groups.stop()
    world.disk.gate.set()
    loading.set()
    await settled()
    assert (shard.is_loaded, list(shard)) == (False, [])
