"""The coordinator's states of share-partitions: what leaders and operators are told, and only once it is committed."""

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.groups.share_states import FROM_START
from raftkafka.coordinators.rules.groups.effects import Client
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.handlers.apis import share_groups as handlers
from raftkafka.metadata.commands import AddPartitions
from raftkafka.model.api import share_groups as api
from raftkafka.model.api.share_state import ShareStateRow
from raftkafka.model.errors import ApiError, ErrorCode

FINE, UNKNOWN = ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


async def settled(outcome):
    return await outcome if asyncio.isfuture(outcome) else outcome


class Coordinator:
    """Its cluster has the topics `t` and `u`, with one partition each."""

    def __init__(self, world) -> None:
        self.world = world
        self.keys = {name: world.create(name, 1) for name in ("t", "u")}

    @property
    def shard(self):
        return self.world.groups.serving("g")

    @property
    def keeper(self):
        return self.shard.share_states

    def reset(self, *starts, topic="t"):
        rows = tuple(api.NewStartOffset(partition=index, start_offset=offset) for index, offset in starts)
        topics = (api.NewStartOffsetsTopic(topic_name=topic, partitions=rows),)
        return self.keeper.reset(api.AlterShareGroupOffsets(group_id="g", topics=topics))

    def delete(self, *names):
        return self.keeper.delete(api.DeleteShareGroupOffsets(group_id="g", topic_names=names))

    def exchange(self, **fields):
        return self.keeper.exchange([ShareStateRow(group_id="g", **self.keys["t"]._asdict(), leader_epoch=4, **fields)])

    async def heartbeat(self, epoch, names=None) -> None:
        request = api.ShareGroupHeartbeat(group_id="g", member_id="m", member_epoch=epoch, subscribed_topic_names=names)
        await settled(self.shard.shares.heartbeat(request, Client(client_id="", client_host="")))

    def stored(self, wanted=None):
        topics = self.keeper.stored("g", wanted)
        return {each.name: [row.snapshot for row in each.partitions] for each in topics}

    async def reload(self) -> None:
        """Read the groups from the log, as the next coordinator does."""
        await asyncio.sleep(1)
        before = self.shard
        self.world.fence(1)
        self.world.restart(1)
        await self.world.until(lambda: self.shard not in (None, before))


@pytest.fixture
async def coordinator(world):
    world.start_brokers(1)
    world.run()
    made = Coordinator(world)
    await world.leading("__consumer_offsets", cleanup_policy="compact")
    await world.until(lambda: made.shard)
    return made


def codes(response):
    return [row.error_code for topic in response.topics for row in topic.partitions]


async def test_a_reset_creates_the_group_and_sets_the_partitions_that_exist(coordinator):
    assert codes(coordinator.reset((0, 5), topic="missing")) == [UNKNOWN]
    assert coordinator.shard.parts.groups.get("g") is None
    response = await coordinator.reset((-1, 5), (0, 0), (1, 5))
    assert (codes(response), response.topics[0].topic_id) == ([UNKNOWN, FINE, UNKNOWN], coordinator.keys["t"].topic_id)
    assert codes(await coordinator.reset((0, -1), topic="u")) == [FINE]
    await coordinator.reload()
    assert coordinator.stored() == {"t": [snapshot.encode(0)], "u": [b""]}
    assert coordinator.shard.shares.existing("g")[1].generation == 2


async def test_one_topic_that_exists_is_enough_for_a_reset_to_create_the_group(coordinator):
    rows = (api.NewStartOffset(partition=0, start_offset=5),)
    topics = tuple(api.NewStartOffsetsTopic(topic_name=name, partitions=rows) for name in ("missing", "t"))
    request = api.AlterShareGroupOffsets(group_id="g", topics=topics)
    assert codes(await coordinator.keeper.reset(request)) == [UNKNOWN, FINE]


async def test_a_reset_that_sets_nothing_still_stores_its_new_group(coordinator):
    assert codes(await coordinator.reset((1, 5))) == [UNKNOWN]
    await coordinator.reload()
    assert coordinator.shard.parts.groups.get("g") is not None


async def test_operators_change_only_a_share_group_without_members(coordinator):
    def refusal(change, *arguments, **more):
        with pytest.raises(ApiError) as raised:
            change(*arguments, **more)
        return raised.value.code

    assert refusal(coordinator.delete, "t") is ErrorCode.GROUP_ID_NOT_FOUND
    await coordinator.heartbeat(0, ("t",))
    assert refusal(coordinator.delete, "t") is ErrorCode.NON_EMPTY_GROUP
    for topic in ("t", "missing"):
        assert refusal(coordinator.reset, (0, 5), topic=topic) is ErrorCode.NON_EMPTY_GROUP
    assert coordinator.stored() == {"t": [b""]}


async def test_deleting_offsets_forgets_only_the_named_topics_of_the_group(coordinator):
    await coordinator.heartbeat(0, ("t",))
    await coordinator.heartbeat(-1)
    response = await coordinator.delete("missing", "u", "t")
    assert [each.error_code for each in response.topics] == [UNKNOWN, UNKNOWN, FINE]
    assert "t" not in coordinator.shard.shares.existing("g")[1].former.names
    await coordinator.reload()
    assert coordinator.stored() == {}


async def test_a_deletion_that_was_not_committed_in_time_can_be_repeated(coordinator):
    await coordinator.reset((0, 5))
    coordinator.world.disk.gate.clear()
    assert (await coordinator.delete("t", "u")).error_code is ErrorCode.COORDINATOR_NOT_AVAILABLE
    coordinator.world.disk.gate.set()
    for expected in [FINE, UNKNOWN], [UNKNOWN, UNKNOWN]:
        assert [each.error_code for each in (await settled(coordinator.delete("t", "u"))).topics] == expected


