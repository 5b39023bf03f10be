"""Writes data of feature levels 3 and 4 (a user, an ACL, transactions in each state) on one node and kills it.

`freeze` runs it with the code of a release: `python -m tests.compatibility.fill_transactions DIRECTORY`.
"""

import asyncio
import os
import sys
from pathlib import Path

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.testing import Cluster

PROPERTIES = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:ada",
    "log.retention.ms": "-1",
    "offsets.retention.minutes": str(100 * 365 * 24 * 60),
    "transaction.state.log.num.partitions": "1",
}
ACL = AclBinding(
    resource_type=AclResourceType.TOPIC, resource_name="t", principal="User:a", operation=AclOperation.READ
)
USER, PASSWORD = "ada", "frozen password"
PARTITION = TopicPartition("t", 0)


async def main(directory: Path) -> None:
    async with (
        Cluster(processes=True, topics=["t"], properties=PROPERTIES, directory=directory) as cluster,
        Admin(cluster.bootstrap) as admin,
        Producer(cluster.bootstrap, transactional_id="x") as producer,
        Consumer(cluster.bootstrap, group_id="g", enable_auto_commit=False) as consumer,
    ):
        await admin.set_password(USER, PASSWORD)
        await admin.create_acls([ACL])
        await admin.alter_consumer_group_offsets("g", {PARTITION: 0})
        for offset, state in enumerate(("committed", "aborted", "open"), 1):
            await producer.begin_transaction()
            await producer.send_and_wait("t", state.encode())
            await producer.send_offsets_to_transaction({PARTITION: offset}, consumer)
            if state != "open":
                await (producer.commit_transaction() if state == "committed" else producer.abort_transaction())
        await cluster.kill(1)
        os._exit(0)  # the producer would wait to abort its transaction


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
