"""A broker with topics and a transaction coordinator, and the requests of a transactional producer."""

from __future__ import annotations

import inspect

import pytest

from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.transactions import AddPartitionsToTxn, EndTxn, MarkedPartition, TxnMarker, WriteTxnMarkers
from raftkafka.model.context import RequestContext
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.record.build import encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes


class Shop:
    """A producer that sends single requests to the broker of `world`."""

    def __init__(self, world, orders, name="shop"):
        self.world, self.orders, self.name = world, orders, name

    @property
    def shard(self):
        return self.world.transactions.shard_of(self.name)

    @property
    def ids(self):
        return {"transactional_id": self.name, "producer_id": self.producer_id, "producer_epoch": self.epoch}

    async def init(self):
        _, made = await self.shard.begin(self.name, timeout_ms=60_000, asked=(-1, -1))
        self.producer_id, self.epoch = made.producer_id, made.producer_epoch
        return self

    async def add(self):
        return await self.shard.add(AddPartitionsToTxn(**self.ids, topics=()), frozenset({("orders", 0)}))

    async def write(self, sequence=0, *, adds=True):
        return (await self.send(self.row(sequence), adds=adds))[0]

    def row(self, sequence):
        batch = encode_values(
            [b"one"], timestamp_ms=1, producer_id=self.producer_id, producer_epoch=self.epoch, base_sequence=sequence
        )
        set_attributes(batch, 0, TRANSACTIONAL)
        key = self.orders.topic_partition
        return ProducePartition(topic_id=key.topic_id, partition=key.partition, records=memoryview(batch))

    async def send(self, *rows, adds=True):
        request = Produce(acks=1, timeout_ms=1, partitions=rows, transactional_id=self.name, adds_partitions=adds)
        answer = self.world.produce(RequestContext(listener="PLAINTEXT", client_address="test"), request)
        return [each.error_code for each in (await answer if inspect.isawaitable(answer) else answer).partitions]

    async def end(self, *, commits=True, version=2):
        code, ended = await self.shard.end(EndTxn(**self.ids, committed=commits, transaction_version=version))
        self.epoch = self.epoch if code else ended.producer_epoch
        return code

    async def reaches(self, state):
        await self.world.until(lambda: self.shard.get(self.name).state is state, timeout_s=100)

    async def mark(self, **fields):
        key = self.orders.topic_partition
        place = MarkedPartition(topic_id=key.topic_id, partition=key.partition, leader_epoch=self.orders.leader_epoch)
        given = {"producer_id": self.producer_id, "producer_epoch": self.epoch, "coordinator_epoch": 0, **fields}
        marker = TxnMarker(committed=True, partitions=(place,), **given)
        answer = await self.world.transactions.writer.write(WriteTxnMarkers(markers=(marker,)))
        return answer.markers[0].error_codes[0]

    @property
    def is_stable(self):
        return self.orders.last_stable_offset == self.orders.log.log_end_offset


@pytest.fixture
async def shop(os_world):
    os_world.start_brokers(1, 2)
    os_world.run()
    await os_world.leading(TRANSACTIONS_TOPIC)
    orders = await os_world.leading("orders")
    await os_world.until(lambda: all(each.is_loaded for each in os_world.transactions))
    yield await Shop(os_world, orders).init()
    os_world.transactions.stop()
