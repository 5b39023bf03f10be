"""The source and the target of a link, both in this process."""

from __future__ import annotations

from contextlib import AsyncExitStack

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model.api.links import LinkSettings
from raftkafka.services.links.controller import link_controller
from raftkafka.services.links.controller.metadata import topic_stopper
from raftkafka.testing import Cluster
from tests.support.waiting import eventually

T0 = TopicPartition("t", 0)
SMALL = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}


class Sites:
    """`there` is the source and `here` the target. The source has the topic `t`."""

    def __init__(self, stack, there, here):
        self.stack, self.there, self.here = stack, there, here

    async def start(self):
        self.source = await self.stack.enter_async_context(Admin(bootstrap_servers=self.there.bootstrap))
        self.admin = await self.stack.enter_async_context(Admin(bootstrap_servers=self.here.bootstrap))

    async def producer(self, cluster, **options):
        producer = Producer(bootstrap_servers=cluster.bootstrap, **options)
        return await self.stack.enter_async_context(producer)

    async def write(self, cluster, *values, topic="t"):
        async with Producer(bootstrap_servers=cluster.bootstrap) as producer:
            for value in values:
                await producer.send(topic, value=value.encode(), key=b"k", partition=0)

    async def link(self, **settings):
        return await self.admin.create_link("l", LinkSettings(bootstrap_servers=self.there.bootstrap, **settings))

    async def topic(self, name="t"):
        [link] = await self.admin.describe_links("l")
        return next((each for each in link.topics if each.name == name), None)

    async def caught_up(self, name="t"):
        async def has_no_lag():
            return (topic := await self.topic(name)) is not None and topic.lag == 0

        await eventually(has_no_lag, f"{name} has no lag")

    async def values(self, topic="t", **options):
        return [each.value.decode() for each in await self.here.records(topic, **options)]

    async def promote(self, *topics, **options):
        return await self.admin.promote_link("l", topics, quiet_ms=0, **options)

    def log(self, topic="t", cluster=None):
        [running] = (cluster or self.here)._of_nodes._running.values()
        return next(each.log for each in running.node.parts.replicas if each.topic == topic)


@pytest.fixture
async def sites(monkeypatch):
    for module, name in (
        (link_controller, "INTERVAL_S"),
        (link_controller, "SLOW_INTERVAL_S"),
        (topic_stopper, "SUSPICION_S"),
    ):
        monkeypatch.setattr(module, name, 0.02)
    async with AsyncExitStack() as stack:
        there = await stack.enter_async_context(Cluster(topics={"t": 1}, properties=SMALL))
        here = await stack.enter_async_context(Cluster(properties=SMALL))
        made = Sites(stack, there, here)
        await made.start()
        yield made
