"""A share group `g` on the topic `jobs` of one node, with a record in each state that the tools show."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from raftkafka.client import Admin, AlterableConfig, ConfigResource, Producer, ResourceType, TopicPartition
from raftkafka.client.connection.connection import Connection
from raftkafka.model import dead_letters
from raftkafka.model.api.share_fetch import Failure
from raftkafka.model.retry_topics import retry_topic
from tests.support.share_members import ACCEPT, REJECT, RELEASE, Worker
from tests.support.waiting import eventually

JOBS = TopicPartition("jobs", 0)
LETTERS = TopicPartition("dlq.jobs", 0)
RETRIES = TopicPartition("__retry.g.jobs", 0)
TAKES_LETTERS = {"errors.deadletterqueue.group.enable": "true"}
CONFIGS = {
    "share.auto.offset.reset": "earliest",
    "share.record.lock.duration.ms": "60000",
    "share.session.timeout.ms": "60000",
    "share.retry.backoff.ms": "300000",
    "errors.deadletterqueue.topic.name": LETTERS.topic,
}


def kafkas_headers(offset: object, *, topic: str = "jobs", group: str = "g") -> list[tuple[str, bytes]]:
    fields = {"topic": topic, "partition": 0, "offset": offset, "group": group, "delivery.count": 5, "message": "no"}
    return [(dead_letters.PREFIX + name, str(value).encode()) for name, value in fields.items()]


async def configure(admin: Admin, configs: dict[str, str], group: str = "g") -> None:
    changes = [AlterableConfig(name=name, value=value) for name, value in configs.items()]
    await admin.alter_configs({ConfigResource(ResourceType.GROUP, group): changes})


@asynccontextmanager
async def worker(bootstrap: str, name: str = "ann", group: str = "g") -> AsyncIterator[Worker]:
    host, port = bootstrap.rsplit(":", 1)
    link = await Connection.open(host, int(port), client_id="app")
    try:
        member = Worker(link, group, name)
        await member.join(JOBS.topic, retry_topic(group, JOBS.topic))
        yield member
    finally:
        await link.close()


@asynccontextmanager
async def busy_queue(bootstrap: str, *, takes_letters: bool = True) -> AsyncIterator[Worker]:
    """Of six records, the member `ann` accepts 0, holds 1 and 2, releases 3, and rejects 4 with an error and 5 without."""
    async with Admin(bootstrap) as admin, Producer(bootstrap) as producer:
        await admin.create_topic(JOBS.topic, num_partitions=1)
        await admin.create_topic(LETTERS.topic, num_partitions=1, configs=TAKES_LETTERS if takes_letters else {})
        await configure(admin, CONFIGS)
        for each in range(6):
            await producer.send(JOBS.topic, b"job %d" % each, key=b"k%d" % each, headers=[("trace", b"%d" % each)])
        async with worker(bootstrap) as ann:
            assert await ann.wait() == [(0, 5, 1)]
            assert not await ann.ack((0, 0, ACCEPT), (3, 3, RELEASE))
            assert not await ann.ack((4, 4, REJECT), failure=Failure(type="ValueError", text="no <b>\nprice"))
            assert not await ann.ack((5, 5, REJECT))

            async def is_settled() -> bool:
                if takes_letters:
                    return (await admin.list_share_group_offsets("g"))[JOBS].lag == 3
                return (await admin.describe_share_partitions("g"))[JOBS].obstacle is not None

            await eventually(is_settled, "the leader has tried to write the letters")
            yield ann
