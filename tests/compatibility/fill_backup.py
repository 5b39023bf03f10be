"""Writes data of feature level 13: a killed node with a backup in the folder `objects`, and the times of two of its points.

`freeze` runs it with the code of a release: `python -m tests.compatibility.fill_backup DIRECTORY`. The node runs in this
process, so that it can be made to write a ledger early, and to leave a commit without its markers.
"""

import asyncio
import json
import os
import sys
from importlib.util import find_spec
from pathlib import Path
from unittest.mock import patch

from raftkafka.client import Admin, AlterableConfig, ConfigResource, Consumer, Producer, ResourceType, TopicPartition
from raftkafka.model.api.share_fetch import RECORD_LIMIT
from raftkafka.model.errors import ErrorCode
from raftkafka.storage.backup import points
from raftkafka.testing import Cluster
from tests.compatibility import fill_tiers, fill_transactions
from tests.compatibility.fill_consumer_groups import connected
from tests.compatibility.fill_tiers import HISTORY, OBJECTS, START, time_of, value
from tests.compatibility.fill_transactions import ACL, PASSWORD, USER
from tests.support.backups import until_saved
from tests.support.share_members import ACCEPT, REJECT, RELEASE, Worker
from tests.support.waiting import eventually

SERVICES, COORDINATORS = [
    name if find_spec(name) else "raftkafka.broker" for name in ("raftkafka.services", "raftkafka.coordinators")
]
"""Releases up to 0.6.0 have the folders of both in the broker."""
TIMES_FILE = "times.json"
"""`early` is the time of a point before the deletions and the transactions, and `last` one after all changes."""
CENTURY_MS = str(100 * 365 * 86_400_000)
PLAIN, LARGE, TABLE, PAYMENTS, JOBS, DELETED = "plain", "large", "table", "payments", "jobs", "deleted"
CONFIGS = {
    PLAIN: {"retention.ms": "-1"},
    LARGE: {"retention.ms": "-1", "max.message.bytes": "2000000"},
    TABLE: {"cleanup.policy": "compact", "segment.bytes": "1024", "min.cleanable.dirty.ratio": "0.01"},
    PAYMENTS: {"retention.ms": "-1"},
    JOBS: {"retention.ms": "-1"},
    DELETED: {"retention.ms": "-1"},
    HISTORY.topic: fill_tiers.TIERED,
}
EARLY, RECORDS, REMOTE = 10, 20, 15
"""Each partition of PLAIN has EARLY records at the early point, and RECORDS at last. HISTORY has REMOTE in its tier."""
LARGE_VALUE = b"large".ljust(1_100_000)
"""It gets an object of its own."""
TABLE_KEYS = {b"a": value(15), b"b": value(16)}
"""A third key has a tombstone."""
TRANSACTIONS = ("committed", "aborted", "committing", "open")
"""Each has one record of PAYMENTS, and commits its number for a group of its own name. The third lacks its markers."""
GROUP, GROUP_OFFSET = "readers", 12
QUEUE, QUEUE_CONFIGS, JOB_COUNT = "queue", {"share.auto.offset.reset": "earliest"}, 6
UNFINISHED_JOBS = [(1, 1, 2), (4, 5, 1)]
"""The first and last offsets, and the next delivery count."""


def properties(directory: Path) -> dict[str, str]:
    return {
        **fill_transactions.PROPERTIES,
        **fill_tiers.properties(directory),
        "offsets.topic.num.partitions": "2",
        "log.cleaner.backoff.ms": "100",
        "backup.enable": "true",
        "backup.interval.ms": "300",
        "backup.retention.ms": CENTURY_MS,
    }


async def write_plain(bootstrap: str, offsets: range) -> None:
    async with Producer(bootstrap, compression_type="gzip") as producer:
        for offset in offsets:
            for partition in (0, 1):
                fields = {"key": b"%d" % partition, "headers": [("trace", b"t")], "timestamp_ms": time_of(offset)}
                await producer.send_and_wait(PLAIN, value(offset), partition=partition, **fields)


