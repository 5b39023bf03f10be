"""Stores the node's history in each log directory, so that it lasts as long as the logs do (docs/design/recovery.md).

Invariants: a new log is created only after its directory's file covers the entry that asked for it; a
directory's file is written only when the history accounts for all of its logs.

The file holds a magic string, a CRC-32C of the rest, the cluster id with a newline, and the lineage. Earlier releases
ignore it. `rk rebuild` changes the cluster id of a directory, and thereby voids the file.

If the file is missing, damaged or outdated, the node derives the lineage from the part of its Raft files that is
provably committed.
"""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass
from typing import Final

from crc32c import crc32c

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.found_logs import is_wanted
from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.membership.own_history import OwnHistory
from raftkafka.metadata.image import Image
from raftkafka.model.errors import CorruptionError, DiskFullError, StorageError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.lineage import Lineage
from raftkafka.ports.disk import Disk

_log = logging.getLogger("raftkafka.log")

FILE_NAME: Final = "cluster-history"
PAUSE_S: Final = 0.25
"""The least time between two rounds of writes in the background."""
_MAGIC: Final = b"RkHist1\n"
_CRC_BYTES: Final = 4


def encode(cluster_id: str, lineage: Lineage) -> bytes:
    return _framed(cluster_id.encode() + b"\n" + lineage.encode())


def decode(content: bytes) -> tuple[str, Lineage]:
    """The inverse of `encode`. Raises CorruptionError."""
    rest = content[len(_MAGIC) + _CRC_BYTES :]
    if content != _framed(rest):
        raise CorruptionError("its checksum does not match its content")
    cluster_id, _, lineage = rest.partition(b"\n")
    return cluster_id.decode(errors="replace"), Lineage.decode(lineage)


def _framed(rest: bytes) -> bytes:
    return _MAGIC + crc32c(rest).to_bytes(_CRC_BYTES) + rest


def _is_outdated(lineage: Lineage, opened: OpenLogDir) -> bool:
    """Whether the node has registered since the file was written, as after a rollback. An epoch is a Raft index."""
    directory = opened.directory
    epochs = [directory.previous_broker_epoch, *(each.since for each in directory.state.logs.values())]
    return max(epochs) > lineage.last_index


@dataclass(slots=True)
class _Origin:
    """The history in which the logs found at the start were written. It does not account for the `unknown` ones."""

    lineage: Lineage
    unknown: set[TopicIdPartition]
    _verdict: tuple[Lineage, bool] | None = None

    def leads_to(self, current: Lineage) -> bool:
        """The result is kept, because thousands of logs may be deleted in a row."""
        if self._verdict is None or self._verdict[0] is not current:
            self._verdict = current, current.continues(self.lineage)
        return self._verdict[1]


class HistoryFiles:
    """`dirs` is owned by `LogDirs`."""

    def __init__(self, disk: Disk, dirs: list[OpenLogDir]) -> None:
        self._disk = disk
        self._dirs = dirs
        self._stored: dict[OpenLogDir, Lineage] = {}
        self._origins: dict[OpenLogDir, _Origin] = {}
        self._changed = asyncio.Event()
        self._round = asyncio.Lock()
        self._saving = background.Single(TaskKind.HISTORY_CHECKPOINT, self._keep_saving)
        self.own = OwnHistory(self._changed.set)

    def load(self) -> bool:
        """Read the files. False if a directory has none or an outdated one; its logs are then unproven.

        Raises:
            ForeignHistoryError: the directories belong to different histories.
        """
        are_current = True
        for opened in self._dirs:
            lineage = self._read(opened)
            if lineage is not None:
                self._stored[opened] = lineage
                self.own.add(lineage)
            if lineage is None or _is_outdated(lineage, opened):
                are_current, origin = False, _Origin(Lineage(), set(opened.found))
            else:
                origin = _Origin(lineage, set())
            if opened.found:
                self._origins[opened] = origin
        return are_current

    def _read(self, opened: OpenLogDir) -> Lineage | None:
        path = f"{opened.directory.path}/{FILE_NAME}"
        try:
            if not self._disk.exists(path):
                return None
            cluster_id, lineage = decode(self._disk.read_file(path))
        except (CorruptionError, StorageError) as error:
            _log.warning("%s cannot be used, and is rebuilt from the Raft files: %s", path, error)
            return None
        return lineage if cluster_id == opened.directory.identity.cluster_id else None

    def prove(self, log: Lineage, image: Image) -> None:
        """Account for unproven logs by the node's Raft log and its image. The last entries may be uncommitted."""
        for opened, origin in self._origins.items():
            if origin.unknown:
                own = opened.directory.identity.broker_id
                self._origins[opened] = _Origin(log, {key for key in origin.unknown if not is_wanted(image, key, own)})

    def is_proven(self, opened: OpenLogDir, key: TopicIdPartition) -> bool:
        """Whether the image may order the deletion of this log."""
        origin = self._origins.get(opened)
        return origin is None or (key not in origin.unknown and origin.leads_to(self.own.lineage))

    def _are_all_proven(self, opened: OpenLogDir) -> bool:
        origin = self._origins.get(opened)
        return origin is None or (not origin.unknown and origin.leads_to(self.own.lineage))

    def settle(self, opened: OpenLogDir) -> None:
        """Note that the directory holds only logs that the image assigns to it."""
        self._origins.pop(opened, None)
        self._changed.set()

    def start(self) -> None:
        self._saving.start()

    async def stop(self) -> None:
        """Wait for a write that has begun, because its thread cannot be cancelled."""
        async with self._round:
            await self._saving.stop()

    async def save(self, opened: OpenLogDir) -> None:
        """Make what the node knows now durable in one directory.

        Raises:
            StorageError: the write failed; unless the disk is full, the directory is offline.
        """
        wanted, directory = self.own.lineage, opened.directory
        if not wanted.spans or not directory.identity.cluster_id:
            return
        async with opened.writing:
            if not self._are_all_proven(opened):
                return
            stored, newest = self._stored.get(opened, Lineage()), self.own.lineage
            if stored != wanted and stored.last_index <= wanted.last_index and opened.is_there():
                with opened.taking_offline(StorageError, unless=DiskFullError):
                    await directory.write_checkpoint(FILE_NAME, encode(directory.identity.cluster_id, newest))
                self._stored[opened] = newest

    async def save_all(self) -> None:
        for opened in self._dirs:
            if opened.space.refusal is None:
                try:
                    await self.save(opened)
                except StorageError:
                    # The directory has reported the failure. It may be full, or the node short of descriptors.
                    if opened.failed is None:
                        self._changed.set()
            if opened.space.refusal is not None and opened.failed is None:
                self._changed.set()

    async def _keep_saving(self) -> None:
        while True:
            self._changed.clear()
            async with self._round:
                await self.save_all()
            await runner.pause(PAUSE_S)
            await runner.idle(self._changed.wait())
