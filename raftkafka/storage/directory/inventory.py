"""The inventory of a log directory: the list of logs that it should hold.

A directory listing cannot distinguish a new partition from a lost one, because neither has a directory.
From feature level 14 on, the state file has this list.

The file has a version line, then one line per change. The latest line for a log applies:

    0
    + <topic id> <broker epoch> <partition> <topic>
    - <partition> <topic>

The topic id is `?` if the log predates the inventory and is known only from the checkpoints. Older releases ignore this
file. The next start picks up the logs that they created or deleted.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

from raftkafka.model.errors import DiskFullError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import BrokerEpoch, TopicId
from raftkafka.ports.disk import Disk, File
from raftkafka.storage.directory.state import LogName
from raftkafka.storage.directory.topic_ids import decode_topic_id, encode_topic_id

INVENTORY_FILE: Final = "partition-inventory"
_VERSION: Final = "0"
_UNKNOWN: Final = "?"


@frozen
class ListedLog:
    """`topic_id` is None if only the name is known.

    `since` is the broker epoch in which the log was created, or 0 if unknown. If a partition has two logs, the newer
    one is used.
    """

    topic_id: TopicId | None
    since: BrokerEpoch = BrokerEpoch(0)


class Inventory:
    """Open until `close`. `logs` is what the directory ought to hold now."""

    def __init__(self, disk: Disk, directory: str) -> None:
        """Raises StorageError when the file is there and cannot be read."""
        self._disk = disk
        self._path = f"{directory}/{INVENTORY_FILE}"
        self._file: File | None = None
        self.exists = disk.exists(self._path)
        self._stored = disk.read_file(self._path) if self.exists else b""
        self.logs: dict[LogName, ListedLog] = _decode(self._stored)

    def begin(self, logs: Mapping[LogName, ListedLog]) -> None:
        """Make `logs` the content of the inventory, and open it for changes.

        On a full disk the old file stays. It is longer or older but still valid, and the next `add` retries.

        Raises:
            StorageError: a disk operation failed.
        """
        self.logs = dict(logs)
        with suppress(DiskFullError):
            self._open()

    async def add(self, name: LogName, log: ListedLog) -> None:
        """List a log whose directory is durable; the line is durable on return.

        Raises:
            StorageError: a disk operation failed, and the log must not be used.
        """
        if self.logs.get(name) == log:
            return
        file = self._file or self._open()
        file.append([_added(name, log)])
        await self._disk.sync([file])
        self.logs[name] = log

    def remove(self, name: LogName) -> None:
        """Remove a permanently deleted log from the list."""
        if self.logs.pop(name, None) is not None and self._file is not None:
            # If the disk is full, the line stays until the next start drops it.
            with suppress(DiskFullError):
                self._file.append([_removed(name)])

    async def sync(self) -> None:
        """Make the removals durable. Raises StorageError."""
        if self._file is not None:
            await self._disk.sync([self._file])

    def sync_now(self) -> None:
        """Like `sync`, but on the event loop."""
        if self._file is not None:
            self._disk.sync_now([self._file])

    def close(self) -> None:
        if self._file is not None:
            self._file.close()
            self._file = None

    def _open(self) -> File:
        content = _encode(self.logs)
        if content != self._stored:
            self._disk.write_atomic(self._path, content)
            self._stored = content
        self._file = self._disk.open(self._path)
        return self._file


def _encode(logs: Mapping[LogName, ListedLog]) -> bytes:
    return f"{_VERSION}\n".encode("ascii") + b"".join([_added(name, log) for name, log in sorted(logs.items())])


def _added(name: LogName, log: ListedLog) -> bytes:
    topic_id = _UNKNOWN if log.topic_id is None else encode_topic_id(log.topic_id)
    return f"+ {topic_id} {log.since} {name[1]} {name[0]}\n".encode("ascii")


def _removed(name: LogName) -> bytes:
    return f"- {name[1]} {name[0]}\n".encode("ascii")


def _decode(content: bytes) -> dict[LogName, ListedLog]:
    """The logs that `content` lists. Torn and damaged lines are skipped."""
    version, *lines = content.decode("ascii", "replace").split("\n")
    logs: dict[LogName, ListedLog] = {}
    if version != _VERSION:
        return logs
    for line in lines[:-1]:  # an unterminated last line was never confirmed as durable
        _apply(logs, line.split(" "))
    return logs


def _apply(logs: dict[LogName, ListedLog], fields: Iterable[str]) -> None:
    match tuple(fields):
        case ("+", topic_id, since, partition, topic) if since.isdecimal() and partition.isdecimal():
            known = decode_topic_id(topic_id)
            if known is not None or topic_id == _UNKNOWN:
                logs[topic, int(partition)] = ListedLog(topic_id=known, since=BrokerEpoch(int(since)))
        case ("-", partition, topic) if partition.isdecimal():
            logs.pop((topic, int(partition)), None)
