"""The queues of the two brokers, each with three replicas, a delivery limit and dead letters."""

from __future__ import annotations

import asyncio
import site
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from importlib import import_module
from typing import Any, Final, Protocol

from benchmarks.jobs.ledger import Job, number_in
from benchmarks.jobs.programs import pika_directory
from raftkafka.client import Admin, AlterableConfig, ConfigResource, Consumer, Producer, ResourceType, TopicPartition

NODES: Final = 3
DELIVERIES_MAX: Final = 5


class Queue(Protocol):
    name: str
    addresses: Sequence[str]

    async def send(self, jobs: Sequence[Job]) -> None:
        """Return when the broker has confirmed all of them."""

    async def workers(self) -> int:
        """How many the broker would give a job."""

    async def new_letters(self) -> list[int]:
        """The jobs whose dead letters have arrived since the last call."""

    async def unfinished(self) -> int:
        """How many jobs the broker still has. Call it when all workers have left."""


class ShareQueue:
    """A topic and a share group of the same name."""

    def __init__(self, name: str, addresses: Sequence[str]) -> None:
        self.name, self.addresses = name, addresses
        self._admin = Admin(addresses)
        self._producer = Producer(addresses)
        self._letters = Consumer(addresses, auto_offset_reset="earliest", busy_poll_us=0)

    @asynccontextmanager
    async def created(self, partitions: int) -> AsyncIterator[Queue]:
        letters = f"dlq.{self.name}"
        configs = {
            "share.auto.offset.reset": "earliest",
            "share.delivery.count.limit": str(DELIVERIES_MAX),
            "errors.deadletterqueue.topic.name": letters,
            "errors.deadletterqueue.copy.record.enable": "true",
        }
        async with self._admin as admin, self._producer, self._letters:
            await admin.create_topic(self.name, num_partitions=partitions, replication_factor=NODES)
            enabled = {"errors.deadletterqueue.group.enable": "true"}
            await admin.create_topic(letters, num_partitions=1, replication_factor=NODES, configs=enabled)
            changes = [AlterableConfig(name=key, value=value) for key, value in configs.items()]
            await admin.alter_configs({ConfigResource(ResourceType.GROUP, self.name): changes})
            # The first request for a group creates the coordinators' topic, which a cluster in use already has.
            await self.workers()
            self._letters.assign([TopicPartition(letters, 0)])
            yield self

    async def send(self, jobs: Sequence[Job]) -> None:
        await asyncio.gather(*[self._producer.send(self.name, each.encode()) for each in jobs])

    async def workers(self) -> int:
        [group] = await self._admin.describe_share_groups([self.name])
        return sum(bool(each.partitions) and each.epoch == group.generation_id for each in group.members)

    async def new_letters(self) -> list[int]:
        return [number_in(each.value) for found in (await self._letters.poll()).values() for each in found]

    async def unfinished(self) -> int:
        return sum(each.lag or 0 for each in (await self._admin.list_share_group_offsets(self.name)).values())


class QuorumQueue:
    """pika blocks, so its calls run in a thread, one at a time."""

    def __init__(self, name: str, addresses: Sequence[str]) -> None:
        self.name, self.addresses = name, addresses
        self._letters = f"dlq.{name}"
        self._in_use = asyncio.Lock()
        site.addsitedir(str(pika_directory()))
        self._pika = import_module("pika")

    @asynccontextmanager
    async def created(self) -> AsyncIterator[Queue]:
        quorum = {"x-queue-type": "quorum", "x-quorum-initial-group-size": NODES}
        # RabbitMQ's limit counts the deliveries after the first.
        limit = {"x-delivery-limit": DELIVERIES_MAX - 1}
        letters = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": self._letters}
        with self._connect(self.addresses[0]) as connection:
            self._channel = connection.channel()
            self._channel.confirm_delivery()
            self._channel.queue_declare(self._letters, durable=True, arguments=quorum)
            self._channel.queue_declare(self.name, durable=True, arguments=quorum | limit | letters)
            for address in self.addresses[1:]:  # this fails unless the nodes have formed one cluster
                with self._connect(address) as other:
                    other.channel().queue_declare(self.name, passive=True)
            yield self

    def _connect(self, address: str) -> Any:
        return self._pika.BlockingConnection(self._pika.URLParameters(f"amqp://{address}?heartbeat=0"))

    async def _call[Result](self, function: Callable[[], Result]) -> Result:
        async with self._in_use:
            return await asyncio.to_thread(function)

    async def _state(self) -> Any:
        return (await self._call(lambda: self._channel.queue_declare(self.name, passive=True))).method

    async def send(self, jobs: Sequence[Job]) -> None:
        """pika waits for each confirmation. The workers begin meanwhile, and are far slower."""
        stored = self._pika.BasicProperties(delivery_mode=2)
        await self._call(lambda: [self._channel.basic_publish("", self.name, each.encode(), stored) for each in jobs])

    async def workers(self) -> int:
        return int((await self._state()).consumer_count)

    async def new_letters(self) -> list[int]:
        bodies = iter(lambda: self._channel.basic_get(self._letters, auto_ack=True)[2], None)
        return await self._call(lambda: [number_in(each) for each in bodies])

    async def unfinished(self) -> int:
        return int((await self._state()).message_count)
