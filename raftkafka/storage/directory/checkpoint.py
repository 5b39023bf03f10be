"""The checkpoints of a log directory: one offset per partition, in Kafka's text format.

The lines are version 0, the count, then `<topic> <partition> <offset>`. Files are written atomically. A
damaged or missing file reads as empty, because every checkpoint has a fallback: recovery checks the whole log, the high
watermark is learned again, the log starts at its first segment, and the cleaner rescans all records.
"""

from __future__ import annotations

from collections.abc import Mapping
from sys import intern
from typing import Final

from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.settings.values import INT64_MAX

RECOVERY_POINT_FILE: Final = "recovery-point-offset-checkpoint"
HIGH_WATERMARK_FILE: Final = "replication-offset-checkpoint"
LOG_START_FILE: Final = "log-start-offset-checkpoint"
CLEANER_FILE: Final = "cleaner-offset-checkpoint"
FILES: Final = (RECOVERY_POINT_FILE, HIGH_WATERMARK_FILE, LOG_START_FILE, CLEANER_FILE)
VERSION: Final = 0

Offsets = Mapping[tuple[str, int], Offset]
"""`(topic, partition)` -> offset."""


def encode(offsets: Offsets) -> bytes:
    """The content of a checkpoint, sorted by topic and partition. May pause, so `offsets` must not change meanwhile."""
    topics: dict[str, list[int]] = {}
    for topic, partition in sliced(offsets):
        topics.setdefault(topic, []).append(partition)
    lines = [f"{VERSION}\n{len(offsets)}\n"]
    for topic in sorted(topics):
        lines += [f"{topic} {partition} {offsets[topic, partition]}\n" for partition in sliced(sorted(topics[topic]))]
    return "".join(lines).encode("ascii")


def decode(content: bytes) -> dict[tuple[str, int], Offset] | None:
    """Parse the output of `encode`. Return None for any other content."""
    try:
        lines = content.decode("ascii").splitlines()
        version, count = int(lines[0]), int(lines[1])
        rows = [line.split(" ") for line in lines[2:]]
        offsets = {(intern(topic), int(partition)): Offset(int(offset)) for topic, partition, offset in rows}
    except ValueError, IndexError:
        return None
    if version != VERSION or count != len(offsets) or any(not 0 <= offset <= INT64_MAX for offset in offsets.values()):
        return None
    return offsets


def read(disk: Disk, path: str) -> dict[tuple[str, int], Offset]:
    """The offsets in the checkpoint at `path`; empty when it is missing or damaged.

    Raises:
        StorageError: the file exists but cannot be read.
    """
    if not disk.exists(path):
        return {}
    return decode(disk.read_file(path)) or {}


async def write(disk: Disk, path: str, offsets: Offsets) -> None:
    """Replace the checkpoint at `path`, durably.

    Raises:
        StorageError: the write failed, and the old content remains.
    """
    await disk.replace(path, encode(offsets))
