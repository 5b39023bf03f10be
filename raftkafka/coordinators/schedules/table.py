"""The replicas of schedules on this node, and their background work.

Invariant (D8): only the leader of a topic that no link or restore fills delivers.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from heapq import merge
from itertools import chain, islice

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.coordinators.rules.schedules.waiting import Entry
from raftkafka.coordinators.schedules.delivery import Delivery, DeliveryParts
from raftkafka.coordinators.schedules.receiving import Receiver
from raftkafka.coordinators.schedules.replay import Replay
from raftkafka.metadata.links import read_only
from raftkafka.model.api.schedules import DescribedSchedule, WaitingRecord
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, Offset, TimestampMs, TopicIdPartition


class _Replica:
    def __init__(self, partition: Partition) -> None:
        self.replay = Replay(partition)
        self.replaying = background.start(TaskKind.SCHEDULE_REPLAY, self.replay.run, of=partition)
        self.delivery: Delivery | None = None
        self._delivering = background.Tasks()

    def deliver(self, parts: DeliveryParts) -> None:
        partition = self.replay.partition
        if self.delivery is None or self.delivery.leader_epoch != partition.leader_epoch:
            self.stop_delivering()
            self.delivery = Delivery(self.replay, parts)
            self._delivering.start(TaskKind.SCHEDULE_DELIVERY, self.delivery.run, of=partition)

    def stop_delivering(self) -> None:
        self._delivering.cancel()
        self.delivery = None

    def stop(self) -> None:
        self.stop_delivering()
        self.replaying.cancel()


class Schedules:
    def __init__(self, *, replicas: ReplicaTable, parts: DeliveryParts, receiver: Receiver) -> None:
        self.receiver = receiver
        self._replicas = replicas
        self._parts = parts
        self._by_partition: dict[Partition, _Replica] = {}
        self._is_stopped = False

    def role_changed(self, partition: Partition) -> None:
        """The reconciler has changed the role, the config or the mirror state of a replica, or has removed it."""
        if not partition.log.config.is_schedule and partition not in self._by_partition:
            return
        is_served = partition.state is not None and self._replicas.get(partition.topic_partition) is partition
        if self._is_stopped or not is_served or partition.offline is not None or not partition.log.config.is_schedule:
            if (gone := self._by_partition.pop(partition, None)) is not None:
                gone.stop()
            return
        if partition not in self._by_partition:
            self._by_partition[partition] = _Replica(partition)
        if partition.is_leader and partition.mirror is None:
            self._by_partition[partition].deliver(self._parts)
        else:
            self._by_partition[partition].stop_delivering()

    def stop(self) -> None:
        self._is_stopped = True
        self._parts.clocks.stop()
        while self._by_partition:
            self._by_partition.popitem()[1].stop()

    def led(self) -> Iterator[Partition]:
        return iter([each for each in self._by_partition if each.is_leader])

    def deliveries(self) -> list[Delivery]:
        return [each.delivery for each in self._by_partition.values() if each.delivery is not None]

    def describe(self, key: TopicIdPartition, limit: int, start: Entry = (0, 0)) -> DescribedSchedule:
        """Lists the records from `start` on. Raises ApiError. A standby's records wait without being late."""
        replica = self._leading(key)
        partition, schedule, delivery = replica.replay.partition, replica.replay.schedule, replica.delivery
        assert partition.leader is not None
        # A record that the request names must not count as gone only because the replay has not reached it.
        needed = max(partition.leader.epoch_start_offset, start[1] + 1 if any(start) else 0)
        if not replica.replay.has_reached(min(needed, partition.high_watermark)):
            raise ApiError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, f"{partition} is still reading its log")
        taken, refused = schedule.taken_entries, {} if delivery is None else delivery.refused
        first = min(chain(taken[:1], islice(schedule.waiting, 1)), default=None)
        late_ms = self._parts.clocks.estimate().latest_ms - first[0] if first and delivery is not None else 0
        listed = merge(taken[bisect_left(taken, start) :], schedule.waiting.from_entry(*start))
        return DescribedSchedule(
            topic_id=key.topic_id,
            partition=key.partition,
            waiting=len(schedule.waiting) + len(taken),
            late_ms=max(0, late_ms),
            obstacle=None if delivery is None else delivery.obstacle,
            next=tuple(
                [
                    WaitingRecord(
                        offset=Offset(offset), due_ms=TimestampMs(due_ms), refusal=refused.get((due_ms, offset))
                    )
                    for due_ms, offset in islice(listed, limit)
                ]
            ),
        )

    async def cancel(self, key: TopicIdPartition, offset: int) -> None:
        """Raises ApiError."""
        replica = self._leading(key)
        if replica.delivery is None:
            partition = replica.replay.partition
            assert partition.mirror is not None
            raise read_only(partition.topic, partition.mirror)
        await replica.delivery.cancel(offset)

    def _leading(self, key: TopicIdPartition) -> _Replica:
        image = self._parts.store.image
        if image.partition(key) is None:
            is_known = key.topic_id in image.topics
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if is_known else ErrorCode.UNKNOWN_TOPIC_ID)
        partition = self._replicas.require(*key)
        partition.check_leader(NO_EPOCH)
        if not partition.log.config.is_schedule:
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"the topic {partition.topic} is no schedule")
        if partition not in self._by_partition:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return self._by_partition[partition]
