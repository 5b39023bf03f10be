"""Releasing descriptors: more files than the process may open, and no loss of unsynced writes."""

from __future__ import annotations

import os
import resource

import pytest

from raftkafka.adapters.disk.open_files import SPARED_MAX, OpenFiles
from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import NoDescriptorError, StorageError
from raftkafka.model.file_region import FileRegion
from raftkafka.record.build import encode_values
from raftkafka.record.header import read_header
from raftkafka.storage.read import runs
from raftkafka.storage.replica.epochs import EpochHistory


@pytest.fixture
def disk():
    disk = OsDisk(files_max=4)
    yield disk
    disk.close()


def descriptors() -> int:
    return len(os.listdir("/proc/self/fd"))


async def made(disk, root, count):
    files = [disk.open(f"{root}/{number}", create=True) for number in range(count)]
    for number, file in enumerate(files):
        file.append([b"%d" % number])
        await disk.sync([file])
    return files


async def test_files_beyond_the_limit_rest_and_wake_when_they_are_used(disk, tmp_path):
    before = descriptors()
    files = await made(disk, tmp_path, 20)
    assert descriptors() - before <= 10, "4 files, and what the syncs need"
    for number, file in enumerate(files):
        file.append([b" more"])
        assert file.read(0, 100) == b"%d more" % number
        assert bytes(file.read_cached(0, 100)) == b"%d more" % number
        await disk.sync([file])
    for file in files:
        file.truncate(1)
        file.close()
        file.close()
    assert len(disk.open_files) == 0
    assert {path.stat().st_size for path in tmp_path.iterdir()} == {1}


async def test_more_files_than_the_limit_are_not_written_at_once(disk, tmp_path):
    files = await made(disk, tmp_path, 6)
    for file in files[:4]:
        file.append([b"x"])
    for _ in range(3):
        with pytest.raises(NoDescriptorError, match="raise ulimit -n"):
            files[4].append([b"x"])
    await disk.sync(files[:1])
    files[4].append([b"x"])
    with pytest.raises(NoDescriptorError):
        disk.open(f"{tmp_path}/more", create=True)
    disk.write_atomic(f"{tmp_path}/checkpoint", b"x")
    files[1].close()
    disk.open(f"{tmp_path}/more", create=True).close()
    for file in files:
        file.close()


async def test_what_no_sync_has_covered_keeps_its_descriptor(tmp_path):
    """The kernel reports a delayed write error only to descriptors that were open at the time."""
    disk = OsDisk(files_max=10)
    files = [disk.open(f"{tmp_path}/{number}", create=True) for number in range(10)]
    for file in files:
        file.append([b"x"])
    assert len(disk.open_files) == 10
    assert not disk.open_files.give_back(10)
    await disk.sync(files[:5])
    files[0].append([b"y"])
    files[1].truncate(0)
    files[1].append([b"z"])
    assert disk.open_files.give_back(10)
    assert len(disk.open_files) == 7, "5 that were never synced, one written since, one cut and of the same size again"
    for file in files:
        file.close()
    disk.close()


async def test_a_file_that_was_replaced_while_it_rested_is_not_taken_for_itself(disk, tmp_path):
    files = await made(disk, tmp_path, 6)
    disk.open_files.give_back(4)
    for number, why in ((0, "another file"), (1, "No such file")):
        (tmp_path / str(number)).rename(tmp_path / "elsewhere")
        if number == 0:
            (tmp_path / "0").write_bytes(b"0")
        with pytest.raises(StorageError, match=why):
            files[number].append([b"x"])
    assert (tmp_path / "0").read_bytes() == b"0"
    files[0].close()
    with pytest.raises(StorageError, match="closed"):
        files[0].append([b"x"])
    for file in files:
        file.close()


