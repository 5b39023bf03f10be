"""Writes data of feature level 7: a share group that is killed with records in every state.

`freeze` runs it with the code of a release: `python -m tests.compatibility.fill_share_groups DIRECTORY`.
"""

import asyncio
import os
import sys
from pathlib import Path

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model.api.share_fetch import RECORD_LIMIT
from raftkafka.model.errors import ErrorCode
from raftkafka.testing import Cluster
from tests.compatibility.fill_consumer_groups import LONG_MS, connected
from tests.integration.share_members import ACCEPT, REJECT, RELEASE, Worker

GROUP, IDLE_GROUP = "queue", "idle"
TOPIC, LETTERS, OTHER_LETTERS = "jobs", "dlq.queue", "dlq.other"
TAKES_LETTERS = {"errors.deadletterqueue.group.enable": "true"}
PROPERTIES = {
    "log.retention.ms": "-1",
    "offsets.topic.num.partitions": "1",
    "group.share.session.timeout.ms": str(LONG_MS),
    "group.share.record.lock.duration.ms": str(LONG_MS),
}
CONFIGS = {
    "share.auto.offset.reset": "earliest",
    "share.delivery.count.limit": "2",
    "share.retry.backoff.max.ms": "1000",
    "errors.deadletterqueue.topic.name": LETTERS,
    "errors.deadletterqueue.copy.record.enable": "true",
}
RECORDS = 8
IDLE_START = 5


async def main(directory: Path) -> None:
    async with (
        Cluster(processes=True, topics={TOPIC: 1}, properties=PROPERTIES, directory=directory) as cluster,
        Producer(cluster.bootstrap) as producer,
        Admin(cluster.bootstrap) as admin,
    ):
        await cluster.configure_group(GROUP, CONFIGS)
        await admin.create_topic(OTHER_LETTERS, num_partitions=1, configs=TAKES_LETTERS)
        for offset in range(RECORDS):
            await producer.send_and_wait(TOPIC, b"job %d" % offset, key=b"%d" % offset, headers=[("trace", b"t")])
        await admin.alter_share_group_offsets(IDLE_GROUP, {TopicPartition(TOPIC, 0): IDLE_START})
        connection = await connected(cluster.bootstrap)
        busy, waiting = Worker(connection, GROUP, "busy"), Worker(connection, GROUP, "waiting")
        await busy.join(TOPIC)
        await waiting.join(TOPIC)
        await waiting.beat(rack_id="rack-1")
        assert await busy.wait(max_records=6, acquire_mode=RECORD_LIMIT) == [(0, 5, 1)]
        # The worker keeps offset 5. The topic LETTERS is missing, so the failed records 1 and 3 wait.
        assert await busy.ack((0, 4, ACCEPT, RELEASE, ACCEPT, REJECT, RELEASE)) is ErrorCode.NONE
        assert await busy.wait(max_records=1, acquire_mode=RECORD_LIMIT) == [(1, 1, 2)]
        assert await busy.ack((1, 1, RELEASE)) is ErrorCode.NONE
        await cluster.kill(1)
        os._exit(0)  # the clients would wait for the node


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
