"""The operator of the queue, who sets it up, disturbs it, and reads its lag."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from math import inf
from random import Random
from typing import Final

from raftkafka.client import Admin, ElectionType, NewPartitions, TopicPartition
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.api.consumer_groups import LEAVE_EPOCH
from raftkafka.model.api.share_groups import (
    AlterShareGroupOffsets,
    DeleteShareGroupOffsets,
    DescribeShareGroupOffsets,
    NewStartOffset,
    NewStartOffsetsTopic,
    ShareGroupDescribe,
    ShareGroupHeartbeat,
    ShareOffsetsGroup,
)
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.simulation.shares.history import Deletion, Lag, Reset
from tests.simulation.shares.queue import GROUP, LETTERS_TOPIC, PARTITIONS_MAX, TOPIC, Coordinator, Queue

_ENABLED: Final = {"errors.deadletterqueue.group.enable": "true"}
_COMPACTED: Final = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "segment.ms": "300"}


class Operator:
    def __init__(self, queue: Queue, random: Random) -> None:
        self._queue = queue
        self._random = random
        self._history = queue.history
        self._coordinator = Coordinator(queue.links(random, kafka=random.random() < 0.5))
        self.admin = Admin(queue.world.bootstrap, random=Random(random.getrandbits(64)), default_api_timeout_ms=1_500)

    async def set_up(self) -> None:
        await self.configure_group()
        if TOPIC not in self._queue.world.newest_image.topic_ids:
            configs = _COMPACTED if self._history.rules.is_compacted else None
            await self.admin.create_topic(TOPIC, num_partitions=self._random.choice([1, 2]), configs=configs)
        if self._random.random() < 0.6:
            await self.create_letters_topic()

    async def configure_group(self) -> None:
        rules = self._history.rules
        configs = {
            "share.auto.offset.reset": rules.reset_policy,
            "share.delivery.count.limit": rules.limit,
            "share.isolation.level": "read_committed" if rules.is_read_committed else "read_uncommitted",
            "share.retry.backoff.ms": round(rules.backoff_s * 1000),
            "share.retry.backoff.max.ms": round(rules.backoff_max_s * 1000),
            "errors.deadletterqueue.topic.name": LETTERS_TOPIC if rules.has_letters else "",
            "errors.deadletterqueue.copy.record.enable": str(rules.copies_records).lower(),
        }
        changes = [AlterableConfig(name=name, value=str(value)) for name, value in configs.items()]
        await self.admin.alter_configs({ConfigResource(ResourceType.GROUP, GROUP): changes})

    async def create_letters_topic(self) -> None:
        while self._history.rules.has_letters and LETTERS_TOPIC not in self._queue.world.newest_image.topic_ids:
            self._queue.world.tell("the operator creates the dead-letter topic")
            try:
                await self.admin.create_topic(LETTERS_TOPIC, num_partitions=1, configs=_ENABLED)
            except RaftKafkaError:
                await asyncio.sleep(0.2)

    async def move_leaders(self) -> None:
        await self._repeat([self._move, self._move, self._depose], self._random.choice([0.5, 0.8]))

    async def disturb(self) -> None:
        deeds = [self._reset, self._reset, self._delete_records, self._add_partition, self.create_letters_topic]
        await self._repeat(self._random.sample(deeds, 3), self._random.choice([0.4, 1.0]))

    async def change_topic(self) -> None:
        await self._repeat([self._delete_records, self._delete_records, self._add_partition], 0.8)

    async def _repeat(self, deeds: list[Callable[[], Awaitable[None]]], mean_pause_s: float) -> None:
        while True:
            await asyncio.sleep(self._random.uniform(0.1, 2 * mean_pause_s))
            try:
                await self._random.choice(deeds)()
            except RaftKafkaError as error:
                self._queue.world.tell(f"the operator is told: {error}")

    async def _move(self) -> None:
        world, random = self._queue.world, self._random
        partition = TopicPartition(TOPIC, random.randrange(len(self._queue.topic.partitions)))
        coordinator = TopicPartition(OFFSETS_TOPIC, 0)
        moved = random.choice([[partition], [coordinator], [partition, coordinator], [partition, coordinator]])
        replicas = random.sample(sorted(world.nodes), len(world.nodes))
        world.tell(f"the operator makes node{replicas[0]} the leader of {', '.join(map(str, moved))}")
        await self.admin.alter_partition_reassignments(dict.fromkeys(moved, replicas))
        await self.admin.elect_leaders(ElectionType.PREFERRED, moved)

    async def _depose(self) -> None:
        """Take all replicas from a node that only clients can reach. It leads and coordinates until its lease ends."""
        world, topic = self._queue.world, self._queue.topic
        offsets = world.newest_image.topic_by_name(OFFSETS_TOPIC)
        node_id = -1 if offsets is None else offsets.partitions[0].leader
        led = [TopicPartition(TOPIC, at) for at, each in enumerate(topic.partitions) if each.leader == node_id >= 0]
        if not led:
            await self._move()
            return
        others = [each for each in world.nodes if each != node_id]
        ways = [(f"node{one}", f"node{two}") for each in others for one, two in ((node_id, each), (each, node_id))]
        world.tell(f"node{node_id} is cut off from the others, and the operator moves its partitions away")
        self._queue.actions["nodes deposed unawares"] += 1
        world.network.sever(ways)
        world.loop.call_later(self._random.uniform(0.5, 1.5), world.network.heal, ways)
        async with Admin(f"node{others[0]}:9092", random=self._random, default_api_timeout_ms=1_500) as admin:
            await admin.alter_partition_reassignments(dict.fromkeys([*led, TopicPartition(OFFSETS_TOPIC, 0)], others))

    async def _delete_records(self) -> None:
        queue = self._queue
        partition = self._random.randrange(len(queue.topic.partitions))
        offset = len(self._history.logs[partition]) - self._random.randint(0, 12)
        if offset > 0 and not self._history.rules.is_compacted:
            queue.world.tell(f"the operator deletes the records of {partition} below {offset}")
            self._history.deletions.append(Deletion(queue.now, partition, offset))
            await self.admin.delete_records({TopicPartition(TOPIC, partition): offset})
            queue.actions["deletions of records"] += 1

    async def _add_partition(self) -> None:
        queue, count = self._queue, len(self._queue.topic.partitions)
        if count < PARTITIONS_MAX and queue.has_had_member:
            queue.world.tell("the operator adds a partition")
            self._history.added.add(count)
            self._history.created_at[count] = queue.now
            await self.admin.create_partitions([NewPartitions(name=TOPIC, count=count + 1)])
            queue.actions["partitions added"] += 1

    async def _reset(self) -> None:
        """Remove the members, of which some go on fetching. Then move one start offset, or delete all."""
        queue, ask = self._queue, self._coordinator.ask
        queue.is_closed = True
        try:
            group = await ask(ShareGroupDescribe(group_ids=(GROUP,)))
            for member in () if group is None else group.members:
                await ask(ShareGroupHeartbeat(group_id=GROUP, member_id=member.member_id, member_epoch=LEAVE_EPOCH))
            if group is not None:
                await self._change_offsets()
        finally:
            queue.is_closed = False

    async def _change_offsets(self) -> None:
        queue, random, resets = self._queue, self._random, self._history.resets
        partition = random.randrange(len(queue.topic.partitions))
        offset = None if random.random() < 0.2 else max(0, len(self._history.logs[partition]) - random.randint(0, 20))
        queue.world.tell(f"the operator resets {partition} to {offset}")
        if offset is None:
            asked = [Reset(queue.now, inf, each, None) for each in range(PARTITIONS_MAX)]
            request = DeleteShareGroupOffsets(group_id=GROUP, topic_names=(TOPIC,))
        else:
            asked = [Reset(queue.now, inf, partition, offset)]
            row = NewStartOffset(partition=partition, start_offset=offset)
            request = AlterShareGroupOffsets(
                group_id=GROUP, topics=(NewStartOffsetsTopic(topic_name=TOPIC, partitions=(row,)),)
            )
        resets += asked
        response = await self._coordinator.ask(request)
        if response is not None and response.error_code is ErrorCode.NONE:
            [topic] = response.topics
            if (topic if offset is None else topic.partitions[0]).error_code is ErrorCode.NONE:
                resets[-len(asked) :] = [each._replace(at=queue.now) for each in asked]
                queue.actions["resets"] += 1

    async def read_lag(self) -> None:
        """Repeats the request until the logs and their leaders are the same before and after it."""
        queue = self._queue
        while True:
            if (before := self._at_rest()) is None:
                await asyncio.sleep(0.1)
                continue
            sent_at, request = queue.now, DescribeShareGroupOffsets(groups=(ShareOffsetsGroup(group_id=GROUP),))
            response = await self._coordinator.ask(request)
            if response is not None and before == self._at_rest():
                self._history.lags += [
                    Lag(sent_at, queue.now, row.partition, row.start_offset, row.lag, before[row.partition][1])
                    for topic in response.topics
                    for row in topic.partitions
                ]
                return

    def _at_rest(self) -> dict[int, tuple[int, range]] | None:
        """The leader epoch and the offsets of each partition; None unless all have a leader that all nodes know."""
        world, topic = self._queue.world, self._queue.topic
        nodes = [each for each in world.nodes.values() if each.is_up and each.node and each.node._parts]
        if any(each.stopping or (each.node and each.node.image.topics.get(topic.topic_id) != topic) for each in nodes):
            return None
        found = {
            int(each.topic_partition.partition): (
                int(each.leader_epoch),
                range(each.log.log_start_offset, each.high_watermark),
            )
            for node in nodes
            for each in node.partitions()
            if each.topic == TOPIC and each.leader is not None and each.leader.hw_serves_consumers()
        }
        return found if len(found) == len(topic.partitions) else None
