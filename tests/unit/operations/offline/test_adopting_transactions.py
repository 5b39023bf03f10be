"""Committed, aborted and open transactions written by Apache Kafka keep their state when their logs are adopted.

The log directories of Kafka 4.4 and 2.8 are made by tests/conformance/kafka_transactions.py.
"""

from __future__ import annotations

import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.coordinators.rules.groups.effects import GroupLimits, Now
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.transactions.loading import LoadedTransactions
from raftkafka.coordinators.rules.transactions.transaction import TransactionState
from raftkafka.model.errors import StartupError
from raftkafka.model.ids import GroupId, Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition
from raftkafka.operations.offline import adopting
from raftkafka.operations.offline.adopting import Adopted, adopt
from raftkafka.operations.offline.kafka_coordinators import CoordinatorRecords
from raftkafka.operations.offline.kafka_files import aborted_transactions, read_log
from raftkafka.operations.offline.kafka_transactions import PRODUCER_IDS_FROM
from raftkafka.record.header import BatchHeader, iter_headers, set_attributes
from raftkafka.record.iterate import Record, decode_records
from raftkafka.record.markers import read_marker
from raftkafka.settings.values import Settings
from raftkafka.storage.config import LogConfig
from raftkafka.storage.directory import checkpoint
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.log import Log
from tests.support.partitions.kafka_logs import OPEN_FROM, forget
from tests.support.paths import GOLDEN

NOW_MS: Final = TimestampMs(1_900_000_000_000)


class Node:
    """A stopped node with empty partitions for Kafka's topics."""

    def __init__(self, directory: Path, kafka: Path) -> None:
        self.directory = directory
        self.kafka = kafka
        self.settings = Settings(log_dirs=(directory,))
        directory.mkdir()
        (directory / "meta.properties").write_text(f"version=1\nbroker.id=1\ndirectory.id={'A' * 22}\n")
        for source in kafka.glob("*-0"):
            (directory / source.name).mkdir()
            (directory / source.name / "partition.metadata").write_text("version: 0\ntopic_id: x\n")

    async def adopt(self, name: str, *, kafka: Path | None = None) -> Adopted:
        """Adopt the log together with its transaction state."""
        names = dict.fromkeys((name, "__transaction_state-0"))
        return (await adopt(self.settings, [str((kafka or self.kafka) / each) for each in names]))[0]

    @asynccontextmanager
    async def log(self, name: str, *, clean: bool = True) -> AsyncIterator[Log]:
        disk = OsDisk(threads=1)
        topic = name.removesuffix("-0")
        log = await Log.open(
            disk,
            str(self.directory / name),
            topic_partition=TopicIdPartition(TopicId(bytes(16)), PartitionIndex(0)),
            topic=topic,
            config=LogConfig(),
            clean=clean,
            saved=LogState(
                start=checkpoint.read(disk, f"{self.directory}/{checkpoint.LOG_START_FILE}")[topic, 0],
                recovery_point=Offset(0),
            ),
            now_ms=NOW_MS,
        )
        assert log.offline is None
        try:
            yield log
        finally:
            log.close()
            disk.close()


@pytest.fixture(params=["kafka-transactions", "kafka-transactions-2.8"])
def node(tmp_path: Path, request: pytest.FixtureRequest) -> Node:
    return Node(tmp_path / "node", GOLDEN / request.param)


async def batches(log: Log) -> list[tuple[BatchHeader, bytes, list[Record]]]:
    found, offset = [], log.log_start_offset
    while offset < log.log_end_offset:
        result = await log.reads.read_cold(offset, max_bytes=1 << 20, end=log.log_end_offset)
        for at, header in iter_headers(result.records):
            batch = bytes(result.records[at : at + header.batch_size])
            found.append((header, batch, decode_records(batch)))
        offset = result.next_offset
    return found


async def seen(log: Log, isolation: str) -> list[str]:
    """Read the log as a Kafka consumer does, skipping the transactions that the broker lists as aborted."""
    end = log.log_end_offset
    if isolation == "read_committed":
        end = Offset(log.producers.stable_below(end))
    aborted = log.aborted.between(log.log_start_offset, end) if isolation == "read_committed" else []
    return [
        f"{record.offset} {(record.key or b'').decode()} {(record.value or b'').decode()}"
        for header, _, records in await batches(log)
        if not header.is_control
        and not (
            header.is_transactional
            and any(
                each.producer_id == header.producer_id and each.first_offset <= header.base_offset <= each.last_offset
                for each in aborted
            )
        )
        for record in records
        if log.log_start_offset <= record.offset < end
    ]


