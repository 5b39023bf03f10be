"""The list of logs that a directory should hold, across crashes, full disks and other versions."""

import pytest

from raftkafka.model.errors import DiskFullError, SyncFailedError
from raftkafka.storage.directory.inventory import INVENTORY_FILE, Inventory, ListedLog

PATH = f"/data/{INVENTORY_FILE}"
ONE = ListedLog(topic_id=bytes(range(16)), since=7)
TWO = ListedLog(topic_id=bytes(16), since=8)
BY_NAME = ListedLog(topic_id=None)


@pytest.fixture
def data(disk):
    disk.make_dir("/data")
    return disk


def opened(disk, logs=None) -> Inventory:
    inventory = Inventory(disk, "/data")
    inventory.begin(inventory.logs if logs is None else logs)
    return inventory


async def test_what_was_added_survives_a_crash_and_what_was_removed_is_gone(data):
    inventory = opened(data)
    await inventory.add(("a.b-c", 0), ONE)
    await inventory.add(("a.b-c", 10), TWO)
    await inventory.add(("t", 3), ONE)
    inventory.remove(("a.b-c", 0))
    await inventory.add(("t", 3), TWO)
    data.crash()
    assert Inventory(data, "/data").logs == {("a.b-c", 10): TWO, ("t", 3): TWO}


async def test_a_log_counts_as_listed_only_when_the_line_is_durable(data):
    inventory = opened(data)
    data.sync_error = SyncFailedError("EIO")
    with pytest.raises(SyncFailedError):
        await inventory.add(("t", 0), ONE)
    assert inventory.logs == {}


async def test_a_start_keeps_the_file_as_short_as_it_can_be(data):
    inventory = opened(data, {("old", 0): BY_NAME})
    for _ in range(3):
        await inventory.add(("t", 0), ONE)
        inventory.remove(("t", 0))
    await inventory.add(("t", 1), ONE)
    inventory.close()
    assert data.read_file(PATH).count(b"\n") == 9
    again = opened(data)
    assert again.logs == {("old", 0): BY_NAME, ("t", 1): ONE}
    assert data.read_file(PATH).count(b"\n") == 3


@pytest.mark.parametrize(
    "rest",
    [b"+ AAECAwQFBgcICQoLDA0ODw 7 1 t", b"+ x 7 1 t\n", b"+ ? -1 1 t\n", b"\xff\xfe\n", b"- 0\n", b"\n", b"? 1 t\n"],
    ids=["torn", "topic id", "epoch", "bytes", "fields", "empty", "sign"],
)
def test_a_line_that_cannot_be_read_takes_no_other_with_it(data, rest):
    data.open(PATH, create=True).append([b"0\n+ AAECAwQFBgcICQoLDA0ODw 7 0 t\n" + rest])
    assert Inventory(data, "/data").logs == {("t", 0): ONE}


def test_the_file_of_a_later_version_says_nothing(data):
    data.open(PATH, create=True).append([b"1\n+ AAECAwQFBgcICQoLDA0ODw 7 0 t\n"])
    assert Inventory(data, "/data").logs == {}


async def test_a_full_disk_is_no_reason_to_refuse_a_start_or_a_deletion(data, monkeypatch):
    inventory = opened(data, {("t", 0): ONE})
    inventory.close()

    def full(*_):
        raise DiskFullError("no space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(type(data), "write_atomic", full)
        inventory = opened(data, {("t", 0): ONE, ("t", 1): TWO})
        inventory.remove(("t", 0))
        with pytest.raises(DiskFullError):
            await inventory.add(("t", 2), ONE)
    await inventory.add(("t", 2), ONE)
    data.crash()
    assert Inventory(data, "/data").logs == {("t", 1): TWO, ("t", 2): ONE}
