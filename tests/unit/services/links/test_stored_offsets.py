"""A coordinator stores the offsets that a link brings, but never undoes what a group has done here."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.broker.responses.pending import results_of
from raftkafka.coordinators.rules.groups.effects import Client
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.metadata.commands import CreateTopic
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetCommitPartition, OffsetCommitTopic
from raftkafka.model.api.group_members import JoinGroup, JoinGroupProtocol
from raftkafka.model.api.mirrors import CopiedGroup, CopiedOffset, CopiedTopic, CopyOffsets
from raftkafka.model.api.share_groups import ShareGroupHeartbeat
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.services.links.leader.copied_offsets import RENEWALS_PER_RETENTION, OffsetCopier
from tests.unit.coordinators.groups.group_broker import commit_unverified
from tests.unit.services.links.standby import Standby

NONE, IN_USE = ErrorCode.NONE, ErrorCode.NON_EMPTY_GROUP
BATCH_BYTES = 10_000
CLIENT = Client(client_id="client", client_host="host", expects_id=False)


class Coordinating:
    """The coordinator of all groups. `standby` has the marks of `orders`, with two partitions, and of `bills`."""

    def __init__(self, world):
        self.world, self.standby, self.time_ms = world, Standby(), 1_000
        world.clock = SimpleNamespace(now_ms=lambda: self.time_ms)
        self.copier = OffsetCopier(groups=world.groups, store=self.standby, clock=world.clock)

    async def start(self):
        world = self.world
        world.start_brokers(1, 2)
        topic_id = self.standby.image.topic_ids["orders"]
        world.commit(CreateTopic(name="orders", topic_id=topic_id, partitions=((2,), (2,)), configs={}))
        world.run()
        self.log = (await world.leading(OFFSETS_TOPIC, max_message_bytes=str(BATCH_BYTES))).log
        await world.until(lambda: all(each.is_loaded for each in world.groups))
        self.shard = world.groups.shard_of("g")

    def group(self, *offsets, name="g", is_share_group=False, metadata="", **fields):
        rows = [CopiedOffset(partition=at, offset=each, metadata=metadata) for at, each in enumerate(offsets)]
        usual = {"topic_id": self.standby.image.topic_ids["orders"], "mirror_epoch": self.standby.mirror().epoch}
        topic = CopiedTopic(partitions=tuple(rows), **usual | fields)
        return CopiedGroup(group_id=name, topics=(topic,), is_share_group=is_share_group)

    async def send(self, *groups):
        return (await self.copier.copy(CopyOffsets(broker_id=1, groups=groups))).error_codes

    async def copy(self, *offsets, **fields):
        """The code, the group's offsets afterwards, and whether anything was written."""
        end = self.log.log_end_offset
        (code,) = await self.send(self.group(*offsets, **fields))
        return code, self.offsets(fields.get("name", "g")), self.log.log_end_offset > end

    def offsets(self, name="g"):
        group = self.shard.parts.groups.get(name)
        states = [row.snapshot for topic in self.shard.share_states.stored(name, None) for row in topic.partitions]
        starts = [snapshot.summary(each).start_offset for each in states if each]
        return starts or ([] if group is None else [each.offset for _, each in sorted(group.offsets)])

    async def commit(self, offset):
        """As a client here, in partition 0."""
        rows = (OffsetCommitPartition(partition=0, committed_offset=offset),)
        request = OffsetCommit(group_id="g", topics=(OffsetCommitTopic(name="orders", partitions=rows),))
        await commit_unverified(self.world, request)

    async def share_heartbeat(self, epoch):
        fields = {"group_id": "g", "member_id": "m", "member_epoch": epoch, "subscribed_topic_names": ("orders",)}
        await results_of([self.shard.shares.heartbeat(ShareGroupHeartbeat(**fields), CLIENT)])


@pytest.fixture
async def here(world):
    here = Coordinating(world)
    await here.start()
    return here


# Consumer groups


async def test_offsets_follow_in_both_directions_and_are_written_only_if_they_change_or_grow_old(here):
    assert await here.copy(5) == (NONE, [5], True)
    assert await here.copy(5, 6) == (NONE, [5, 6], True)
    assert await here.copy(5, 6) == (NONE, [5, 6], False)
    assert await here.copy(3, 6) == (NONE, [3, 6], True)
    assert await here.copy(3, metadata="m" * 5_000) == (NONE, [3, 6], True)
    here.time_ms += here.world.settings.groups.offsets_retention_ms // RENEWALS_PER_RETENTION
    assert await here.copy(3, metadata="m" * 5_000) == (NONE, [3, 6], False)
    here.time_ms += 1
    assert await here.copy(3, metadata="m" * 5_000) == (NONE, [3, 6], True)


