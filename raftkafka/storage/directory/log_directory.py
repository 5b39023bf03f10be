"""A log directory: its owner, whether it was shut down cleanly, and the logs that it holds or has lost.

Layer 2. Invariants:
- A directory belongs to one broker of one cluster, and one process uses it.
- A partition directory carries its topic id, so a recreated topic never uses the log of the old one (KIP-516).
- The inventory lists every log that may hold acknowledged records.

A partition directory may be a symbolic link to another file system. A dangling link counts as a missing log.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from sys import intern
from typing import Final

from raftkafka.model import topics
from raftkafka.model.errors import DiskFullError, StartupError, StorageError, UnfitSettingsError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_BROKER_EPOCH,
    BrokerEpoch,
    DirectoryId,
    NodeId,
    Offset,
    PartitionIndex,
    TopicId,
    TopicIdPartition,
)
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk, Lock
from raftkafka.storage.directory import checkpoint
from raftkafka.storage.directory.inventory import INVENTORY_FILE, Inventory, ListedLog, LogName
from raftkafka.storage.directory.topic_ids import decode_topic_id, encode_topic_id
from raftkafka.storage.segment.segment import file_name

__all__ = ["DirectoryIdentity", "FoundLog", "LogDirectory", "decode_topic_id", "encode_topic_id", "identify"]

_log = logging.getLogger("raftkafka.log")

LOCK_FILE: Final = ".lock"
META_FILE: Final = "meta.properties"
CLEAN_SHUTDOWN_FILE: Final = ".kafka_cleanshutdown"
PARTITION_METADATA_FILE: Final = "partition.metadata"
DELETE_SUFFIX: Final = "-delete"
STRAY_SUFFIX: Final = "-stray"
STAGED_DIRECTORY: Final = ".staged"
"""Holds a directory of segments per partition, which becomes the log when the partition is created (docs/adr/0032)."""

_PARTITION: Final = re.compile(r"(?P<topic>[A-Za-z0-9._-]{1,249})-(?P<partition>0|[1-9][0-9]{0,9})")
_DELETED: Final = re.compile(r"(?P<name>.+)\.[0-9a-f]{32}-delete")


@frozen
class FoundLog:
    """A partition directory found at startup."""

    topic_partition: TopicIdPartition
    topic: str
    path: str


@frozen
class DirectoryIdentity:
    """The content of `meta.properties`.

    `directory_id` is 16 random bytes, generated at first use (KIP-858). `unsynced` means that records may have been
    acknowledged without a sync since the last clean shutdown.
    """

    cluster_id: str
    broker_id: NodeId
    directory_id: DirectoryId
    unsynced: bool = False


class LogDirectory:
    """One entry of `log.dirs`, locked by this process until `close`.

    `was_synced` is true if all acknowledged records had been synced when the directory was opened.
    """

    def __init__(
        self,
        disk: Disk,
        path: str,
        lock: Lock,
        *,
        inventory: Inventory,
        identity: DirectoryIdentity,
        clean_epoch: BrokerEpoch | None,
        was_synced: bool,
    ) -> None:
        self.path = path
        self.identity = identity
        self.clean_epoch = clean_epoch
        self.was_synced = was_synced
        self.inventory = inventory
        self._disk = disk
        self._lock = lock

    @classmethod
    def open(
        cls,
        disk: Disk,
        path: str,
        *,
        cluster_id: str,
        broker_id: NodeId,
        new_directory_id: DirectoryId,
        acknowledges_unsynced: bool = False,
    ) -> LogDirectory:
        """Lock and identify the directory, creating it if needed. Read and remove the clean-shutdown marker.

        `new_directory_id` is 16 random bytes, used if the directory is new. A node that does not know its cluster yet
        passes an empty `cluster_id`, which accepts the stored one. `acknowledges_unsynced` is true if
        `log.flush.policy` is not `group`.

        Raises:
            StartupError: the directory is in use, belongs to another broker or cluster, or has an unreadable identity.
            StorageError: a disk operation failed.
        """
        disk.make_dir(path)
        lock = disk.lock(f"{path}/{LOCK_FILE}")
        try:
            identity = identify(disk, path, cluster_id, broker_id, new_directory_id)
            clean_epoch = _take_clean_mark(disk, path)
            was_synced = clean_epoch is not None or not identity.unsynced
            # Set the flag before any record is written. Only a clean shutdown clears it.
            unsynced = acknowledges_unsynced or not was_synced
            if unsynced != identity.unsynced:
                identity = replace(identity, unsynced=unsynced)
                write_identity(disk, path, identity)
            inventory = Inventory(disk, path)
        except BaseException:
            lock.release()
            raise
        return cls(
            disk,
            path,
            lock,
            inventory=inventory,
            identity=identity,
            clean_epoch=clean_epoch,
            was_synced=was_synced,
        )

    def check(self) -> None:
        """Check that the directory still exists. Open files do not reveal a removal, because they keep working.

        Raises:
            StorageError: it was removed or unmounted, or its device does not answer.
        """
        if not self._disk.exists(f"{self.path}/{META_FILE}"):
            raise StorageError(f"{self.path} is gone: it was removed or unmounted, or its device has failed")

    @property
    def was_clean(self) -> bool:
        """True when the last process synced and closed everything before it stopped."""
        return self.clean_epoch is not None

    @property
    def previous_broker_epoch(self) -> BrokerEpoch:
        """The broker epoch at the last shutdown, or -1 if that shutdown was unclean (KIP-966)."""
        return NO_BROKER_EPOCH if self.clean_epoch is None else self.clean_epoch

    def partition_path(self, topic: str, partition: PartitionIndex) -> str:
        """The directory of the log of `topic`-`partition`.

        Raises:
            StorageError: the topic name is invalid and must not be used as a path.
        """
        if topics.why_illegal(topic) is not None or partition < 0:
            raise StorageError(f"{topic!r}-{partition} cannot be a directory")
        return f"{self.path}/{topic}-{partition}"

    def log_path(self, topic: str, partition: PartitionIndex) -> str:
        """Where `partition_path` leads, if it is a symbolic link."""
        return self._disk.real_path(self.partition_path(topic, partition))

    def discover(self) -> list[FoundLog]:
        """List the partitions, finish interrupted deletions, and set aside directories without a known topic id."""
        found, names = [], self._disk.list_dir(self.path)
        if any(map(_DELETED.fullmatch, names)):
            self._disk.sync_dir(self.path)  # a crash must not bring back a part of a log under its old name
        for name in names:
            path = f"{self.path}/{name}"
            if deleted := _DELETED.fullmatch(name):
                self._finish_deletion(path, deleted["name"])
                continue
            match = _PARTITION.fullmatch(name)
            if match is None or not self._disk.exists(self._disk.real_path(path)):
                continue
            partition = PartitionIndex(int(match["partition"]))
            topic_id = self._topic_id(path) or self._restored_topic_id(path, (match["topic"], int(partition)))
            if topic_id is None:
                # If a crash interrupted its creation, the log has no record that was acknowledged as durable. Otherwise
                # the inventory still lists the log, and it counts as lost.
                self._rename_aside(path)
                continue
            key = TopicIdPartition(topic_id, partition)
            found.append(FoundLog(topic_partition=key, topic=intern(match["topic"]), path=path))
        return found

    def _finish_deletion(self, path: str, former_name: str) -> None:
        if match := _PARTITION.fullmatch(former_name):
            name = match["topic"], int(match["partition"])
            listed = self.inventory.logs.get(name)
            if listed is not None and listed.topic_id == self._topic_id(path):
                self.inventory.remove(name)
        self.remove(path)

    def take_inventory(self, found: Iterable[FoundLog], checkpointed: Iterable[LogName]) -> dict[LogName, ListedLog]:
        """Update the inventory with the logs that were `found`. Return the logs that are listed but missing.

        `checkpointed` are the logs named in the checkpoints. They are used if the directory has no inventory.

        Raises:
            StorageError: a disk operation failed.
        """
        listed = dict(self.inventory.logs)
        if not self.inventory.exists:
            listed = dict.fromkeys(checkpointed, ListedLog(topic_id=None))
        here = {(log.topic, int(log.topic_partition.partition)): log.topic_partition.topic_id for log in found}
        for name, topic_id in here.items():
            if name not in listed or listed[name].topic_id != topic_id:
                listed[name] = ListedLog(topic_id=topic_id)
        self.inventory.begin(listed)
        return {name: log for name, log in listed.items() if name not in here}

    async def create(
        self, topic: str, topic_partition: TopicIdPartition, *, since: BrokerEpoch = NO_BROKER_EPOCH
    ) -> str:
        """Durably create a partition directory with its topic id, and add it to the inventory.

        `since` is the current broker epoch. An existing directory with the same topic id is reused. A directory of an
        older topic with the same name is set aside first.

        Raises:
            StorageError: a disk operation failed.
        """
        path = self.partition_path(topic, topic_partition.partition)
        name = (topic, int(topic_partition.partition))
        listed = self.inventory.logs.get(name)
        if self._disk.exists(path):
            if self._topic_id(path) == topic_partition.topic_id:
                if not self.was_clean:
                    await self._make_durable(self._disk.real_path(path))
                if listed is None or listed.topic_id != topic_partition.topic_id:
                    await self._list(name, topic_partition.topic_id, since)
                return self._disk.real_path(path)
            self.set_aside(path)
        staged = f"{self.path}/{STAGED_DIRECTORY}/{topic}-{topic_partition.partition}"
        names = [PARTITION_METADATA_FILE]
        if self._disk.exists(staged):
            self._disk.rename(staged, path)
            await self._disk.sync_names(self.path)
        else:
            self._disk.make_dir(path)
            names.append(file_name(0))  # the journal can only continue a segment whose name is durable
        with ExitStack() as stack:
            files = [stack.enter_context(closing(self._disk.open(f"{path}/{each}", create=True))) for each in names]
            files[0].append([_encode_partition_metadata(topic_partition.topic_id)])
            await self._disk.sync(files)
        await self._list(name, topic_partition.topic_id, since)
        return path

    async def _list(self, name: LogName, topic_id: TopicId, since: BrokerEpoch) -> None:
        await self.inventory.add(name, ListedLog(topic_id=topic_id, since=BrokerEpoch(max(0, since))))

    async def _make_durable(self, path: str) -> None:
        """Sync the topic id file and the directory entries of a partition.

        A process that died while creating them may have left them only in the page cache. Unless the next process syncs
        them, a power loss could leave the log without a topic id (I1).
        """
        file = self._disk.open(f"{path}/{PARTITION_METADATA_FILE}")
        try:
            await self._disk.sync([file])
        finally:
            file.close()
        await self._disk.sync_names(path)
        await self._disk.sync_names(self.path)

    def has(self, topic: str, topic_partition: TopicIdPartition) -> bool:
        """Whether the partition has a directory here, even one that has no topic id yet."""
        path = self.partition_path(topic, topic_partition.partition)
        return self._disk.exists(path) and self._topic_id(path) in (None, topic_partition.topic_id)

    async def discard(self, path: str, *, unique: bytes) -> str:
        """Durably rename the partition directory at `path` and return its new path, for `remove` or else for the next
        start. `unique` is 16 random bytes.
        """
        target = f"{path}.{unique.hex()}{DELETE_SUFFIX}"
        self._disk.rename(path, target)
        await self._disk.sync_names(self.path)
        self._strike(path)
        await self.inventory.sync()
        return target

    def finish_deletions(self) -> None:
        """Remove what failed deletions have left. No deletion may be in progress. Has marks."""
        for name in sliced(self._disk.list_dir(self.path)):
            if deleted := _DELETED.fullmatch(name):
                self._disk.sync_dir(self.path)  # a crash must not bring back a part of the log under its old name
                if not self._disk.exists(origin := f"{self.path}/{deleted['name']}"):
                    self._strike(origin)
                self.remove(f"{self.path}/{name}")

    def remove(self, path: str) -> None:
        """Remove a partition directory. For a symbolic link, remove both the link and its target. Has marks."""
        target = self._disk.real_path(path)
        if target == path or self._disk.exists(f"{target}/{PARTITION_METADATA_FILE}"):
            self._disk.remove_tree(target)
        if target != path:
            self._disk.remove(path)

    def set_aside(self, path: str) -> str:
        """Rename a partition directory that must not be used; its files are kept. Returns the new path."""
        target = self._rename_aside(path)
        self._strike(path)
        return target

    def _rename_aside(self, path: str) -> str:
        target = f"{path}.0{STRAY_SUFFIX}"
        count = 0
        while self._disk.exists(target):
            count += 1
            target = f"{path}.{count}{STRAY_SUFFIX}"
        self._disk.rename(path, target)
        self._disk.sync_dir(self.path)
        return target

    def _strike(self, path: str) -> None:
        """Remove the log that was at `path` from the inventory."""
        match = _PARTITION.fullmatch(path.rpartition("/")[2])
        if match is not None:
            self.inventory.remove((match["topic"], int(match["partition"])))

    def rename_identity(self, directory_id: DirectoryId) -> None:
        """Switch to a new directory id, so that the cluster stops relying on the logs known under the old one."""
        self.identity = replace(self.identity, directory_id=directory_id)
        # On a full disk the file keeps the old id, and the broker reports its logs again at the next start.
        with suppress(DiskFullError):
            write_identity(self._disk, self.path, self.identity)

    def admit_loss(self) -> None:
        """Acknowledged records may be missing, as after a crash without syncs."""
        self.was_synced, self.identity = False, replace(self.identity, unsynced=True)
        write_identity(self._disk, self.path, self.identity)

    def read_offsets(self, file: str) -> dict[tuple[str, int], Offset]:
        """The checkpoint `file` (a name from `storage.directory.checkpoint`) of this directory."""
        return dict(checkpoint.read(self._disk, f"{self.path}/{file}"))

    async def write_checkpoint(self, file: str, content: bytes) -> None:
        """Durably replace the checkpoint `file` with the output of `checkpoint.encode`."""
        await self._disk.replace(f"{self.path}/{file}", content)

    def mark_clean(self, broker_epoch: BrokerEpoch) -> None:
        """Write the clean-shutdown marker. Call this last, after all logs are synced and closed."""
        self._disk.write_atomic(f"{self.path}/{CLEAN_SHUTDOWN_FILE}", _encode_clean_mark(broker_epoch))

    def free_bytes(self) -> int:
        return self._disk.free_bytes(self.path)

    def total_bytes(self) -> int:
        return self._disk.total_bytes(self.path)

    def close(self) -> None:
        self.inventory.close()
        self._lock.release()

    def _topic_id(self, path: str) -> TopicId | None:
        metadata = f"{path}/{PARTITION_METADATA_FILE}"
        if not self._disk.exists(metadata):
            return None
        fields = _properties(self._disk.read_file(metadata), separator=":")
        return decode_topic_id(fields.get("topic_id", "")) if fields.get("version") == "0" else None

    def _restored_topic_id(self, path: str, name: LogName) -> TopicId | None:
        """Restore a missing or damaged `partition.metadata` from the inventory, and return the topic id."""
        listed = self.inventory.logs.get(name)
        if listed is None or listed.topic_id is None:
            return None
        self._disk.write_atomic(f"{path}/{PARTITION_METADATA_FILE}", _encode_partition_metadata(listed.topic_id))
        _log.warning("%s had no valid %s: restored it from %s", path, PARTITION_METADATA_FILE, INVENTORY_FILE)
        return listed.topic_id


def identify(
    disk: Disk, path: str, cluster_id: str, broker_id: NodeId, new_directory_id: DirectoryId
) -> DirectoryIdentity:
    """Return the identity of the directory at `path`. This broker claims a directory that has no owner.

    Raises:
        StartupError: the directory belongs to another broker or cluster, or its identity is unreadable.
    """
    meta = f"{path}/{META_FILE}"
    if not disk.exists(meta):
        identity = DirectoryIdentity(cluster_id=cluster_id, broker_id=broker_id, directory_id=new_directory_id)
        write_identity(disk, path, identity)
        return identity
    fields = _properties(disk.read_file(meta), separator="=")
    directory_id = decode_topic_id(fields.get("directory.id", ""))
    if fields.get("version") != "1" or not fields.get("broker.id", "").isdecimal() or directory_id is None:
        raise StartupError(f"{meta} is damaged or of another version; it names the owner of the log directory {path}")
    owner = NodeId(int(fields["broker.id"]))
    if owner != broker_id:
        raise UnfitSettingsError(f"the log directory {path} belongs to broker {owner}, this is broker {broker_id}")
    stored_cluster = fields.get("cluster.id", "")
    if cluster_id and stored_cluster and stored_cluster != cluster_id:
        raise UnfitSettingsError(
            f"the log directory {path} belongs to cluster {stored_cluster}, this is cluster {cluster_id}"
        )
    identity = DirectoryIdentity(
        cluster_id=stored_cluster or cluster_id,
        broker_id=broker_id,
        directory_id=DirectoryId(directory_id),
        unsynced=fields.get("unsynced") == "true",
    )
    if identity.cluster_id != stored_cluster:
        write_identity(disk, path, identity)
    return identity


def write_identity(disk: Disk, path: str, identity: DirectoryIdentity) -> None:
    """Write `meta.properties` of the directory at `path`, durably."""
    lines = [
        "version=1",
        f"cluster.id={identity.cluster_id}",
        f"broker.id={identity.broker_id}",
        f"directory.id={encode_topic_id(TopicId(identity.directory_id))}",
    ]
    if identity.unsynced:
        lines.append("unsynced=true")
    disk.write_atomic(f"{path}/{META_FILE}", ("\n".join(lines) + "\n").encode("utf-8"))


def _encode_partition_metadata(topic_id: TopicId) -> bytes:
    return f"version: 0\ntopic_id: {encode_topic_id(topic_id)}\n".encode("ascii")


def _encode_clean_mark(broker_epoch: BrokerEpoch) -> bytes:
    return f'{{"version":0,"brokerEpoch":{broker_epoch}}}\n'.encode("ascii")


def _take_clean_mark(disk: Disk, path: str) -> BrokerEpoch | None:
    """Return the broker epoch in the clean-shutdown marker, and durably remove the marker before any other write."""
    mark = f"{path}/{CLEAN_SHUTDOWN_FILE}"
    if not disk.exists(mark):
        return None
    match = re.fullmatch(rb'\{"version":0,"brokerEpoch":(-?[0-9]{1,19})\}\n', disk.read_file(mark))
    disk.remove(mark)
    disk.sync_dir(path)
    return None if match is None else BrokerEpoch(int(match[1]))


def _properties(content: bytes, *, separator: str) -> dict[str, str]:
    lines: Iterable[str] = content.decode("utf-8", "replace").splitlines()
    pairs = (line.partition(separator) for line in lines if separator in line and not line.startswith("#"))
    return {key.strip(): value.strip() for key, _, value in pairs}
