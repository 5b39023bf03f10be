"""Writes state whose deadlines pass while the node is down, and records that a release should have refused.

`freeze` runs it with the code of a release: `python -m tests.compatibility.fill_overdue DIRECTORY`.
"""

import asyncio
import os
import struct
import sys
from pathlib import Path

from crc32c import crc32c

from raftkafka.client import Admin, Consumer, Producer
from raftkafka.client.connection.connection import Connection
from raftkafka.model.api.transactions import EndTxn
from raftkafka.record.build import encode_records
from raftkafka.testing import Cluster
from tests.compatibility import raw_batches
from tests.compatibility.fill_transactions import PROPERTIES

OVERDUE = ("first", "second")
"""Transactional ids with an open transaction in the topic `overdue`."""
ODD_TIME_MS = 1_700_000_000_000


async def write_odd_records(bootstrap: str) -> None:
    """A header name that is not UTF-8, a batch without its largest timestamp, and an ordinary batch, a second apart."""
    for at in range(3):
        batch = encode_records([(None, b"odd %d" % at, ODD_TIME_MS + at * 1_000, (("name", b""),))])
        if at == 0:
            batch = batch.replace(b"name", b"n\xe4me")
        elif at == 1:
            struct.pack_into(">q", batch, 35, -1)
        struct.pack_into(">I", batch, 17, crc32c(bytes(batch[21:])))
        assert not (await raw_batches.produce(bootstrap, "odd", 0, bytes(batch))).error_code


async def begin(bootstrap: str, transactional_id: str, topic: str) -> Producer:
    producer = await Producer(bootstrap, transactional_id=transactional_id).__aenter__()
    await producer.begin_transaction()
    await producer.send_and_wait(topic, transactional_id.encode())
    return producer


async def commit_as_flink_does(admin: Admin, bootstrap: str, transactional_id: str) -> None:
    """Commit without raising the epoch. Release 0.2.0 acknowledges this and writes no marker."""
    found = (await admin.describe_transactions([transactional_id]))[transactional_id]
    host, _, port = bootstrap.rpartition(":")
    connection = await Connection.open(host, int(port), client_id="restored")
    producer = {"producer_id": found.producer_id, "producer_epoch": found.producer_epoch}
    for _ in range(2):  # the second response comes when the transaction is complete
        answer = await connection.request(EndTxn(transactional_id=transactional_id, **producer, committed=True))
        assert not answer.error_code


async def main(directory: Path) -> None:
    topics = ["overdue", "resumed", "odd"]
    async with (
        Cluster(processes=True, topics=topics, properties=PROPERTIES, directory=directory) as cluster,
        Admin(cluster.bootstrap) as admin,
        Consumer(cluster.bootstrap, group_id="g", auto_offset_reset="earliest", session_timeout_ms=6_000) as member,
    ):
        await write_odd_records(cluster.bootstrap)
        producers = [await begin(cluster.bootstrap, "resumed", "resumed")]
        await commit_as_flink_does(admin, cluster.bootstrap, "resumed")
        producers += [await begin(cluster.bootstrap, name, "overdue") for name in OVERDUE]
        member.subscribe(["overdue"])
        await anext(member)
        await member.commit()
        await cluster.kill(1)
        os._exit(0)  # the producers would wait to abort their transactions


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
