"""What the segments of a simulated disk would hold after a replay of its journal."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from operator import attrgetter
from typing import Any

from raftkafka.model.ids import PartitionIndex, TopicIdPartition
from raftkafka.storage.directory.topic_ids import decode_topic_id
from raftkafka.storage.journal.layout import JOURNAL_FILE
from raftkafka.storage.journal.replay import read_journal
from raftkafka.storage.segment.segment import file_name
from tests.support.simulated.disk import Inode, SimDisk


class _Files:
    """The part of `ports.disk.Disk` that reads a journal."""

    def __init__(self, files: dict[str, Inode], kept: Callable[[Inode], bytearray]) -> None:
        self.exists, self.real_path = files.__contains__, str
        self.read_file = lambda path: bytes(kept(files[path]))
        self.file_size = lambda path: len(files[path].content)


def durable_segments(disk: SimDisk, directory: str = "/data") -> dict[str, bytes | bytearray]:
    """The synced bytes of each segment by its path, continued by the synced commits of the journal."""
    return _replayed(disk, directory, attrgetter("durable"))


def segments_after_kill(disk: SimDisk, directory: str = "/data") -> dict[str, bytes | bytearray]:
    """Likewise with the unsynced bytes. The journal has the acknowledged records of the write cache."""
    return _replayed(disk, directory, attrgetter("content"))


def _replayed(disk: SimDisk, directory: str, kept: Callable[[Inode], bytearray]) -> dict[str, bytes | bytearray]:
    files = dict(disk.files())
    segments: dict[str, Any] = {path: kept(inode) for path, inode in files.items() if path.endswith(".log")}
    if f"{directory}/{JOURNAL_FILE}" not in files:
        return segments
    logs = {}
    for path, inode in files.items():
        log, _, name = path.rpartition("/")
        if name == "partition.metadata" and (key := _key(log, bytes(kept(inode)))) is not None:
            logs[key] = log
    visible: Any = _Files(files, kept)
    left = read_journal(visible, directory, logs)
    assert left is not None
    for key, pieces in left.pieces.items():
        for base_offset, position, content in pieces:
            before = segments.get(path := f"{logs[key]}/{file_name(base_offset)}")
            if before is not None and position <= len(before):
                segments[path] = before[:position] + content + before[position + len(content) :]
    return segments


@lru_cache(maxsize=1_000)
def _key(log: str, metadata: bytes) -> TopicIdPartition | None:
    topic_id, number = decode_topic_id(metadata.decode("ascii", "replace")[-23:-1]), log.rpartition("-")[2]
    return TopicIdPartition(topic_id, PartitionIndex(int(number))) if topic_id and number.isdecimal() else None