async def test_a_process_without_descriptors_takes_them_back_from_idle_files_or_says_what_to_raise(tmp_path):
    disk = OsDisk(files_max=1000)
    files = await made(disk, tmp_path, 5)
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    others = []
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(map(int, os.listdir("/proc/self/fd"))) + 2, hard))
        while True:
            try:
                others.append(os.open("/dev/null", os.O_RDONLY))
            except OSError:
                break
        more = disk.open(f"{tmp_path}/more", create=True)
        more.append([b"x"])
        disk.write_atomic(f"{tmp_path}/whole", b"x")
        disk.sync_dir(str(tmp_path))
        dirty = [more]
        refusal = ""
        while not refusal:
            try:
                dirty.append(disk.open(f"{tmp_path}/more-{len(dirty)}", create=True))
                dirty[-1].append([b"x"])
            except NoDescriptorError as error:
                refusal = str(error)
        assert "raise ulimit -n" in refusal
        assert len(dirty) >= 5, "all that the idle files had to give"
        with pytest.raises(NoDescriptorError):
            disk.sync([*dirty, *files])
        assert more.is_idle is False
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        for each in others:
            os.close(each)
    await disk.sync([*dirty, *files])
    assert more.is_idle, "a sync that could not begin holds nothing"
    for file in [*dirty, *files]:
        file.close()
    disk.close()


async def test_a_reader_that_goes_round_too_many_files_finds_most_of_them_open(tmp_path, monkeypatch):
    disk = OsDisk(files_max=30)
    try:
        files = await made(disk, tmp_path, 40)
        reopened, note = [], disk.open_files.opened
        monkeypatch.setattr(disk.open_files, "opened", lambda file: (reopened.append(file), note(file)))
        for file in files * 5:
            file.read(0, 1)
        assert len(reopened) < 5 * len(files) // 2
        for file in files[:10] * 50:
            file.read(0, 1)
        reopened.clear()
        for file in files[:10]:
            file.read(0, 1)
        assert not reopened, "a small set of files comes to stay open"
        for file in files:
            file.close()
    finally:
        disk.close()


async def test_a_writer_that_goes_round_too_many_files_finds_most_of_them_open(tmp_path, monkeypatch):
    disk = OsDisk(files_max=90)
    try:
        files = await made(disk, tmp_path, 120)
        reopened, note = [], disk.open_files.opened
        monkeypatch.setattr(disk.open_files, "opened", lambda file: (reopened.append(file), note(file)))
        for at in [*range(0, len(files), 4)] * 3:
            for file in files[at : at + 4]:
                file.append([b"x"])
            await disk.sync(files[at : at + 4])
        assert len(reopened) < 3 * len(files) // 2
        for file in files:
            file.close()
    finally:
        disk.close()


async def test_unsent_records_leave_descriptors_for_other_files(disk, tmp_path):
    batch = bytes(encode_values([b"value"], timestamp_ms=1_000))
    rules = runs.rules_of(0, 1, 0, EpochHistory([(read_header(batch).partition_leader_epoch, 0)]))
    files = [disk.open(f"{tmp_path}/{number}", create=True) for number in range(10)]
    for file in files:
        file.append([batch])
        await disk.sync([file])
    for _ in range(2):
        unsent = []
        for at in range(len(files)):
            reads = await disk.read_runs([(files[at], 0, len(batch), rules)], as_regions=True)
            unsent += [records for _, records in reads]
        assert list(map(len, unsent)) == [len(batch)] * len(files)
        assert list(map(type, unsent)).count(FileRegion) == 1


async def test_files_open_again_once_the_held_ones_are_let_go(disk, tmp_path):
    files = [disk.open(f"{tmp_path}/{number}", create=True) for number in range(5)]
    regions = [FileRegion(disk, file, 0, 0, b"", verified_at=0.0) for file in files[:4]]
    with pytest.raises(NoDescriptorError):
        files[4].read(0, 1)
    regions.clear()
    assert files[4].read(0, 1) == b""


def test_room_is_made_without_examining_every_file_that_has_grown():
    examined = []

    class Grown:
        size = 0

        @property
        def is_idle(self):
            examined.append(self)
            return True

        def rest(self):
            pass

    files, budget = [Grown() for _ in range(10 * SPARED_MAX)], OpenFiles(10 * SPARED_MAX + 1)
    for file in files:
        budget.opened(file)
        file.size = 1
    assert budget.give_back(1, looks=2 * len(files))
    assert (len(examined), len(budget)) == (SPARED_MAX + 1, len(files) - 1)
