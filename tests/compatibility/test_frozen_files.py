"""Every kind of file that a release has written is read correctly.

A node recovers from most unreadable files by rebuilding an index, a checkpoint or a snapshot, and cluster tests miss
what that costs users. Here nothing may be rebuilt. Expected values come from the batches, read by independent code.
"""

from __future__ import annotations

import base64
import contextlib
import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.raft import journal_load, voters
from raftkafka.adapters.raft.directory import load_directory_id
from raftkafka.adapters.raft.library import COMMAND_VOTERS
from raftkafka.adapters.raft.snapshot import SnapshotStore
from raftkafka.coordinators.rules.groups import records as group_records
from raftkafka.metadata import snapshot as metadata_snapshot
from raftkafka.model.features import LOG_STATE
from raftkafka.model.ids import DirectoryId, NodeId, PartitionIndex, TimestampMs, TopicId, TopicIdPartition
from raftkafka.record.header import read_header
from raftkafka.record.iterate import decode_records
from raftkafka.storage.config import LogConfig
from raftkafka.storage.directory.log_directory import FoundLog, LogDirectory
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.directory.state_format import read_state
from raftkafka.storage.epoch_file import EPOCHS_FILE, load_epochs
from raftkafka.storage.journal.layout import JOURNAL_FILE
from raftkafka.storage.log import Log
from raftkafka.storage.producers import state as producer_state
from raftkafka.storage.segment.segment import Segment
from tests.compatibility import fill
from tests.compatibility.raw_batches import Header, batches, header
from tests.compatibility.raw_state import CHECKPOINTS, stored_logs
from tests.support.archives import ARCHIVES, Archive

NODES: Final = {"node-1": 1, "node-2": 2, "node-2-second": 2, "node-3": 3}
"""Log directories, with the id of their broker."""

COMPACTED: Final = ("compacted-", "__consumer_offsets-")


class Frozen(NamedTuple):
    archive: Archive
    directory: Path

    @property
    def manifest(self) -> dict[str, Any]:
        return self.archive.manifest

    def partitions(self) -> Iterator[Path]:
        for metadata in sorted(self.directory.glob("*/*/partition.metadata")):
            yield metadata.parent


@pytest.fixture(scope="module")
def disk() -> Iterator[OsDisk]:
    made = OsDisk()
    yield made
    made.close()


