"""Frees a disk that fills up, by removing uploaded segments before their local retention does.

Layer 3. It begins at twice the disk's reserve, well before a write is refused. If nothing is uploaded, it closes the
largest active segment and hurries the uploads.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from typing import Final

from raftkafka.broker.logs.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.tiering.leaders import Leaders
from raftkafka.broker.turns import in_slices
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.slices import sliced

FILL_BYTES_PER_S: Final = 2 << 30
"""The next look comes before a disk could fill at this rate."""
PAUSES_S: Final = (0.05, 1.0)
ROLL_SHARE: Final = 200
"""An active segment is closed early only if it takes 1 / ROLL_SHARE of the disk's room."""


class Pressure:
    """`partitions` are the tiered replicas by disk. `freed_bytes` counts since the start."""

    def __init__(
        self,
        partitions: Mapping[DiskSpace, Mapping[Partition, None]],
        leaders: Leaders,
        save_starts: Callable[[Iterable[Partition]], Awaitable[None]],
    ) -> None:
        self._partitions = partitions
        self._leaders = leaders
        self._save_starts = save_starts
        self.freed_bytes = 0

    async def run(self) -> None:
        """It ends when the node has no tiered replica."""
        while self._partitions:
            pause_s = PAUSES_S[1]
            for space, partitions in list(self._partitions.items()):
                with suppress(StorageError):  # the directory reports it
                    room = space.room()
                    pause_s = min(
                        pause_s, max(PAUSES_S[0], room.free_bytes / FILL_BYTES_PER_S, len(partitions) / 2_000)
                    )
                    if (
                        room.free_bytes
                        < 2 * room._replace(log_bytes=room.capacity_bytes - room.free_bytes).reserve_bytes
                    ):
                        await self._save_starts(await in_slices(self._relieve, room, list(partitions)))
            await sleep(pause_s)

    def _relieve(self, room: DiskRoom, partitions: list[Partition]) -> list[Partition]:
        """Raise local log starts, in the largest logs first, and return the partitions whose start has moved."""
        sizes = {each: each.log.size_bytes for each in sliced(partitions) if each.log.config.uploads}
        room = room._replace(log_bytes=sum(sizes.values()))
        lacking, moved = 2 * room.reserve_bytes - room.free_bytes, list[Partition]()
        if lacking <= 0:
            return moved
        for partition in sliced(sorted(sizes, key=sizes.__getitem__, reverse=True)):
            if partition.offline is not None or partition.state is None:
                continue
            self._leaders.visit(partition, hurries=True)
            if lacking > 0:
                offset, size = partition.log.cleanup.uploaded(at_least=lacking)
                if size:
                    partition.raise_log_start(offset)
                    moved.append(partition)
                    lacking, self.freed_bytes = lacking - size, self.freed_bytes + size
        for partition in sliced(sizes if lacking > 0 else ()):
            if partition.offline is None and partition.state is not None:
                try:
                    partition.log.cleanup.close_active(at_least=room.usable_bytes // ROLL_SHARE)
                except (CorruptionError, StorageError) as error:
                    partition.take_offline(error)
        return moved