async def test_a_coordinator_that_stops_writing_during_a_request_fails_all_of_it(coordinator, monkeypatch):
    await coordinator.reset((0, 5))
    journal = coordinator.shard.parts.journal

    def pausing(items):
        for each in items:
            yield each
            journal.refusal = ErrorCode.COORDINATOR_NOT_AVAILABLE
        journal.refusal = FINE

    with monkeypatch.context() as patched:
        patched.setattr("raftkafka.coordinators.groups.share_states.sliced_rows", pausing)
        with pytest.raises(ApiError, match="COORDINATOR_NOT_AVAILABLE"):
            coordinator.reset((0, 6), (0, 7))
        journal.refusal = FINE
        patched.setattr("raftkafka.coordinators.groups.share_states.sliced", pausing)
        assert coordinator.delete("t", "u").error_code is ErrorCode.COORDINATOR_NOT_AVAILABLE
    journal.refusal = FINE
    assert [each.error_code for each in (await settled(coordinator.delete("t"))).topics] == [FINE]


@pytest.mark.parametrize(
    ("is_native", "code"), [(True, ErrorCode.MESSAGE_TOO_LARGE), (False, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)]
)
async def test_a_group_that_does_not_fit_into_a_response_is_left_to_the_next(coordinator, monkeypatch, is_native, code):
    await coordinator.heartbeat(0, ("t",))
    monkeypatch.setattr(handlers, "check_started", lambda _: None)
    monkeypatch.setattr(handlers, "OFFSET_ROWS_MAX", 1)
    handler = handlers.ShareGroupsHandler(coordinator=coordinator.world.groups, leaders=None)
    context, wanted = SimpleNamespace(is_native=is_native), api.ShareOffsetsGroup(group_id="g")
    response = await handler.describe_offsets(context, api.DescribeShareGroupOffsets(groups=(wanted, wanted)))
    assert [each.error_code for each in response.groups] == [FINE, code]


async def test_a_leader_hears_that_its_group_is_missing_or_that_its_claim_is_void(coordinator):
    results = coordinator.exchange() + coordinator.exchange(claim="old")
    assert [each.error_code for each in results] == [UNKNOWN, ErrorCode.FENCED_STATE_EPOCH]
    assert (coordinator.stored(), coordinator.keeper.committed("g")) == ({}, FINE)
    coordinator.shard.parts.journal.refusal = ErrorCode.COORDINATOR_NOT_AVAILABLE
    assert coordinator.exchange(claim="old")[0].error_code is ErrorCode.COORDINATOR_NOT_AVAILABLE


async def test_a_state_is_confirmed_only_once_it_is_committed(coordinator):
    await coordinator.reset((0, 5))
    [claimed] = await coordinator.exchange()
    assert claimed.snapshot == snapshot.encode(5)
    coordinator.world.disk.gate.clear()
    storing = coordinator.exchange(claim=claimed.claim, number=1, snapshot=snapshot.encode(7))
    committed = coordinator.keeper.committed("g")
    [result] = await storing
    assert FINE not in (result.error_code, await committed)
    coordinator.world.disk.gate.set()
    await coordinator.reload()
    assert coordinator.keeper.stored("g", None)[0].partitions == [(0, 4, snapshot.encode(7))]


async def test_only_a_partition_that_was_added_later_starts_at_zero(coordinator):
    await coordinator.heartbeat(0, ("t",))
    coordinator.world.commit(AddPartitions(topic_id=coordinator.keys["t"].topic_id, first=1, partitions=((1,),)))
    wanted = [api.ShareOffsetsTopic(topic_name=name, partitions=(0, 1, 2)) for name in ("t", "u", "missing")]
    assert coordinator.stored(wanted) == {"t": [b"", FROM_START, b""], "u": [b""] * 3, "missing": [b""] * 3}


async def test_tidying_forgets_deleted_topics_and_groups(coordinator):
    for topic in ("t", "u"):
        await coordinator.reset((0, 5), topic=topic)
    coordinator.world.delete(coordinator.keys["t"])
    assert list(coordinator.stored()) == ["u"]
    parts = coordinator.shard.parts
    parts.share_groups["deleted"] = None
    parts.journal.refusal = ErrorCode.COORDINATOR_NOT_AVAILABLE
    coordinator.keeper.tidy()
    assert "g" in parts.share_groups
    parts.journal.refusal = FINE
    coordinator.keeper.tidy()
    assert list(parts.share_groups) == ["g"]
    await coordinator.reload()
    assert list(coordinator.shard.shares.existing("g")[1].states.first_counts) == [coordinator.keys["u"].topic_id]


async def test_tidying_writes_nothing_for_what_is_deleted_during_its_pause(coordinator, monkeypatch):
    await coordinator.reset((0, 5))
    coordinator.world.delete(coordinator.keys["t"])
    (group, membership), topic_id = coordinator.shard.shares.existing("g"), coordinator.keys["t"].topic_id
    written = group.written
    for delete in (
        lambda patched: patched.setattr(membership.states, "first_counts", {}),
        lambda patched: patched.setattr(membership, "is_dead", True),
        lambda patched: patched.setattr(coordinator.shard.parts, "groups", ()),
    ):
        with monkeypatch.context() as patched:

            def pausing(items, delete=delete, patched=patched):
                if items == [topic_id]:
                    delete(patched)
                return items

            patched.setattr("raftkafka.coordinators.groups.share_states.sliced", pausing)
            coordinator.keeper.tidy()
        assert (group.written, list(membership.states.first_counts)) == (written, [topic_id])
