"""The directory of one partition: its name, its topic id, and how it is set aside or removed.

Some directories cannot be renamed: a mount point, or one in a lower layer of a container's image. Their files are then
moved or removed one by one. The segments go before the voids, because the state may still list the log after a crash,
and a start would then replay truncated records into it.
"""

from __future__ import annotations

import re
from contextlib import suppress
from itertools import count
from sys import intern
from typing import Final

from raftkafka.model.errors import FileError
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.storage.directory.identity import properties
from raftkafka.storage.directory.state import LogName
from raftkafka.storage.directory.topic_ids import decode_topic_id, encode_topic_id
from raftkafka.storage.journal.voids import VOIDS_FILE
from raftkafka.storage.segment.segment import LOG_SUFFIX

PARTITION_METADATA_FILE: Final = "partition.metadata"
DELETE_SUFFIX: Final = "-delete"
STRAY_SUFFIX: Final = "-stray"
NAME_MAX: Final = 255
"""The longest name that file systems take."""

_PARTITION: Final = re.compile(r"(?P<topic>[A-Za-z0-9._-]{1,249})-(?P<partition>0|[1-9][0-9]{0,9})")
_DELETED: Final = re.compile(r"(?P<name>.+)\.[0-9a-f]{32}-delete")
_KEPT: Final = re.compile(r"(?P<name>.+)\.[0-9]+-stray")
_FILE_SYSTEMS_OWN: Final = "lost+found"


def log_name(path: str) -> LogName | None:
    """The log whose directory has this name or path."""
    match = _PARTITION.fullmatch(path.rpartition("/")[2])
    return None if match is None else (intern(match["topic"]), int(match["partition"]))


def deleted_log(name: str) -> LogName | None:
    """The log whose directory was renamed to `name` for its deletion. Its topic may be shortened."""
    match = _DELETED.fullmatch(name)
    return None if match is None else log_name(match["name"])


def partition_in_name(path: str) -> int | None:
    """The partition of a log's directory, even if that was set aside."""
    kept = _KEPT.fullmatch(path)
    name = log_name(path if kept is None else kept["name"])
    return None if name is None else name[1]


def kept_logs(disk: Disk, directory: str) -> dict[tuple[TopicId, int], list[str]]:
    """The paths of the logs that were set aside in a log directory, by topic id and partition. May pause."""
    kept: dict[tuple[TopicId, int], list[str]] = {}
    for name in sliced(sorted(filter(_KEPT.fullmatch, disk.list_dir(directory)))):
        path = f"{directory}/{name}"
        topic_id, partition = read_topic_id(disk, path), partition_in_name(name)
        if topic_id is not None and partition is not None:
            kept.setdefault((topic_id, partition), []).append(path)
    return kept


def with_suffix(path: str, suffix: str) -> str:
    """The path of a partition's directory with a suffix. As in Kafka, the topic is shortened until the name fits."""
    parent, _, name = path.rpartition("/")
    topic, _, partition = name.rpartition("-")
    end = f"-{partition}{suffix}"
    return f"{parent}/{topic[: NAME_MAX - len(end)]}{end}"


def keep_damaged(disk: Disk, path: str) -> str:
    """Give a damaged file a name under which it is kept and ignored. Returns the new path."""
    paths = (f"{path}.{number}-damaged" for number in count())
    target = next(each for each in paths if not disk.exists(each))
    disk.rename(path, target)
    return target


def encode_partition_metadata(topic_id: TopicId) -> bytes:
    return f"version: 0\ntopic_id: {encode_topic_id(topic_id)}\n".encode("ascii")


def read_topic_id(disk: Disk, path: str) -> TopicId | None:
    """The topic id in the directory at `path`. None if its file is missing, malformed or unreadable."""
    try:
        fields = properties(disk.read_file(f"{path}/{PARTITION_METADATA_FILE}"), separator=":")
    except FileError:
        return None
    return decode_topic_id(fields.get("topic_id", "")) if fields.get("version") == "0" else None


def is_empty(disk: Disk, path: str) -> bool:
    """Whether this is a directory without files, such as a mount point without its disk."""
    try:
        return not _names(disk, path)
    except FileError:
        return False


def move_aside(disk: Disk, path: str) -> str:
    """Durably give a partition's directory a name under which it is kept and ignored. Returns the new path."""
    paths = (with_suffix(path, f".{number}{STRAY_SUFFIX}") for number in count())
    target = next(each for each in paths if not disk.exists(each))
    try:
        disk.rename(path, target)
    except FileError:
        _move_files(disk, path, target)
    disk.sync_dir(path.rpartition("/")[0])
    return target


def _move_files(disk: Disk, path: str, target: str) -> None:
    names = _names(disk, path)
    disk.make_dir(target)
    try:
        disk.sync_dir(path.rpartition("/")[0])
        for name in names:  # sorted, so the segments come first
            disk.rename(f"{path}/{name}", f"{target}/{name}")
        disk.sync_dir(target)
    finally:
        for each in (path, target):
            if is_empty(disk, each):
                remove(disk, each)


def remove(disk: Disk, path: str) -> None:
    """Remove a partition's directory. For a symbolic link, remove both the link and its target. May pause."""
    target = disk.real_path(path)
    if target == path or disk.exists(f"{target}/{PARTITION_METADATA_FILE}"):
        if log_name(path) is not None and disk.exists(f"{target}/{VOIDS_FILE}"):
            _remove_segments(disk, target)  # `remove_tree` keeps no order
        try:
            disk.remove_tree(target)
        except FileError:
            # A mount point stays, and so may one file of another owner. Free the space of the rest.
            for name in _names(disk, target):
                with suppress(FileError):
                    disk.remove(f"{target}/{name}")
            if not is_empty(disk, target):
                raise
    if target != path:
        disk.remove(path)


def _remove_segments(disk: Disk, path: str) -> None:
    """Durably remove the segments, and free as much other space as possible. Raises FileError if a segment stays."""
    for name in sliced(_names(disk, path)):
        if name != VOIDS_FILE:
            with suppress(FileError):
                disk.remove(f"{path}/{name}")
    for name in _names(disk, path):
        if name.endswith(LOG_SUFFIX):
            disk.remove(f"{path}/{name}")  # the error says why it has stayed
    disk.sync_dir(path)


def _names(disk: Disk, path: str) -> list[str]:
    return [name for name in disk.list_dir(path) if name != _FILE_SYSTEMS_OWN]
