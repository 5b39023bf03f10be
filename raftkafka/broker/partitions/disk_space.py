"""Tracks whether a log directory's disk is full, and logs each change once.

A full disk is not a failure: its data can be read, and a write that was refused has changed nothing. While it
is full, its replicas give up leadership and leave the ISR if other replicas are in sync (see `Partition.lacks_space`).
The disk must regain a margin of free space, so that leadership does not flap when retention frees a little.
A replica that moves here never uses that margin, so a move cannot fill the disk while the controller is away. It
also waits for the replicas that belong here and are catching up: the free space does not show what they still need.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from enum import Enum
from typing import Final

from raftkafka.model.backoff import Backoff
from raftkafka.model.disk_room import DiskRoom, margin_bytes
from raftkafka.model.errors import DiskFullError, NoDescriptorError, StorageError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.limited_log import LimitedLog
from raftkafka.ports.disk import Disk

_log = logging.getLogger("raftkafka.log")

LOOK_S: Final = 1.0
LOOK_MAX_S: Final = 60.0
"""The longest interval between checks of a full disk. The interval doubles whenever the disk fills up again quickly."""
LOOKS: Final = Backoff(first_s=LOOK_S, max_s=LOOK_MAX_S)
HANDOVER_S: Final = 1.0
"""A leader on a full disk waits so long, so that its followers learn what is committed. A successor that does not know
must commit those records again, and ends the ELR for that, even if its own disk is full too."""
TRIAL_BYTES: Final = 1 << 20
"""Written and removed again before a disk counts as having space: a quota does not show in its free bytes."""
TRIAL_FILE: Final = "space-trial"
SYNC_TRIAL_FILE: Final = "sync-trial"


class Health(Enum):
    """Whether a log directory's disk answers, as `hangs.HangWatch` sees it."""

    SOUND = "sound"
    SUSPECT = "suspect"
    """It has hung repeatedly, or Raft's disk hangs. Its replicas lead and rejoin only where they are needed."""
    HUNG = "hung"


class DiskSpace:
    """One per log directory. `changed` is called when the disk fills up, when its leaders may hand over, and when it
    has space again.
    """

    def __init__(self, disk: Disk, directory: str, *, changed: Callable[[], None]) -> None:
        self.disk = disk
        self.directory = directory
        self._changed = changed
        self._fillings = 0
        """How often in a row the disk has filled up soon after it had space again, counted from 1."""
        self._freed_at = float("-inf")
        self._timer: asyncio.TimerHandle | None = None
        self._handover: asyncio.TimerHandle | None = None
        self._awaited_bytes = 0
        self._warnings = LimitedLog(_log, again_s=LOOK_MAX_S)
        self.catching_up: set[TopicIdPartition] = set()
        """The followers here that have a working leader, are not in sync, and do not move in."""
        self.refusal: DiskFullError | None = None
        """The first write error since the disk filled up; None while it has space."""
        self.health = Health.SOUND
        """Set by the replica table."""

    def refused(self, error: DiskFullError) -> None:
        """The disk has refused a write."""
        if self.refusal is not None or isinstance(error, NoDescriptorError):
            return
        self.refusal = error
        loop = asyncio.get_running_loop()
        if loop.time() - self._freed_at >= LOOK_MAX_S:
            self._fillings = 0
        self._fillings += 1
        self._timer = loop.call_later(LOOKS.delay_s(self._fillings), self._look)
        if self._handover is None:
            self._handover = loop.call_later(HANDOVER_S, self._allow_handover)
        _log.error("the log directory %s is full, its partitions take no records: %s", self.directory, error)
        self._changed()

    @property
    def has_just_filled(self) -> bool:
        return self._handover is not None

    def _allow_handover(self) -> None:
        self._handover = None
        if self.refusal is not None:
            self._changed()

    def takes_copy(self, size_bytes: int) -> bool:
        """Whether a replica that moves here may append this much."""
        if self._leaves_margin(size_bytes):
            return True
        self._awaited_bytes = size_bytes
        why = "has replicas that must catch up first" if self.catching_up else "is nearly full"
        text = f"the log directory {self.directory} {why}: replicas that move here wait for disk space"
        self._warnings.write(logging.WARNING, text, now=asyncio.get_running_loop().time(), key=self.directory)
        return False

    def room(self) -> DiskRoom:
        """The size and the free space of the disk, without the size of its logs. Raises StorageError."""
        return DiskRoom(self.disk.total_bytes(self.directory), self.disk.free_bytes(self.directory), 0)

    def fits_twice(self, size_bytes: int) -> bool:
        """Whether a temporary file of this size leaves as much again for appends. Raises StorageError."""
        return self.disk.free_bytes(self.directory) >= 2 * size_bytes

    def holds_up_copies(self) -> bool:
        """Whether the records that `takes_copy` last refused would be refused again."""
        if self._awaited_bytes and self._leaves_margin(self._awaited_bytes):
            self._awaited_bytes = 0
        return bool(self._awaited_bytes)

    def _leaves_margin(self, size_bytes: int) -> bool:
        if self.catching_up:
            return False
        disk, path = self.disk, self.directory
        try:
            return disk.free_bytes(path) - size_bytes >= margin_bytes(disk.total_bytes(path))
        except StorageError:
            return True  # the write reports it

    async def await_answer(self) -> None:
        """Wait until the disk has completed or refused a write and its sync. Only one call may run at a time."""
        trial = f"{self.directory}/{SYNC_TRIAL_FILE}"
        with suppress(StorageError):  # the next write of a log reports it
            try:
                await self.disk.replace(trial, b"\n")
            except DiskFullError as error:
                self.refused(error)
            self.disk.remove(trial)

    def close(self) -> None:
        for timer in filter(None, (self._timer, self._handover)):
            timer.cancel()

    def _look(self) -> None:
        loop = asyncio.get_running_loop()
        if not self._has_space():
            self._timer = loop.call_later(LOOKS.delay_s(self._fillings), self._look)
            return
        self.refusal, self._freed_at = None, loop.time()
        _log.info("the log directory %s has space again", self.directory)
        self._changed()

    def _has_space(self) -> bool:
        disk, trial = self.disk, f"{self.directory}/{TRIAL_FILE}"
        try:
            margin = margin_bytes(disk.total_bytes(self.directory))
            if disk.free_bytes(self.directory) < max(margin, TRIAL_BYTES):
                return False
            file = disk.open(trial, create=True)
            try:
                file.append([bytes(TRIAL_BYTES)])
            finally:
                file.close()
                disk.remove(trial)
        except StorageError:
            return False  # still full, or gone: the next write reports it
        return True
