"""A copy of a node's files has moved, and a node after an ordinary restart has not."""

import shutil
from pathlib import Path

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.system import place
from raftkafka.node.home import FILE_NAME, RecordedHome
from raftkafka.settings.values import Listener, ObjectStoreSettings, Settings


def home(directory: Path, *, host="kafka", store="s3://history"):
    settings = Settings(
        log_dirs=(directory,),
        listeners=(Listener(name="PLAINTEXT", host=host, port=9092),),
        object_store=ObjectStoreSettings(url=store),
    )
    return RecordedHome(settings, OsDisk(), str(directory))


@pytest.fixture
def reboot(tmp_path, monkeypatch):
    monkeypatch.setattr(place, "BOOT_ID", boot_id := tmp_path / "boot_id")
    boot_id.write_text("first")
    return lambda: boot_id.write_text("second")


@pytest.fixture
def original(tmp_path, reboot):
    (directory := tmp_path / "folder" / "node").mkdir(parents=True)
    assert not home(directory).has_moved, "earlier releases have recorded nothing"
    home(directory).settle()
    return directory


def test_a_copy_has_moved_at_every_start_until_it_settles(original, tmp_path):
    copy = shutil.copytree(original, tmp_path / "copy")
    assert home(copy).has_moved
    assert home(copy).has_moved
    home(copy).settle()
    assert not home(copy).has_moved


def test_a_copy_at_the_same_path_and_address_has_moved(original, tmp_path):
    shutil.copytree(original.rename(tmp_path / "aside"), original)
    assert home(original).has_moved


def test_a_clone_of_the_disk_has_moved_if_its_address_or_path_differs(original, reboot, tmp_path):
    reboot()
    assert not home(original).has_moved
    assert home(original, host="clone").has_moved
    assert home(original.rename(tmp_path / "snapshot")).has_moved


def test_the_same_directory_in_the_same_boot_is_no_copy(original, tmp_path):
    assert not home(original.rename(tmp_path / "renamed"), host="other").has_moved


def test_a_container_that_is_recreated_after_a_reboot_has_not_moved(original, reboot):
    home(original, host="0123456789ab").settle()
    reboot()
    assert not home(original, host="ba9876543210").has_moved


def test_a_damaged_record_proves_nothing(original):
    (original / FILE_NAME).write_text("{")
    assert home(original).has_moved


def test_a_folder_that_is_copied_with_its_store_takes_nothing_from_the_original(original, tmp_path):
    (store := original.with_name("objects")).mkdir()
    home(original, store=f"file://{store}").settle()
    copy = shutil.copytree(original.parent, tmp_path / "copy")
    assert not home(copy / "node", store=f"file://{copy}/objects").has_moved
    assert home(copy / "node", store=f"file://{store}").has_moved
    assert home(shutil.copytree(original, original.with_name("trial")), store=f"file://{store}").has_moved
    (copy / "objects").rmdir()
    (copy / "objects").symlink_to(store)
    assert home(copy / "node", store=f"file://{copy}/objects").has_moved
