"""A queue in a test cluster, with workers of the native share consumer."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

from raftkafka.client import Producer, ShareConsumer
from tests.support.waiting import PATIENCE_S, eventually

SHORT_LOCK = {"share.record.lock.duration.ms": "1000"}


class Queue:
    """The topic `jobs` and the share group `g`."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.failures = []

    async def configure(self, configs):
        await self.cluster.configure_group("g", {"share.auto.offset.reset": "earliest", **configs})

    async def put(self, count, partitions=1):
        async with Producer(self.cluster.bootstrap) as producer:
            await asyncio.gather(*[producer.send("jobs", b"%d" % n, partition=n % partitions) for n in range(count)])

    async def states(self):
        return [(each.state, each.delivery_count) for each in await self.cluster.share_records("jobs", "g")]

    async def consumed(self):
        await self.cluster.wait_until_consumed("jobs", "g", timeout=PATIENCE_S)

    async def told(self, text):
        await eventually(lambda: text in self.cluster.story(), text)

    @asynccontextmanager
    async def member(self, **options):
        options.setdefault("on_acknowledgement_failed", self.failures.append)
        options.setdefault("redelivery_delay_ms", 10)
        options.setdefault("set_up_group", False)
        async with ShareConsumer(self.cluster.bootstrap, group_id="g", **options) as consumer:
            consumer.subscribe(["jobs"])
            yield consumer

    @asynccontextmanager
    async def worker(self, handler, concurrency=1, **options):
        async with self.member(**options) as consumer:
            running = asyncio.create_task(consumer.run(handler, concurrency=concurrency))
            await asyncio.sleep(0)
            try:
                yield consumer
            finally:
                await consumer.stop()
                await running


async def polled(consumer, count):
    records = []
    async with asyncio.timeout(PATIENCE_S):
        while len(records) < count:
            records += await consumer.poll(1000, count - len(records))
    return records


async def accept(record):
    pass
