"""The group handlers on the broker of a `world`, and what tests do to its offsets."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

from raftkafka.broker.responses.pending import results_of
from raftkafka.coordinators.groups.committing import Committing, outcome_of
from raftkafka.coordinators.rules.groups.records import GroupRecord, OffsetRecord, decode
from raftkafka.handlers.apis.commits import CommitHandler
from raftkafka.handlers.apis.committed_offsets import CommittedOffsetsHandler
from raftkafka.handlers.apis.group_members import MembershipHandler
from raftkafka.handlers.apis.groups import GroupsHandler
from raftkafka.handlers.apis.log_starts import LogStarts
from raftkafka.metadata.commands import DeleteTopic
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartition,
    OffsetCommitTopic,
    OffsetFetch,
    OffsetFetchGroup,
)
from raftkafka.model.api.group_members import JoinGroup, JoinGroupProtocol, SyncGroup, SyncGroupAssignment
from raftkafka.model.api.groups import DescribeGroups
from raftkafka.model.api.transactions import TxnOffsetCommit
from raftkafka.model.commit_table import table_of
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import PartitionIndex
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_pairs

E = ErrorCode
CONTEXT = RequestContext(listener="PLAINTEXT", client_address="10.0.0.7:5000", client_id="app")
DAY_MS = 86_400_000
OFFSETS = "__consumer_offsets"
NO_LAG = lambda topic, partition, offset: None  # noqa: E731


def committing(world, **changes) -> Committing:
    parts = {"verifier": world.verifier, "rights": None, "holds_commit": lambda _: False} | changes
    return Committing(coordinator=world.groups, store=world.store, clock=world.clock, **parts)


async def commit_unverified(world, request: OffsetCommit, producer=None, *, kafka_version=-1):
    """The response to a commit. With a `producer` (id and epoch), it is in a transaction that needs no coordinator."""
    table = table_of(request)
    table.kafka_version = kafka_version
    if producer is not None:
        table.transaction = TxnOffsetCommit(
            transactional_id="x",
            group_id=request.group_id,
            producer_id=producer[0],
            producer_epoch=producer[1],
            topics=(),
        )
    verifier = SimpleNamespace(admit_at_once=lambda *_: True, dismiss=lambda *_: None)
    committing(world, verifier=verifier).serve(CONTEXT, table)
    return (await results_of([outcome_of(table)]))[0]


class Broker:
    """The group handlers of the world's broker."""

    def __init__(self, world) -> None:
        self.world = world
        starts = LogStarts(
            node_id=world.settings.node_id, store=world.store, replicas=world.replicas, peers=world.peers
        )
        self.offsets = CommittedOffsetsHandler(coordinator=world.groups, store=world.store, find_starts=starts.find)
        self.commits = CommitHandler(committing(world))
        self.members = MembershipHandler(coordinator=world.groups)
        self.groups = GroupsHandler(
            node_id=world.settings.node_id,
            coordinator=world.groups,
            transactions=world.transactions.topic,
            store=world.store,
        )

    async def start(self, *replicas: int) -> None:
        """Create topics `t` and `u`, and one partition for all groups, led by this broker."""
        self.world.start_brokers(1, *replicas)
        self.world.run()
        self.world.create("t", 1)
        self.world.create("u", 1)
        self.partition = await self.world.leading(OFFSETS, 1, *replicas, cleanup_policy="compact")
        await self.loaded()

    async def loaded(self) -> None:
        await self.world.until(lambda: any(shard.is_loaded for shard in self.world.groups))

    def commit(self, offset: int, *, group: str = "g", topic: str = "t", partition: int = 0, **changes):
        row = OffsetCommitPartition(partition=PartitionIndex(partition), committed_offset=offset)
        fields = {name: changes.pop(name) for name in ("topic_id",) if name in changes}
        return self.commits(
            CONTEXT,
            OffsetCommit(
                group_id=group, topics=(OffsetCommitTopic(name=topic, partitions=(row,), **fields),), **changes
            ),
        )

    async def committed(self, offset: int, **changes) -> ErrorCode:
        answer = self.commit(offset, **changes)
        answer = await answer if hasattr(answer, "__await__") else answer
        return answer.topics[0].partitions[0].error_code

    def fetch(self, group: str = "g"):
        return self.offsets.fetch(CONTEXT, OffsetFetch(groups=(OffsetFetchGroup(group_id=group),))).groups[0]

    def shown(self, group: str = "g") -> dict[str, int]:
        answer = self.fetch(group)
        assert answer.error_code is E.NONE
        return {topic.name: topic.partitions[0].committed_offset for topic in answer.topics}

    def join(
        self,
        member_id: str = "",
        group: str = "g",
        metadata: bytes = b"\x00\x00\x00\x00\x00\x00\xff\xff\xff\xff",
        **changes,
    ):
        request = JoinGroup(
            group_id=group,
            session_timeout_ms=10_000,
            rebalance_timeout_ms=20_000,
            member_id=member_id,
            protocol_type="consumer",
            protocols=(JoinGroupProtocol(name="range", metadata=metadata),),
            **changes,
        )
        answer = self.members.join(CONTEXT, request)
        return answer if asyncio.isfuture(answer) else asyncio.ensure_future(asyncio.sleep(0, answer))

    async def formed(self, group: str = "g", **changes) -> str:
        asked = await self.join(group=group, **changes)
        assert asked.error_code is E.MEMBER_ID_REQUIRED
        joined = await self.join(asked.member_id, group, **changes)
        assert joined.error_code is E.NONE
        answer = await self.members.sync(
            CONTEXT,
            SyncGroup(
                group_id=group,
                generation_id=joined.generation_id,
                member_id=joined.member_id,
                assignments=(SyncGroupAssignment(member_id=joined.member_id, assignment=b"A"),),
            ),
        )
        assert answer.assignment == b"A"
        return joined.member_id

    def state(self, group: str = "g") -> str:
        return self.groups.describe(CONTEXT, DescribeGroups(groups=(group,))).groups[0].group_state

    def logged(self) -> list[OffsetRecord | GroupRecord]:
        log = self.partition.log
        raw = bytes(log.reads.read(log.log_start_offset, max_bytes=1 << 20, end=log.log_end_offset).records)
        return [
            decode(key, value) for position, _ in iter_headers(raw) for _, key, value in decode_pairs(raw, position)
        ]

    async def reopen(self) -> None:
        """Move leadership to another broker and back, so that all state is reloaded from the log."""
        self.hand_over()
        assert not list(self.world.groups)
        self.take_over()
        await self.loaded()

    def hand_over(self) -> None:
        key = self.partition.topic_partition
        self.world.set_isr(key, 1, 2)
        self.world.set_leader(key, 2)

    def take_over(self) -> None:
        key = self.partition.topic_partition
        self.world.set_leader(key, 1)
        self.world.set_isr(key, 1)


def in_the_log(broker: Broker) -> dict:
    """The offsets that a reader finds which knows nothing about topic ids."""
    last = {(each.group_id, each.topic): each.value for each in broker.logged() if isinstance(each, OffsetRecord)}
    return {key: value.offset for key, value in last.items() if value is not None}


def recreate(world, name: str) -> None:
    world.commit(DeleteTopic(topic_id=world.store.image.topic_ids[name]))
    world.create(name, 1, mark=2)
