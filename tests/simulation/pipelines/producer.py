"""An idempotent producer with librdkafka's reactions, which the shipped producer avoids because they can repeat records."""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from dataclasses import dataclass, field
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Any, Final

from raftkafka.client.connection.pool import Channel
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.record.build import encode_values
from tests.simulation import kafka_protocol
from tests.simulation.history import Acknowledged, ClientPartition

if TYPE_CHECKING:
    from tests.simulation.world import World

IN_FLIGHT_MAX: Final = 5
BACKOFF_S: Final = 0.1
TICK_S: Final = 0.01


@dataclass(eq=False)
class Batch:
    values: list[bytes]
    sequence: int


@dataclass
class Queue:
    """The batches of one partition that are not acknowledged. The first `sent` of them have been sent in this round."""

    partition: ClientPartition
    batches: deque[Batch] = field(default_factory=deque)
    next_sequence: int = 0
    sent: int = 0
    in_flight: int = 0
    leader: int = -1
    retry_at: float | None = 0.0
    """Set after an error. A new round begins at this time, or later when nothing is in flight."""

    def add(self, values: list[bytes]) -> None:
        self.batches.append(Batch(values, self.next_sequence))
        self.next_sequence += len(values)

    def renumber(self) -> None:
        batches, self.batches, self.next_sequence, self.sent = self.batches, deque(), 0, 0
        for each in batches:
            self.add(each.values)


class PipeliningProducer:
    """It never gives up a batch. Each request has one batch.

    - OUT_OF_ORDER_SEQUENCE_NUMBER behind a failed batch raises the epoch of all partitions, once nothing is in flight.
    - The success of a batch acknowledges all earlier ones of its partition.
    - An unanswered request closes its connection.
    """

    def __init__(self, world: World, random: Random, producer_id: int, partitions: list[ClientPartition]) -> None:
        self.world, self.random, self.producer_id = world, random, producer_id
        self.queues = [Queue(each) for each in partitions]
        self.delivered: list[tuple[ClientPartition, bytes]] = []
        self.errors: Counter[str] = Counter()
        self.fatal: str | None = None
        self.epoch = 0
        self._must_raise_epoch = False
        self._timeout_s = random.choice([0.3, 1.0, 2.5])
        self._connect = kafka_protocol.connect()
        self._channels: dict[int, Channel] = {}
        self._connecting: dict[int, asyncio.Task[None]] = {}

    async def run(self) -> None:
        """Send until cancelled."""
        try:
            while self.fatal is None:
                await asyncio.sleep(TICK_S)
                if self._must_raise_epoch:
                    self._raise_epoch()
                else:
                    for queue in self.queues:
                        self._send(queue)
        finally:
            for task in self._connecting.values():
                task.cancel()
            for channel in self._channels.values():
                channel.abort()

    def _raise_epoch(self) -> None:
        if not any(each.in_flight for each in self.queues):
            self.epoch, self._must_raise_epoch = self.epoch + 1, False
            self.world.tell(f"producer {self.producer_id} raises its epoch to {self.epoch}")
            for queue in self.queues:
                queue.renumber()

    def _send(self, queue: Queue) -> None:
        name, number = queue.partition
        topic = self.world.newest_image.topic_by_name(name)
        assert topic is not None
        if queue.retry_at is not None:
            if queue.in_flight or self.world.loop.now < queue.retry_at:
                return
            queue.sent, queue.retry_at, queue.leader = 0, None, topic.partitions[number].leader
        while queue.sent < len(queue.batches) and queue.in_flight < IN_FLIGHT_MAX:
            channel = self._channels.get(queue.leader)
            if channel is None or channel.closed:
                queue.retry_at = self.world.loop.now + BACKOFF_S
                if queue.leader >= 0 and queue.leader not in self._connecting:
                    self._connecting[queue.leader] = asyncio.create_task(self._open(queue.leader))
                return
            batch = queue.batches[queue.sent]
            numbers = {"producer_id": self.producer_id, "producer_epoch": self.epoch, "base_sequence": batch.sequence}
            records = encode_values(batch.values, timestamp_ms=self.world.client_clock.now_ms(), **numbers)
            row = ProducePartition(topic_id=topic.topic_id, partition=number, records=memoryview(records))
            # The node's timeout may be the shorter one, so that a batch can fail while the next one succeeds.
            request = Produce(acks=-1, timeout_ms=self.random.choice([200, 5_000]), partitions=(row,))
            queue.sent += 1
            queue.in_flight += 1
            channel.ask(request, timeout_s=self._timeout_s, on_answer=partial(self._answered, channel, queue, batch))

    async def _open(self, node_id: int) -> None:
        try:
            self._channels[node_id] = await self._connect(self.world.nodes[node_id].host, 9092)
        except RaftKafkaError:
            await asyncio.sleep(BACKOFF_S)
        del self._connecting[node_id]

    def _answered(self, channel: Channel, queue: Queue, batch: Batch, answer: Any) -> None:
        queue.in_flight -= 1
        if isinstance(answer, RaftKafkaError):
            self.world.loop.call_soon(channel.abort)
            code = ErrorCode.NETWORK_EXCEPTION
        elif not (code := answer.partitions[0].error_code):
            self._acknowledge(queue, batch, answer.partitions[0].base_offset)
            return
        self.errors[code.name] += 1
        queue.retry_at = self.world.loop.now + BACKOFF_S
        if code is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER and batch is not queue.batches[0]:
            self._must_raise_epoch = True
        elif not code.retriable:
            self.fatal = f"{code.name} for sequence {batch.sequence} of {queue.partition}"

    def _acknowledge(self, queue: Queue, batch: Batch, offset: int) -> None:
        while batch in queue.batches:
            self.delivered += [(queue.partition, value) for value in queue.batches.popleft().values]
            queue.sent -= 1
        now = self.world.loop.now
        self.world.history.acknowledged += [
            Acknowledged(now, queue.partition, at, value) for at, value in enumerate(batch.values, offset)
        ]
        self.world.trace("ack", queue.partition, offset, batch.values[0])