def seen_in_kafka(kafka: Path, topic: str, isolation: str) -> list[str]:
    prefix = f"{isolation} {topic} "
    lines = (kafka / "records.txt").read_text(encoding="utf-8").splitlines()
    return [line.removeprefix(prefix) for line in lines if line.startswith(prefix) and " end " not in line]


@pytest.mark.long
@pytest.mark.parametrize("clean", [True, False], ids=["after an orderly stop", "read again"])
@pytest.mark.parametrize("topic", ["orders", "stock"])
async def test_consumers_see_what_they_saw_in_kafka(node: Node, topic: str, clean: bool) -> None:
    adopted = await node.adopt(f"{topic}-0")
    all_records, committed = (seen_in_kafka(node.kafka, topic, each) for each in ("read_uncommitted", "read_committed"))
    assert adopted.records == len(all_records) > len(committed) > 0
    behind = sum(int(line.split()[0]) > OPEN_FROM and "behind-0" in line for line in all_records)
    assert adopted.open_records == 2
    assert adopted.records - adopted.aborted_records - adopted.open_records == len(committed) + behind
    async with node.log(f"{topic}-0", clean=clean) as log:
        assert log.producers.stable_below(log.log_end_offset) == OPEN_FROM
        assert await seen(log, "read_uncommitted") == all_records
        assert await seen(log, "read_committed") == committed


async def test_indexes_and_producers_are_those_of_kafka_under_other_ids(node: Node) -> None:
    kafka = read_log(str(node.kafka / "orders-0"))
    await node.adopt("orders-0")
    assert len(list((node.directory / "orders-0").glob("*.txnindex"))) == len(
        list((node.kafka / "orders-0").glob("*.txnindex"))
    )
    async with node.log("orders-0") as log:
        wanted = [
            each._replace(producer_id=each.producer_id + PRODUCER_IDS_FROM) for each in aborted_transactions(kafka)
        ]
        assert list(log.aborted) == wanted
        assert kafka.producers is not None
        assert log.producers.end == kafka.producers.end
        in_transactions = {
            key: entry
            for key, entry in kafka.producers.entries.items()
            if entry.coordinator_epoch >= 0 or entry.open_from >= 0
        }
        assert {key: (entry.epoch, entry.open_from) for key, entry in log.producers.entries.items()} == {
            key + PRODUCER_IDS_FROM: (entry.epoch, entry.open_from) for key, entry in in_transactions.items()
        }


@pytest.mark.long
async def test_the_coordinators_of_this_cluster_may_end_what_is_open(node: Node, tmp_path: Path) -> None:
    """Kafka's coordinator epoch may be higher than ours."""
    shutil.copytree(node.kafka, tmp_path / "kafka")
    for path in (tmp_path / "kafka" / "orders-0").glob("*.log"):
        path.write_bytes(with_coordinator_epoch(path.read_bytes(), 9))
    await node.adopt("orders-0", kafka=tmp_path / "kafka")
    async with node.log("orders-0") as log:
        markers = [read_marker(batch) for header, batch, _ in await batches(log) if header.is_control]
        assert {each and each.coordinator_epoch for each in markers} == {0}
        (producer_id,) = [key for key, entry in log.producers.entries.items() if entry.open_from >= 0]
        log.producers.check_marker(producer_id, 0, 0)


def with_coordinator_epoch(segment: bytes, epoch: int) -> bytes:
    changed = bytearray(segment)
    for at, header in iter_headers(segment):
        if header.is_control:
            changed[at + header.batch_size - 5 : at + header.batch_size - 1] = epoch.to_bytes(4, "big")
            set_attributes(changed, at, header.attributes)
    return bytes(changed)


