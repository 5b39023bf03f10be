"""A full disk and its recovery are each reported once; small changes in free space are ignored."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.broker.partitions.disk_space import LOOK_MAX_S, DiskSpace
from raftkafka.model.errors import DiskFullError, NoDescriptorError

MIB = 1 << 20


class SmallDisk(OsDisk):
    """A 100 MiB disk; `quota` makes it refuse writes regardless of the free space."""

    def __init__(self) -> None:
        super().__init__()
        self.free = 0
        self.quota = False

    def free_bytes(self, path: str) -> int:
        return self.free

    def total_bytes(self, path: str) -> int:
        return 100 * MIB

    def open(self, path, *, create=False):
        if self.quota:
            raise DiskFullError("Disk quota exceeded")
        return super().open(path, create=create)


@pytest.fixture
def disk():
    return SmallDisk()


@pytest.fixture
def changes():
    return []


@pytest.fixture
async def space(disk, tmp_path, changes):
    space = DiskSpace(disk, str(tmp_path), changed=lambda: changes.append(space.refusal))
    yield space
    space.close()


async def test_each_change_is_said_once(space, disk, tmp_path, changes, caplog):
    caplog.set_level("INFO")
    error = DiskFullError("No space left on device")
    for _ in range(100):
        space.refused(error)
        await asyncio.sleep(0.1)
    assert (changes, space.refusal) == ([error, error], error), "the second lets its leaders hand over"
    disk.free = 50 * MIB
    await asyncio.sleep(2)
    assert changes == [error, error, None]
    assert len(caplog.messages) == 2
    assert "No space left" in caplog.messages[0]
    assert "has space again" in caplog.messages[1]
    assert list(tmp_path.iterdir()) == [], "the trial leaves nothing"


async def test_a_little_space_or_a_quota_is_not_taken_for_space(space, disk, changes):
    space.refused(DiskFullError("No space left on device"))
    disk.free = 4 * MIB
    await asyncio.sleep(10)
    assert None not in changes
    disk.free, disk.quota = 50 * MIB, True
    await asyncio.sleep(10)
    assert None not in changes
    disk.quota = False
    await asyncio.sleep(2)
    assert changes.count(None) == 1


async def test_a_disk_that_fills_up_again_and_again_is_looked_at_less_often(space, disk, changes):
    disk.free = 50 * MIB
    loop = asyncio.get_running_loop()
    pauses = []
    for _ in range(8):
        began = loop.time()
        space.refused(DiskFullError("No space left on device"))
        while space.refusal is not None:
            await asyncio.sleep(0.1)
        pauses.append(round(loop.time() - began))
    assert pauses == [1, 2, 4, 8, 16, 32, 60, 60]
    await asyncio.sleep(LOOK_MAX_S + 1)
    began = loop.time()
    space.refused(DiskFullError("No space left on device"))
    while space.refusal is not None:
        await asyncio.sleep(0.1)
    assert loop.time() - began < 2


async def test_a_process_without_descriptors_has_no_full_disk(space, changes):
    space.refused(NoDescriptorError("Too many open files"))
    assert (changes, space.refusal) == ([], None)
