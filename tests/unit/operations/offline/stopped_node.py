"""A stopped node, and the directory of Kafka's logs that it adopts."""

from __future__ import annotations

from pathlib import Path

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.ids import Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition
from raftkafka.operations.offline.adopting import Adopted, adopt
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import Record, decode_records
from raftkafka.settings.values import Settings
from raftkafka.storage.config import LogConfig
from raftkafka.storage.directory import checkpoint
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.log import Log
from tests.support.partitions.kafka_logs import TIME_MS


class Node:
    """A stopped node with empty partitions of the topic `t`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.settings = Settings(log_dirs=(directory,))
        directory.mkdir()
        (directory / "meta.properties").write_text(f"version=1\nbroker.id=1\ndirectory.id={'A' * 22}\n")
        for partition in range(3):
            (directory / f"t-{partition}").mkdir()
            (directory / f"t-{partition}" / "partition.metadata").write_text("version: 0\ntopic_id: x\n")

    async def adopt(self, *sources: Path) -> list[Adopted]:
        return await adopt(self.settings, map(str, sources))

    async def read(self, partition: int = 0) -> tuple[int, int, list[Record]]:
        """Log start, log end and records, as the node finds them when it starts after an orderly stop."""
        disk = OsDisk(threads=1)
        starts = checkpoint.read(disk, f"{self.directory}/{checkpoint.LOG_START_FILE}")
        log = await Log.open(
            disk,
            f"{self.directory}/t-{partition}",
            topic_partition=TopicIdPartition(TopicId(bytes(16)), PartitionIndex(partition)),
            topic="t",
            config=LogConfig(),
            clean=True,
            saved=LogState(start=starts.get(("t", partition), Offset(0)), recovery_point=Offset(0)),
            now_ms=TimestampMs(TIME_MS),
        )
        assert log.offline is None
        records, offset = [], log.log_start_offset
        while offset < log.log_end_offset:
            result = await log.reads.read_cold(offset, max_bytes=1 << 20, end=log.log_end_offset)
            for position, _ in iter_headers(result.records):
                records += decode_records(result.records, position)
            offset = result.next_offset
        log.close()
        disk.close()
        return int(log.log_start_offset), int(log.log_end_offset), records


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path / "node")


@pytest.fixture
def kafka(tmp_path: Path) -> Path:
    """One of the log.dirs of a broker."""
    (tmp_path / "kafka").mkdir()
    return tmp_path / "kafka"
