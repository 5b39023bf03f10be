"""A damaged log that was set aside goes only if its replacement needs the space, and a working leader has the records."""

from dataclasses import replace

import pytest

from raftkafka.broker.logs.damaged_copies import LOOK_S
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import FileError, StorageError
from raftkafka.storage.segment.segment import base_offsets, file_name
from tests.unit.broker.logs.journaled_node import FULL, LED_HERE, Node, key_of, settle
from tests.unit.storage.recovery.log_files import BATCH_BYTES, batch

COPY_BYTES = 1_000


def state(*isr, leader=2):
    return replace(LED_HERE, replicas=(1, 2, 3), isr=isr, leader=leader)


def started_node():
    node = Node()
    node.start()
    return node


def leave_room(node, room_bytes):
    disk = node.disk
    disk.host.used_bytes = disk.capacity_bytes + DiskRoom(disk.capacity_bytes, 0, 0).room_bytes - room_bytes


def in_reserve(node):
    """The room at which the disk's reserve is in use."""
    return -DiskRoom(node.disk.capacity_bytes, 0, 0).reserve_bytes


def make_copy(node, topic):
    node.disk.make_dir(path := f"/data/{topic}-0.0-stray")
    for name in ("one", "two"):
        node.disk.write_atomic(f"{path}/{name}", bytes(COPY_BYTES // 2))
    return path


async def set_aside(node, topic="a", in_sync=(2, 3)):
    await node.directory.copies.add(key_of(topic), make_copy(node, topic), state(*in_sync))


async def rebuild(node, now, *, fetched=0):
    partition = await node.open("a", now)
    for offset in range(fetched):
        partition.log.append_as_follower(batch(offset), now_ms=1_000)
    await settle()
    return partition


async def kept_with_room(node, room_bytes):
    """The topics whose copies remain after the next look at the disk."""
    leave_room(node, room_bytes)
    await settle(1.5 * LOOK_S)
    return [name[0] for name in node.disk.list_dir("/data") if name.endswith("-stray")]


async def test_a_copy_goes_only_once_a_replica_that_was_in_sync_is_known_to_work():
    for row in [
        # in sync when it was set aside, the state of the new replica, its batches: is removed
        ((2, 3), None, 0, True),
        ((2,), None, 0, False),
        ((2,), state(2), 0, False),
        ((2,), state(2), 1, True),
        ((2,), state(2, 3), 0, True),
        ((2, 3), state(2), 0, False),
        ((3,), state(2, 3), 1, False),
        ((2, 3), state(2, 3, leader=-1), 1, False),
        ((2, 3), state(1, 2), 1, False),
    ]:
        in_sync, now, fetched, is_removed = row
        node = started_node()
        await set_aside(node, in_sync=in_sync)
        if now is not None:
            await rebuild(node, now, fetched=fetched)
        assert await kept_with_room(node, in_reserve(node)) == ([] if is_removed else ["a"]), row
        node.logs.drop()


async def test_a_copy_whose_only_source_may_be_damaged_too_keeps_the_segments_that_are_not_fetched_yet():
    node, path = started_node(), "/data/a-0.0-stray"
    node.disk.make_dir(path)
    for base in (0, 1, 2, 5, 9):
        node.disk.write_atomic(f"{path}/{file_name(base)}", bytes(COPY_BYTES))
    await node.directory.copies.add(key_of("a"), path, state(2))
    partition = await rebuild(node, state(2), fetched=3)
    partition.appender.flushed_offset = 3
    assert await kept_with_room(node, 5 * COPY_BYTES) == ["a"]
    assert base_offsets(node.disk.list_dir(path)) == [0, 1, 2, 5, 9]
    assert await kept_with_room(node, 0) == ["a"]
    assert base_offsets(node.disk.list_dir(path)) == [2, 5, 9]
    assert await kept_with_room(node, in_reserve(node)) == []


async def test_a_copy_stays_while_the_rest_of_its_replacement_fits():
    node = started_node()
    await set_aside(node)
    assert await kept_with_room(node, COPY_BYTES) == ["a"]
    leave_room(node, 9 * COPY_BYTES)
    await rebuild(node, state(2, 3), fetched=1)
    assert await kept_with_room(node, COPY_BYTES - BATCH_BYTES) == ["a"]
    assert await kept_with_room(node, COPY_BYTES - BATCH_BYTES - 1) == []


async def test_all_replacements_count_and_only_as_many_copies_go_as_they_need():
    node = started_node()
    await set_aside(node, "a", in_sync=(3,))
    await rebuild(node, state(2), fetched=20)  # it is larger than its copy, which frees nothing for the others
    await set_aside(node, "b", in_sync=(2,))
    for topic in "cd":
        await set_aside(node, topic)
    assert await kept_with_room(node, 3 * COPY_BYTES) == [*"abcd"]
    assert await kept_with_room(node, 3 * COPY_BYTES - 1) == [*"abc"]


async def test_a_copy_goes_at_once_if_the_disk_refuses_writes_although_it_reports_space():
    node = started_node()
    node.directory.space.refused(FULL)
    await set_aside(node)
    assert not node.disk.exists("/data/a-0.0-stray")


async def test_a_copy_that_cannot_be_listed_counts_as_empty():
    node = started_node()
    await node.directory.copies.add(key_of("b"), "/data/gone", state(2))
    await set_aside(node)
    assert await kept_with_room(node, COPY_BYTES) == ["a"]


@pytest.mark.parametrize("event", ["in sync", "forgotten", "stopped", "offline"])
async def test_a_copy_is_left_to_the_operator_once_it_is_not_being_replaced(event):
    node = started_node()
    await set_aside(node)
    await settle(LOOK_S / 2)
    if event == "in sync":
        partition = await rebuild(node, state(1, 2, 3))
        await settle(1.5 * LOOK_S)
        partition.follow(state(2, 3))
    elif event == "forgotten":
        node.directory.copies.forget(key_of("a"))
    elif event == "stopped":
        node.directory.copies.stop()
    else:
        node.directory.fail(StorageError("input/output error"))
    assert await kept_with_room(node, 0) == ["a"]


@pytest.mark.parametrize("error", [FileError("permission denied"), StorageError("input/output error")])
async def test_only_a_failing_device_takes_the_directory_offline_during_a_removal(error):
    node = started_node()
    node.disk.fail("remove", "one", error)
    leave_room(node, 0)
    await set_aside(node)
    assert node.failures == ([] if isinstance(error, FileError) else [error])