@pytest.mark.long
async def test_the_states_of_transactions_name_the_same_producers(node: Node) -> None:
    await node.adopt("orders-0")
    loaded = LoadedTransactions()
    async with node.log("__transaction_state-0") as log:
        for _, _, records in await batches(log):
            for record in records:
                loaded.feed(record.key, record.value)
    assert loaded.unreadable == 0
    assert {name: each.state for name, each in loaded.found.items()} == {
        "shop": TransactionState.COMPLETE_ABORT,
        "slow": TransactionState.COMPLETE_COMMIT,
        "open": TransactionState.ONGOING,
    }
    unfinished = loaded.found["open"]
    assert unfinished.partitions == {(topic, 0) for topic in ("orders", "stock", "__consumer_offsets")}
    async with node.log("orders-0") as log:
        assert {key for key, entry in log.producers.entries.items() if entry.open_from >= 0} == {unfinished.producer_id}
        for each in loaded.found.values():
            assert log.producers.entries[each.producer_id].epoch == each.producer_epoch


async def test_groups_stand_where_their_transactions_have_put_them(node: Node) -> None:
    await node.adopt("__consumer_offsets-0")
    loaded = LoadedGroups(GroupLimits())
    async with node.log("__consumer_offsets-0") as log:
        for header, batch, records in await batches(log):
            if header.is_control:
                marker = read_marker(batch)
                assert marker is not None
                loaded.end_transaction(header.producer_id, commits=marker.commits)
                continue
            for record in records:
                loaded.feed(record.key, record.value, header.producer_id if header.is_transactional else -1)
    offsets = loaded.groups(Now(loop_s=0, wall_ms=NOW_MS)).made(GroupId("billing")).offsets
    committed = offsets.get("source", PartitionIndex(0))
    assert committed is not None
    assert f"group billing {committed.offset}" in (node.kafka / "records.txt").read_text(encoding="utf-8").splitlines()
    assert offsets.is_changing("source", PartitionIndex(0))


@pytest.mark.parametrize("name", ["__transaction_state-0", "__consumer_offsets-0"])
async def test_coordinators_must_find_their_records(node: Node, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(adopting, "CoordinatorRecords", lambda log, _: CoordinatorRecords(log, 50))
    with pytest.raises(StartupError, match="let the topic have as many partitions as in Kafka"):
        await node.adopt(name)


@pytest.mark.long
async def test_what_has_ended_is_not_open_without_its_marker(node: Node, tmp_path: Path) -> None:
    """Kafka's snapshot and indexes show what the log does not: producer `slow` committed once and aborted once."""
    slow = 2
    shutil.copytree(node.kafka, tmp_path / "kafka")
    for path in (tmp_path / "kafka" / "orders-0").glob("*.log"):
        content = path.read_bytes()
        kept = [
            content[at : at + header.batch_size]
            for at, header in iter_headers(content)
            if not (header.is_control and header.producer_id == slow)
        ]
        path.write_bytes(b"".join(kept))
    adopted = await node.adopt("orders-0", kafka=tmp_path / "kafka")
    assert adopted.open_records == 2
    async with node.log("orders-0") as log:
        assert log.producers.stable_below(log.log_end_offset) == OPEN_FROM
        assert await seen(log, "read_committed") == seen_in_kafka(node.kafka, "orders", "read_committed")


async def test_an_open_transaction_needs_a_coordinator(node: Node) -> None:
    with pytest.raises(StartupError, match=r"offset 71 .* still open: take over all partitions of __transaction_state"):
        await adopt(node.settings, [str(node.kafka / "orders-0")])
    assert not list((node.directory / "orders-0").glob("*.log"))


async def test_a_transaction_that_hangs_in_kafka_hangs_here(node: Node, tmp_path: Path) -> None:
    """Its coordinator has forgotten it, so an operator has to end it."""
    shutil.copytree(node.kafka, tmp_path / "kafka")
    forget(tmp_path / "kafka", "open")
    adopted = await node.adopt("orders-0", kafka=tmp_path / "kafka")
    assert (adopted.open_records, adopted.hanging) == (2, (OPEN_FROM,))


async def test_no_marker_may_come_before_the_records(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(adopting.OtherReplicas, "running", lambda _, *place: [2] if place == ("stock", 0) else [])
    with pytest.raises(
        StartupError, match=r"'open' has a transaction that is still open in stock-0, and nodes 2 .* run"
    ):
        await node.adopt("__transaction_state-0")
