"""Removes the damaged copy of a log if its replacement would otherwise fill the disk.

Invariant: a copy goes only while its replica is rebuilt from the leader for which it was set aside, and only once
that leader is known to work. The last eligible replica stays the leader even if it is damaged too, and an unclean
election may choose one with fewer records. If the leader is the only source, it may yet prove damaged in a later segment.
The copy then goes segment by segment as the replacement arrives, and ahead of it only if the disk's reserve is in use.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.directory_in_use import DirectoryInUse
from raftkafka.broker.logs.reporting import run_long_step
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import PartitionState
from raftkafka.model.errors import FileError, StorageError
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.segment.segment import base_offsets, file_name

_log = logging.getLogger("raftkafka.log")

LOOK_S: Final = 0.1


class _Copy(NamedTuple):
    path: str
    size_bytes: int
    in_sync: tuple[NodeId, ...]
    """The replicas that had all committed records when the copy was set aside."""


class DamagedCopies:
    """The copies in one log directory whose replicas are not in sync again. Later, a copy is left to the operator."""

    def __init__(self, disk: Disk, opened: DirectoryInUse) -> None:
        self._disk = disk
        self._opened = opened
        self._copies: dict[TopicIdPartition, _Copy] = {}
        self._task = background.Single(TaskKind.REPLICA_LOG, self._watch, of=opened.directory.path)

    async def add(self, key: TopicIdPartition, path: str, state: PartitionState) -> None:
        """The log of a partition in this state has been moved to `path`."""
        self._copies[key] = _Copy(path, await in_slices(self._size_of, path), state.isr)
        await self._make_room()
        self._task.start()

    def forget(self, key: TopicIdPartition) -> None:
        """The replica is not rebuilt in this directory."""
        self._copies.pop(key, None)

    def stop(self) -> None:
        self._task.cancel()

    def _size_of(self, path: str) -> int:
        try:
            return sum(self._disk.file_size(f"{path}/{name}") for name in sliced(self._disk.list_dir(path)))
        except FileError:
            return 0

    async def _watch(self) -> None:
        while self._copies and self._opened.failed is None:
            await runner.pause(LOOK_S)
            await self._make_room()

    async def _make_room(self) -> None:
        with suppress(StorageError), self._opened.using_device():
            while (removal := await in_slices(self._take_next)) is not None:
                await run_long_step(removal)

    def _take_next(self) -> Callable[[], None] | None:
        """The removal of a copy, or of one of its segments, that must go and may go. May pause."""
        opened, needed_bytes = self._opened, 0
        chosen: TopicIdPartition | None = None
        single_sourced: dict[TopicIdPartition, int] = {}
        for key, copy in sliced(list(self._copies.items())):
            partition = opened.partitions.get(key)
            state = None if partition is None else partition.state
            if state is not None and opened.directory.identity.broker_id in state.isr:
                self.forget(key)
                continue
            fetched_bytes = 0 if partition is None else partition.log.size_bytes
            needed_bytes += max(0, copy.size_bytes - fetched_bytes)
            if state is None:
                chosen = key if len(copy.in_sync) > 1 else chosen
            elif state.leader in copy.in_sync and len(state.isr) > 1:
                chosen = key
            elif state.leader in copy.in_sync and partition is not None and fetched_bytes > 0:
                single_sourced[key] = partition.appender.flushed_offset
        if (
            chosen is None and not single_sourced
        ) or opened.failed is not None:  # an offline directory rebuilds nothing
            return None
        room, is_full = opened.space.room(), opened.space.refusal is not None
        if not is_full and room.room_bytes >= needed_bytes:
            return None
        if chosen is not None:
            return self._take_whole(chosen)
        for key, fetched_end in sliced(single_sourced.items()):
            if (removal := self._take_segment(key, below=fetched_end)) is not None:
                return removal
        if not is_full and not room.lacks_room:
            return None
        key = next(iter(single_sourced))
        return self._take_segment(key, below=INT64_MAX) or self._take_whole(key)

    def _take_whole(self, key: TopicIdPartition) -> Callable[[], None] | None:
        if (copy := self._copies.pop(key, None)) is None:
            return None
        _log.warning("removing the damaged log %s, because its replacement needs the space", copy.path)
        return partial(self._opened.directory.remove, copy.path)

    def _take_segment(self, key: TopicIdPartition, *, below: int) -> Callable[[], None] | None:
        """The removal of a copy's first segment, if another begins at `below` or earlier."""
        if (copy := self._copies.get(key)) is None:
            return None
        try:
            bases = base_offsets(self._disk.list_dir(copy.path))
        except FileError:
            return None
        if len(bases) < 2 or bases[1] > below:
            return None
        path = f"{copy.path}/{file_name(bases[0])}"
        _log.warning("removing %s of a damaged log, because its replacement needs the space", path)
        return partial(self._remove_segment, key, path)

    def _remove_segment(self, key: TopicIdPartition, path: str) -> None:
        try:
            self._disk.remove(path)
        except FileError as error:
            _log.warning("%s stays: %s", path, error)
            self.forget(key)