@pytest.fixture(scope="module", params=ARCHIVES, ids=str)
def frozen(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Frozen:
    """Shared by all tests of this module, which leave it unchanged."""
    directory = tmp_path_factory.mktemp("frozen")
    request.param.unpack(directory)
    return Frozen(request.param, directory)


@contextlib.contextmanager
def opened(disk: OsDisk, path: Path) -> Iterator[LogDirectory]:
    """The log directory, locked. Its own files, such as the clean shutdown mark, are restored afterwards."""
    contents = {each: each.read_bytes() for each in path.iterdir() if each.is_file() and each.name != JOURNAL_FILE}
    names = set(path.iterdir())
    found = LogDirectory.open(
        disk,
        str(path),
        cluster_id="",
        broker_id=NodeId(NODES[path.name]),
        new_directory_id=DirectoryId(b"not this one...."),
    )
    try:
        yield found
    finally:
        found.close()
        for each in set(path.iterdir()) - names:
            each.unlink()
        for each, content in contents.items():
            each.write_bytes(content)


def headers(partition: Path) -> list[Header]:
    return [header(batch) for batch in batches(partition)]


# A log directory


def test_meta_properties(frozen: Frozen, disk: OsDisk) -> None:
    for name in NODES:
        content = (frozen.directory / name / "meta.properties").read_text()
        with opened(disk, frozen.directory / name) as found:
            identity = found.identity
            assert found.was_synced
            assert (found.state_file is not None) == (frozen.manifest["feature_level"] >= LOG_STATE)
        assert identity.cluster_id == frozen.manifest["cluster_id"]
        assert f"directory.id={base64.urlsafe_b64encode(identity.directory_id).decode().rstrip('=')}\n" in content
        assert (frozen.directory / name / "meta.properties").read_text() == content


def test_clean_shutdown_mark(frozen: Frozen, disk: OsDisk) -> None:
    for name in NODES:
        mark = frozen.directory / name / ".kafka_cleanshutdown"
        epoch = json.loads(mark.read_bytes())["brokerEpoch"] if mark.exists() else -1
        with opened(disk, frozen.directory / name) as found:
            assert found.was_clean == (frozen.archive.state == "stopped")
            assert found.previous_broker_epoch == epoch


def test_partition_metadata(frozen: Frozen, disk: OsDisk) -> None:
    topics = {name: topic["id"] for name, topic in frozen.manifest["topics"].items()}
    for name in NODES:
        directories = set((frozen.directory / name).glob("*-[0-9]"))
        with opened(disk, frozen.directory / name) as found:
            logs = found.discover()
        assert {Path(log.path) for log in logs} == directories
        ids = {log.topic: log.topic_partition.topic_id.hex() for log in logs}
        assert {topic: topics.get(topic, ids[topic]) for topic in ids} == ids


@pytest.mark.parametrize("field", CHECKPOINTS)
def test_stored_offsets(frozen: Frozen, disk: OsDisk, field: str) -> None:
    seen = 0
    for name in NODES:
        path = frozen.directory / name
        with opened(disk, path) as directory:
            directory.take_inventory(directory.discover())
            found = {f"{topic}-{number}": getattr(log, field) for (topic, number), log in directory.state.logs.items()}
        right = {partition: fields[field] for partition, fields in stored_logs(path).items() if fields.get(field)}
        assert {partition: offset for partition, offset in found.items() if offset} == right
        for partition, offset in right.items():
            assert offset <= headers(path / partition)[-1].next_offset
        seen += len(right)
    assert seen > 0


# A partition


def test_batch_headers(frozen: Frozen) -> None:
    seen = 0
    for partition in frozen.partitions():
        for batch in batches(partition):
            found, right = read_header(batch), header(batch)
            assert found.batch_size == len(batch)
            assert {name: getattr(found, name) for name in right._fields} == right._asdict()
            seen += 1
    assert seen > 500


def test_indexes(frozen: Frozen, disk: OsDisk) -> None:
    """Each entry gives the position of its batch, and the time index ends with the largest timestamp."""
    entries = 0
    for partition in frozen.partitions():
        if partition.name.startswith(COMPACTED):
            continue  # segments without records have no timestamps
        for log in sorted(partition.glob("*.log"))[:-1]:  # after SIGKILL the indexes of the last one are incomplete
            segment = Segment(disk, str(partition), int(log.stem), index_interval_bytes=300, size=log.stat().st_size)
            assert segment.load_indexes(), log
            places, position = {}, 0
            for batch in batches(partition, only=log):
                places[header(batch).next_offset - 1 - segment.base_offset] = position
                position += len(batch)
            assert segment.index is not None
            assert segment.time_index is not None
            for number in range(len(segment.index)):
                relative, position = segment.index[number]
                assert places[relative] == position, log
            entries += len(segment.index)
            newest = max(header(batch).max_timestamp for batch in batches(partition, only=log))
            assert segment.time_index.last is not None
            assert segment.time_index.last[0] == newest, log
    assert entries > 20


def stored_epochs(disk: OsDisk, partition: Path) -> dict[int, int]:
    if (state := read_state(disk, str(partition.parent))) is not None:
        topic, _, number = partition.name.rpartition("-")
        return dict(state.logs[topic, int(number)].epochs)
    found = load_epochs(disk, str(partition), [path.name for path in partition.iterdir()])
    return {} if found is None else dict(found.entries())  # the second format has no file for a log without records


def test_leader_epochs(frozen: Frozen, disk: OsDisk) -> None:
    several = 0
    for partition in frozen.partitions():
        if partition.name.startswith((*COMPACTED, "trimmed-")):
            continue  # the batches of older epochs have been removed
        epochs: dict[int, int] = {}
        for each in headers(partition):
            epochs.setdefault(each.partition_leader_epoch, each.base_offset)
        several += len(epochs) > 1
        if (partition.parent / JOURNAL_FILE).exists():
            # The epochs are stored when the segments are synced. Recovery takes the later epochs from the batches.
            synced = stored_logs(partition.parent)[partition.name].get("recovery_point", 0)
            epochs = {epoch: start for epoch, start in epochs.items() if start < synced}
        # A leader that has written nothing has an epoch as well.
        assert stored_epochs(disk, partition).items() >= epochs.items(), partition
    assert several > 5


def test_producer_snapshots(frozen: Frozen) -> None:
    producers = 0
    for partition in frozen.partitions():
        if partition.name.startswith((*COMPACTED, "trimmed-")):
            continue
        log = headers(partition)
        for path in partition.glob("*.snapshot"):
            last = {
                each.producer_id: each for each in log if each.next_offset <= int(path.stem) and each.base_sequence >= 0
            }
            table = producer_state.decode(path.read_bytes(), int(path.stem))
            assert table is not None, path
            found = {
                producer_id: (entry.epoch, entry.batches[-1].base_sequence, entry.batches[-1].last_offset + 1)
                for producer_id, entry in table.entries.items()
            }
            right = {each: (of.producer_epoch, of.base_sequence, of.next_offset) for each, of in last.items()}
            assert found == right, path
            producers += len(found)
    assert producers > 50


def test_group_records(frozen: Frozen) -> None:
    """The newest records of a group hold its committed offsets and its generation."""
    groups: dict[str, dict[str, list[Any]]] = {}
    generations: dict[str, int] = {}
    for partition in frozen.directory.glob("node-1/__consumer_offsets-*"):
        for batch in batches(partition):
            for record in decode_records(batch):
                assert record.key is not None
                found = group_records.decode(record.key, record.value)
                if isinstance(found, group_records.OffsetRecord):
                    assert found.value is not None
                    committed = [found.value.offset, found.value.metadata, found.value.leader_epoch]
                    groups.setdefault(found.group_id, {})[f"{found.topic}-{found.partition}"] = committed
                else:
                    assert isinstance(found, group_records.GroupRecord)
                    assert found.value is not None
                    generations[found.group_id] = found.value.generation
    right = frozen.manifest["groups"]
    if frozen.archive.state == "killed":
        # The last commits may be stored although they were never acknowledged.
        assert groups.pop(fill.LOAD_GROUP).keys() == right.pop(fill.LOAD_GROUP).keys()
    assert groups == right
    assert generations["reads"] > 0


async def test_logs_of_an_orderly_stop_need_no_repair(frozen: Frozen, disk: OsDisk) -> None:
    """Opening such a log changes no segment, index or snapshot."""
    if frozen.archive.state != "stopped":
        return
    for name in NODES:
        with opened(disk, frozen.directory / name) as directory:
            logs = directory.discover()
            assert not directory.take_inventory(logs)
            for found in logs:
                before = _files(found)
                log = await Log.open(
                    disk,
                    found.path,
                    topic_partition=found.topic_partition,
                    topic=found.topic,
                    config=LogConfig(),
                    clean=True,
                    saved=directory.state.logs[found.name],
                    now_ms=TimestampMs(2 * fill.TIMESTAMP_MS),
                )
                assert log.corruption is None
                log.close(to_be_deleted=True)
                assert _files(found) == before


async def test_mark_of_compacted_logs(frozen: Frozen, disk: OsDisk, tmp_path: Path) -> None:
    """Without the mark, recovery mistakes compaction gaps for damage when the topic is no longer compacted."""
    key = TopicIdPartition(TopicId(bytes.fromhex(frozen.manifest["topics"]["compacted"]["id"])), PartitionIndex(0))
    for node in ("node-1", "node-2", "node-3"):
        path = shutil.copytree(frozen.directory / node / "compacted-0", tmp_path / node)
        log = await Log.open(
            disk,
            str(path),
            topic_partition=key,
            topic="compacted",
            config=LogConfig(),
            clean=False,
            saved=LogState(is_sparse=stored_logs(frozen.directory / node)["compacted-0"].get("is_sparse", False)),
            now_ms=TimestampMs(2 * fill.TIMESTAMP_MS),
        )
        log.close(to_be_deleted=True)
        assert log.corruption is None
        assert log.log_end_offset == frozen.manifest["logs"]["compacted-0"]["end"]


def _files(log: FoundLog) -> dict[str, bytes]:
    """All but the leader epochs: opening a log drops an epoch without records."""
    return {path.name: path.read_bytes() for path in Path(log.path).iterdir() if path.name != EPOCHS_FILE}


# Raft


def test_raft_directory(frozen: Frozen, disk: OsDisk) -> None:
    """Identity, terms, entries and voters, and the metadata in the snapshot."""
    for node in ("node-1", "node-2", "node-3"):
        path = frozen.directory / node / "__cluster_metadata"
        own = load_directory_id(disk, str(path), b"not this one....")
        assert own.hex() == (path / "directory.id").read_text().strip()
        snapshot = SnapshotStore(disk, str(path)).load()
        assert snapshot is not None
        journal = journal_load.load(disk, str(path))
        assert journal.term >= journal.entries[-1][2] >= snapshot.last[2] > 0
        assert [entry[1] for entry in journal.entries] == list(
            range(journal.entries[0][1], journal.entries[0][1] + len(journal.entries))
        )
        assert journal.entries[0][1] <= snapshot.index + 1 <= journal.entries[-1][1]
        image = metadata_snapshot.decode(snapshot.state)
        assert image.cluster_id == frozen.manifest["cluster_id"]
        sets = [entry[0][1:] for entry in journal.entries if entry[0][0] == COMMAND_VOTERS]
        found = voters.decode((sets or [snapshot.voters])[-1])
        addresses = {each.node_id: f"{each.host}:{each.port}" for each in found}
        assert addresses == fill.voters(frozen.archive.state)
        assert own in [each.directory_id for each in found]
