"""Writes data of feature level 18: a queue whose node is killed with finished and unfinished records past retention.

`freeze` runs it with the code of a release: `python -m tests.compatibility.fill_queues DIRECTORY`.
"""

import asyncio
import sys
from pathlib import Path

from raftkafka.client import Producer, ShareConsumer
from raftkafka.model.queues import APPLICATION_CONFIG, GROUPS_CONFIG, KEYS_CONFIG, RATE_CONFIG, group_item
from raftkafka.testing import Cluster

QUEUE, LETTERS, GROUP = "jobs", "dlq.mail", "mail, urgent"
_SHORT = {"retention.ms": "1", "segment.bytes": "1024"}
_RULES = {KEYS_CONFIG: "true", RATE_CONFIG: "100/s"}
CONFIGS = {
    QUEUE: {**_SHORT, **_RULES, GROUPS_CONFIG: group_item(GROUP), APPLICATION_CONFIG: "shop"},
    LETTERS: {**_SHORT, GROUPS_CONFIG: group_item(f"{GROUP}.redrive"), "errors.deadletterqueue.group.enable": "true"},
}
VALUES = [b"%d" % each * 600 for each in range(5)]
"""Each fills a segment. The group of the letters has no state."""
FINISHED = 2


async def main(directory: Path) -> None:
    properties = {"log.retention.check.interval.ms": "3600000"}
    async with Cluster(processes=True, properties=properties, directory=directory) as cluster:
        async with Producer(cluster.bootstrap) as producer:
            for topic, configs in CONFIGS.items():
                await cluster.create_topic(topic, configs=configs)
                for value in VALUES:
                    await producer.send_and_wait(topic, value)
        async with ShareConsumer(cluster.bootstrap, group_id=GROUP) as consumer:
            consumer.subscribe([QUEUE])
            for _ in range(FINISHED):
                while not (records := await consumer.poll(1_000, max_records=1)):
                    pass
                consumer.acknowledge(records[0])
            await consumer.commit()
        await cluster.kill(1)


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
