"""Raw members of a consumer group, on the broker of a `world`."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.broker.turns import in_slices
from raftkafka.handlers.apis.consumer_groups import ConsumerGroupsHandler
from raftkafka.metadata.commands import CreateTopic, InitializeCluster, TakeOffice
from raftkafka.model import consumer_protocol
from raftkafka.model.api.consumer_groups import ConsumerGroupDescribe, ConsumerGroupHeartbeat, TopicPartitions
from raftkafka.model.api.group_members import Heartbeat, JoinGroup, JoinGroupProtocol, SyncGroup, SyncGroupAssignment
from raftkafka.model.consumer_protocol import Assignment, Subscription
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import SUPPORTED
from tests.unit.coordinators.groups.group_broker import CONTEXT, Broker

FOO = b"f" * 16
ALL = {0, 1, 2, 3}


class Coordinator(Broker):
    """The topic `foo` has four partitions."""

    software = CONTEXT.software[0]

    @classmethod
    async def of(cls, world) -> Coordinator:
        self = cls(world)
        self.consumers = ConsumerGroupsHandler(coordinator=world.groups)
        world.commit(InitializeCluster(cluster_id="cluster", feature_level=SUPPORTED.highest))
        world.commit(TakeOffice(node_id=1, epoch=100))
        await self.start(2)
        world.set_isr(self.partition.topic_partition, 1)
        self.create("foo", FOO, len(ALL))
        return self

    def create(self, name: str, topic_id: bytes, partitions: int) -> None:
        self.world.commit(CreateTopic(name=name, topic_id=topic_id, partitions=((2,),) * partitions, configs={}))

    async def ask(self, handler, request):
        outcome = await in_slices(handler, replace(CONTEXT, software=(self.software, "")), request)
        return await outcome if hasattr(outcome, "__await__") else outcome

    async def described(self):
        return (await self.consumers.describe(CONTEXT, ConsumerGroupDescribe(group_ids=("g",)))).groups[0]

    def kind(self) -> str:
        (group,) = self.world.groups.shard_of("g")
        return group.listed().group_type


class Consumer:
    """`assigned` is the last assignment that it got, in all topics."""

    def __init__(self, coordinator: Coordinator, member_id: str, **fixed) -> None:
        self.coordinator, self.member_id, self.fixed = coordinator, member_id, fixed
        self.epoch, self.rows = 0, ()

    @property
    def assigned(self) -> set[int]:
        return {index for each in self.rows for index in each.partitions}

    async def send(self, owned: set[int] | None = None, **fields):
        """One heartbeat, whose response is lost."""
        if owned is not None:
            fields["topic_partitions"] = (TopicPartitions(topic_id=FOO, partitions=tuple(owned)),) if owned else ()
        fields = {"group_id": "g", "member_id": self.member_id, "member_epoch": self.epoch} | self.fixed | fields
        return await self.coordinator.ask(self.coordinator.consumers.heartbeat, ConsumerGroupHeartbeat(**fields))

    async def beat(self, owned: set[int] | None = None, **fields):
        answer = await self.send(owned, **fields)
        if answer.error_code is ErrorCode.NONE:
            self.epoch = answer.member_epoch
            self.rows = self.rows if answer.assignment is None else answer.assignment
        return answer

    async def join(self, **fields):
        first = {"member_epoch": 0, "rebalance_timeout_ms": 20_000, "subscribed_topic_names": ("foo",)}
        return await self.beat(set(), **(first | fields))

    async def report(self):
        return await self.beat(topic_partitions=self.rows)

    async def commit(self, partition: int, epoch: int | None = None) -> ErrorCode:
        epoch = self.epoch if epoch is None else epoch
        return await self.coordinator.committed(
            7, topic="foo", partition=partition, member_id=self.member_id, generation_id=epoch
        )


async def settle(*consumers: Consumer) -> None:
    for _ in range(4):
        for each in consumers:
            assert (await each.report()).error_code is ErrorCode.NONE


async def joined(coordinator: Coordinator, *names: str, **fields) -> list[Consumer]:
    consumers = [Consumer(coordinator, each) for each in names]
    for each in consumers:
        assert (await each.join(**fields)).error_code is ErrorCode.NONE
    await settle(*consumers)
    return consumers


class Classic:
    """A cooperative member with the classic protocol. As a leader, it takes `claims` for itself."""

    def __init__(
        self, coordinator: Coordinator, instance_id: str | None = None, assignor: str = "cooperative-sticky"
    ) -> None:
        self.coordinator, self.instance_id, self.assignor = coordinator, instance_id, assignor
        self.member_id, self.generation, self.assigned = "", -1, set()

    async def join(self):
        owned = tuple(("foo", each) for each in self.assigned)
        metadata = consumer_protocol.encode_subscription(Subscription(topics=("foo",), owned_partitions=owned))
        request = JoinGroup(
            group_id="g",
            session_timeout_ms=10_000,
            rebalance_timeout_ms=20_000,
            member_id=self.member_id,
            group_instance_id=self.instance_id,
            protocol_type="consumer",
            protocols=(JoinGroupProtocol(name=self.assignor, metadata=metadata),),
        )
        answer = await self.coordinator.ask(self.coordinator.members.join, request)
        self.member_id, self.generation = answer.member_id, answer.generation_id
        return await self.join() if answer.error_code is ErrorCode.MEMBER_ID_REQUIRED else answer

    async def rejoin(self, claims: set[int] = ALL, user_data: bytes | None = None) -> None:
        answer = await self.join()
        assert answer.error_code is ErrorCode.NONE
        given = Assignment(partitions=tuple(("foo", each) for each in claims), user_data=user_data)
        own = SyncGroupAssignment(member_id=self.member_id, assignment=consumer_protocol.encode_assignment(given))
        request = SyncGroup(
            group_id="g",
            generation_id=self.generation,
            member_id=self.member_id,
            assignments=(own,) if answer.leader == self.member_id else (),
        )
        synced = await self.coordinator.ask(self.coordinator.members.sync, request)
        assert synced.error_code is ErrorCode.NONE
        self.assigned = {index for _, index in consumer_protocol.decode_assignment(synced.assignment).partitions}

    async def beat(self) -> ErrorCode:
        request = Heartbeat(group_id="g", generation_id=self.generation, member_id=self.member_id)
        return (await self.coordinator.ask(self.coordinator.members.heartbeat, request)).error_code