async def test_a_group_that_has_read_here_since_the_link_began_only_moves_forward(here):
    await here.commit(5)
    here.standby.mark(taken_over_ms=here.time_ms - 1)
    assert await here.copy(4, 4) == (IN_USE, [5, 4], True)
    assert await here.copy(5, 4) == (NONE, [5, 4], False)
    assert await here.copy(6, 4) == (NONE, [6, 4], True)
    await here.commit(9)
    here.standby.mark(taken_over_ms=here.time_ms)
    assert await here.copy(2, 4) == (NONE, [2, 4], True)


async def test_a_group_with_members_keeps_its_offsets(here):
    await here.copy(5)
    protocols = (JoinGroupProtocol(name="range", metadata=b""),)
    fields = {"session_timeout_ms": 10_000, "rebalance_timeout_ms": 10_000, "protocol_type": "consumer"}
    here.shard.join(JoinGroup(group_id="g", member_id="", protocols=protocols, **fields), CLIENT)
    assert await here.copy(6) == (IN_USE, [5], False)
    assert await here.copy(5) == (IN_USE, [5], False)


async def test_an_offset_that_is_about_to_be_replaced_is_written_again(here):
    await here.copy(5)
    await asyncio.gather(here.copy(6), here.copy(5))
    assert here.offsets() == [5]


async def test_each_group_gets_its_own_code_and_a_refused_one_stores_nothing(here):
    here.standby.mark()
    await here.send(here.group(1, name="consumers"), here.group(1, name="jobs", is_share_group=True))
    rows = [
        (here.group(2, name="first"), NONE, [2]),
        (here.group(2, name="delayed", mirror_epoch=0), ErrorCode.UNKNOWN_TOPIC_ID, []),
        (here.group(2, name="deleted", topic_id=b"d" * 16), ErrorCode.UNKNOWN_TOPIC_ID, []),
        (here.group(2, name="own", topic_id=here.standby.create("own", (1,))), ErrorCode.UNKNOWN_TOPIC_ID, []),
        (here.group(2, 2, 2, name="grown"), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, []),
        (here.group(1, name="consumers", is_share_group=True), ErrorCode.GROUP_ID_NOT_FOUND, [1]),
        (here.group(name="jobs"), ErrorCode.GROUP_ID_NOT_FOUND, [1]),
        (here.group(2, name="late", is_share_group=True, mirror_epoch=0), ErrorCode.UNKNOWN_TOPIC_ID, []),
        (here.group(2, 3, name="last", is_share_group=True), NONE, [2, 3]),
    ]
    codes = await here.send(*[group for group, _, _ in rows])
    assert [
        (group, code, here.offsets(group.group_id)) for (group, _, _), code in zip(rows, codes, strict=True)
    ] == rows


async def test_offsets_that_exceed_a_batch_are_written_in_several(here):
    assert await here.copy(5, 6, metadata="m" * (BATCH_BYTES // 2)) == (NONE, [5, 6], True)


async def test_no_offset_is_written_if_the_mark_changes_while_the_records_are_encoded(here):
    def encode_and_mark(records):
        here.standby.mark()
        return encode(records)

    encode, here.shard.log.encoded = here.shard.log.encoded, encode_and_mark
    assert await here.copy(5) == (ErrorCode.UNKNOWN_TOPIC_ID, [], False)


@pytest.mark.parametrize("is_share_group", [False, True])
async def test_offsets_are_confirmed_only_once_they_are_committed(here, is_share_group):
    here.world.disk.gate.clear()
    for _ in range(2):
        assert (await here.copy(5, is_share_group=is_share_group))[0] is not NONE


# Share groups


async def test_start_offsets_follow_in_both_directions_and_are_written_only_if_they_change(here):
    assert await here.copy(0, is_share_group=True) == (NONE, [0], True)
    assert await here.copy(5, 0, is_share_group=True) == (NONE, [5, 0], True)
    assert await here.copy(5, 0, is_share_group=True) == (NONE, [5, 0], False)
    assert await here.copy(3, 0, is_share_group=True) == (NONE, [3, 0], True)
    await here.copy(-1, is_share_group=True)
    assert await here.copy(0, is_share_group=True) == (NONE, [0, 0], True)


async def test_start_offsets_that_are_already_stored_need_no_log_that_takes_records(here):
    await here.copy(5, is_share_group=True)
    here.shard.parts.journal.refusal = ErrorCode.COORDINATOR_NOT_AVAILABLE
    assert await here.copy(5, is_share_group=True) == (NONE, [5], False)
    assert await here.copy(6, is_share_group=True) == (ErrorCode.COORDINATOR_NOT_AVAILABLE, [5], False)


async def test_a_share_group_keeps_its_state_while_it_has_members_and_only_moves_forward_afterwards(here):
    await here.copy(5, 5, is_share_group=True)
    await here.share_heartbeat(0)
    assert await here.copy(5, 5, is_share_group=True) == (IN_USE, [5, 5], False)
    await here.share_heartbeat(-1)
    assert await here.copy(5, 5, is_share_group=True) == (NONE, [5, 5], False)
    assert await here.copy(4, 6, is_share_group=True) == (IN_USE, [5, 6], True)
