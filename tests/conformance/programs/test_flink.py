"""A Flink job with an exactly-once sink copies 1,000 records through two task failures and the kill of a node.

A restored sink commits the transactions of its checkpoint with a new producer, which takes over the stored producer id
and epoch. That producer has not asked for the cluster's `transaction.version`. With a Java client 4, it therefore
commits with the old protocol what its predecessor wrote with the new one.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import pytest

from raftkafka.client import Admin, Producer
from raftkafka.client.admin.transaction_types import TransactionListing
from tests.conformance.killing import PATIENCE_S
from tests.conformance.programs.jvm import java
from tests.conformance.programs.reading import reading
from tests.support.clusters import Cluster

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(600)]

SOURCE: Final = "orders"
COPY: Final = "copies"
PARTITIONS: Final = 3
_LOG_RESUMING: Final = "-Dorg.slf4j.simpleLogger.log.org.apache.flink.connector.kafka.sink=info"


class Job:
    """The process of `FlinkJob.java`, which describes the commands."""

    def __init__(self, process: asyncio.subprocess.Process, log: Path) -> None:
        self._process = process
        self._log = log

    async def run(self, command: str) -> None:
        self._process.stdin.write(f"{command}\n".encode())
        async with asyncio.timeout(PATIENCE_S):
            assert await self._process.stdout.readline() == f"{command}\n".encode()

    def count(self, text: str) -> int:
        """How often the job has logged this text."""
        return self._log.read_text(encoding="utf-8", errors="replace").count(text)


@contextlib.asynccontextmanager
async def flink_job(module: str, cluster: Cluster, directory: Path) -> AsyncIterator[Job]:
    start = java(module, "flink/FlinkJob.java", directory / "classes")
    arguments = (_LOG_RESUMING, "FlinkJob", cluster.bootstrap, SOURCE, COPY, (directory / "checkpoints").as_uri())
    log, pipe = directory / "flink.log", asyncio.subprocess.PIPE
    with log.open("wb") as errors:
        process = await asyncio.create_subprocess_exec(*start, *arguments, stdin=pipe, stdout=pipe, stderr=errors)
    try:
        yield Job(process, log)
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.communicate()


async def write(cluster: Cluster, numbers: range) -> None:
    async with Producer(cluster.bootstrap, acks="all") as producer:
        await asyncio.gather(*(producer.send(SOURCE, b"%d" % each, partition=each % PARTITIONS) for each in numbers))


async def ongoing(cluster: Cluster) -> list[TransactionListing]:
    async with Admin(cluster.bootstrap) as admin:
        return await admin.list_transactions(states=["Ongoing"])


@pytest.mark.parametrize("module", ["flink-1.20", pytest.param("flink-2.2", marks=pytest.mark.long)])
async def test_a_restored_job_commits_what_its_checkpoint_holds(module: str, cluster: Cluster, tmp_path: Path) -> None:
    for topic in (SOURCE, COPY):
        await cluster.create_topic(topic, partitions=PARTITIONS, replicas=3)
    with (
        reading(cluster, COPY, PARTITIONS, "read_uncommitted") as written,
        reading(cluster, COPY, PARTITIONS, "read_committed") as committed,
    ):
        async with flink_job(module, cluster, tmp_path) as job:
            await write(cluster, range(300))
            await written.at_least(300)
            await job.run("checkpoint")
            await committed.at_least(300)

            # The second checkpoint is complete, but its transaction is still open.
            await write(cluster, range(300, 700))
            await written.at_least(700)
            await job.run("checkpoint-and-hold")
            (transaction,) = await ongoing(cluster)
            await committed.to_end()
            assert committed.numbers == list(range(300))

            # The task and the transaction's coordinator fail. No checkpoint follows, so only the restore can commit.
            resumed = f"resume transaction {transaction.transactional_id} with producerId {transaction.producer_id}"
            assert job.count(resumed) == 0
            cluster.kill(transaction.coordinator_id)
            await job.run("fail")
            await committed.at_least(700)
            assert job.count(resumed) >= 1
            await written.to_end()
            assert committed.numbers == written.numbers == list(range(700))

            # The next restore repeats that commit, aborts the last 300 records, and writes them again.
            cluster.start(transaction.coordinator_id)
            await cluster.ready()
            await write(cluster, range(700, 1_000))
            await written.at_least(1_000)
            await job.run("fail")
            await written.at_least(1_300)
            assert job.count(resumed) >= 2
            await job.run("checkpoint")
            await committed.at_least(1_000)

    # An abort must not hide earlier records from a consumer that starts later.
    with reading(cluster, COPY, PARTITIONS) as afterwards:
        await afterwards.at_least(1_000)
        await afterwards.to_end()
    assert afterwards.numbers == committed.numbers == list(range(1_000))
    assert await ongoing(cluster) == []
