"""The applications of the upkeep scenario: a light, steady producer with acks=all, and a reader at the end."""

from __future__ import annotations

import asyncio
from random import Random

from raftkafka.client import Admin, ApiError, BufferFullError, Producer
from raftkafka.model.errors import ErrorCode
from tests.simulation.history import ClientPartition
from tests.simulation.upkeep.cluster import Cluster
from tests.simulation.workload import Workload

RECORDS_PER_S = 4
PRODUCER = b"i0"


class Applications(Workload):
    """`topics` has the number of partitions and the replication factor of each topic."""

    def __init__(self, cluster: Cluster, random: Random, topics: dict[str, tuple[int, int]] | None = None) -> None:
        super().__init__(cluster, random)
        self.topics = topics or {"triple": (random.randint(1, 4), 3), "double": (random.randint(2, 4), 2)}
        if not topics and random.random() < 0.5:
            self.topics["single"] = random.randint(1, 2), 1
        self.partitions = [(name, number) for name, (count, _) in self.topics.items() for number in range(count)]
        self._number = 0
        cluster.history.idempotent.add(PRODUCER)

    async def create_topics(self) -> None:
        async with Admin(self.world.bootstrap, random=self._random(), default_api_timeout_ms=5_000) as admin:
            for name, (count, factor) in self.topics.items():
                try:
                    await admin.create_topic(name, num_partitions=count, replication_factor=factor)
                except ApiError as error:
                    if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
                        raise

    async def fill(self, records: int) -> bool:
        """Write so many records to every partition; return whether all were acknowledged."""
        async with self._producer(delivery_timeout_ms=15_000) as producer:
            sent = [self._send(producer, each) for each in self.partitions for _ in range(records)]
            results = await asyncio.gather(*sent, return_exceptions=True)
        return not any(isinstance(each, BaseException) for each in results)

    async def produce(self) -> None:
        """Write until `producing` is false."""
        async with self._producer(delivery_timeout_ms=3_000) as producer:
            while self.producing:
                try:
                    self._send(producer, self.random.choice(self.partitions))
                except BufferFullError:
                    await producer.ready()
                await asyncio.sleep(self.random.expovariate(RECORDS_PER_S))

    def _producer(self, *, delivery_timeout_ms: int) -> Producer:
        return Producer(
            self.world.bootstrap,
            acks="all",
            batch_size=4_000,
            delivery_timeout_ms=delivery_timeout_ms,
            request_timeout_ms=1_500,
            connect_timeout_ms=500,
            retry_backoff_ms=300,
            allow_auto_create_topics=False,
            busy_poll_us=0,
            random=self._random(),
            clock=self.world.client_clock,
        )

    def _send(self, producer: Producer, partition: ClientPartition, *, padding: int = 0) -> asyncio.Future[object]:
        value = b"%s-%06d" % (PRODUCER, self._number) + b"." * (padding or self.random.choice([10, 100, 1_000]))
        self._number += 1
        self.world.history.sent.add(value)
        key = value.rstrip(b".") if partition[0] in self.world.history.compacted else None
        future = producer.send(partition[0], value, key=key, partition=partition[1])
        future.add_done_callback(self._settled(partition, value))
        return future