async def write_table(cluster: Cluster, producer: Producer) -> None:
    for offset in range(17):
        await producer.send_and_wait(TABLE, value(offset), key=b"abc"[offset % 3 :][:1])
    await producer.send_and_wait(TABLE, None, key=b"c")

    async def is_compacted() -> bool:
        return len(await cluster.records(TABLE)) < 10

    await eventually(is_compacted, "the table is compacted")


async def work(cluster: Cluster, producer: Producer) -> None:
    await cluster.configure_group(QUEUE, QUEUE_CONFIGS)
    for offset in range(JOB_COUNT):
        await producer.send_and_wait(JOBS, value(offset))
    worker = Worker(await connected(cluster.bootstrap), QUEUE, "worker")
    await worker.join(JOBS)
    assert await worker.wait(max_records=4, acquire_mode=RECORD_LIMIT) == [(0, 3, 1)]
    assert await worker.ack((0, 3, ACCEPT, RELEASE, ACCEPT, REJECT)) is ErrorCode.NONE


async def transact(bootstrap: str, name: str) -> Producer:
    producer = await Producer(bootstrap, transactional_id=name).__aenter__()
    async with Consumer(bootstrap, group_id=name, enable_auto_commit=False) as consumer:
        await producer.begin_transaction()
        await producer.send_and_wait(PAYMENTS, name.encode())
        await producer.send_offsets_to_transaction({TopicPartition(PLAIN, 0): TRANSACTIONS.index(name) + 1}, consumer)
    if name != "open":
        await (producer.abort_transaction() if name == "aborted" else producer.commit_transaction())
    return producer


async def never(*arguments: object, **named: object) -> None:
    await asyncio.Event().wait()


def check_objects(objects: Path) -> None:
    """The bucket has each kind of object and of reference."""
    newest = max(objects.glob("points/*/*.point"))
    point, _ = points.decode(str(newest.relative_to(objects)), newest.read_bytes())
    assert point.ledger.parts, "the point has no ledger"
    assert (len(point.committing), len(point.departed)) == (1, 1)
    assert any(each.stat().st_size > len(LARGE_VALUE) for each in objects.glob("*/backup/*.data"))


async def main(directory: Path) -> None:
    patch(f"{SERVICES}.backup.controller.point_chain.LEDGER_MIN_BYTES", 0).start()
    async with (
        Cluster(properties=properties(directory), directory=directory) as cluster,
        Admin(cluster.bootstrap) as admin,
        Producer(cluster.bootstrap, max_request_size=2_000_000) as producer,
    ):
        for name, configs in CONFIGS.items():
            await cluster.create_topic(name, 2 if name == PLAIN else 1, configs=configs)
        await write_plain(cluster.bootstrap, range(EARLY))
        await producer.send_and_wait(DELETED, value(DELETED))
        times = {"early": await until_saved(admin)}

        await write_plain(cluster.bootstrap, range(EARLY, RECORDS))
        await producer.send_and_wait(LARGE, LARGE_VALUE)
        await write_table(cluster, producer)
        await work(cluster, producer)
        await fill_tiers.write_history(cluster.bootstrap, range(REMOTE))
        await fill_tiers.until_remote(admin, HISTORY)
        stays = [AlterableConfig(name="local.retention.ms", value="-2")]
        await admin.alter_configs({ConfigResource(ResourceType.TOPIC, HISTORY.topic): stays})
        await fill_tiers.write_history(cluster.bootstrap, range(REMOTE, RECORDS))
        await admin.delete_records({HISTORY: START, TopicPartition(PLAIN, 1): START})
        await admin.delete_topics([DELETED])
        await admin.alter_consumer_group_offsets(GROUP, {TopicPartition(PLAIN, 0): GROUP_OFFSET})
        await admin.set_password(USER, PASSWORD)
        await admin.create_acls([ACL])
        producers = [await transact(cluster.bootstrap, name) for name in TRANSACTIONS[:2]]
        await until_saved(admin)
        patch(f"{COORDINATORS}.transactions.marker_writing.MarkerSender.end", never).start()
        producers += [await transact(cluster.bootstrap, name) for name in TRANSACTIONS[2:]]
        times["last"] = await until_saved(admin)

        check_objects(directory / OBJECTS)
        (directory / TIMES_FILE).write_text(json.dumps(times))
        os._exit(0)  # kills the node


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
