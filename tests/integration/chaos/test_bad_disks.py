"""A node copes with image layers, a disk that is mounted late, a bad sector, and a repair on a disk with little room."""

from __future__ import annotations

import errno
import os
import shutil
import stat
import subprocess
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from tests.integration.chaos.tiered import MIB, full_nodes
from tests.support.faults.damaged_files import flip_bit
from tests.support.faults.known_topics import VICTIM, Topics
from tests.support.faults.loop_disks import LoopDisk, why_no_disks
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(300)


@contextmanager
def mounted(cluster, name, size_mib=64):
    if (reason := why_no_disks(cluster.directory)) is not None:
        pytest.skip(reason)
    with closing(LoopDisk(cluster.directory, name, size_mib=size_mib)) as disk, closing(cluster):
        yield disk


@contextmanager
def in_lower_layer(cluster):
    """As in a container whose image has the data. The layers get a disk, because the test may run on an overlay itself."""
    logs = cluster.place(VICTIM).directory
    with mounted(cluster, "layers") as disk:
        lower, upper, work = (disk.mount_point / each for each in ("lower", "upper", "work"))
        shutil.move(logs, lower)
        for each in (logs, upper, work):
            each.mkdir()
        options = f"lowerdir={lower},upperdir={upper},workdir={work},redirect_dir=off"
        subprocess.run(["mount", "-t", "overlay", "-o", options, "overlay", logs], check=True)
        try:
            yield
        finally:
            subprocess.run(["umount", "--lazy", logs], check=True)


@pytest.fixture
def bad_sector(tmp_path):
    """The library to preload."""
    if not shutil.which("cc"):
        pytest.skip("cc is missing (a C compiler)")
    library, source = tmp_path / "bad_sector.so", Path(__file__).with_name("bad_sector.c")
    subprocess.run(["cc", "-std=gnu23", "-shared", "-fPIC", "-Wall", "-o", library, source], check=True)
    return library


async def test_logs_in_an_image_layer_are_continued_deleted_and_rebuilt(new_cluster):
    cluster, names = new_cluster(3), ("continued", "recreated", "damaged")
    topics = Topics(cluster)
    await topics.start()
    await topics.create(*names)
    await cluster.stop(VICTIM)
    flip_bit(topics.segments("damaged")[0], 1_000)
    with in_lower_layer(cluster):
        with pytest.raises(OSError, match=os.strerror(errno.EXDEV)):
            cluster.partition_dir(VICTIM, "recreated").rename(cluster.partition_dir(VICTIM, "other"))
        await topics.start(VICTIM)
        await topics.delete("recreated")
        await topics.create("recreated")
        await topics.write("continued")
        await topics.read_from_victim("damaged")
        for name in names:
            await topics.until_healed(name)

        cluster.kill(VICTIM)
        await topics.start(VICTIM)
        await topics.write(*names)
        for name in names:
            await topics.until_healed(name)
        await topics.check(*names)


async def test_the_journal_keeps_the_records_of_a_disk_that_is_mounted_late(new_cluster):
    cluster = new_cluster(1)
    topics, link = Topics(cluster), cluster.partition_dir(VICTIM, "linked")
    with mounted(cluster, "late") as disk:
        await topics.start()
        await topics.create("linked", "local", segment_bytes=MIB)
        await cluster.stop()
        link.symlink_to(shutil.move(link, disk.mount_point))
        disk.unmount()  # makes the move durable
        disk.mount()
        await topics.start()
        await topics.write("linked", "local", count=30, size_bytes=100)
        cluster.kill(VICTIM)
        disk.cut_power()
        disk.unmount()

        await topics.start()
        await topics.write("local")
        await topics.check("local")
        await cluster.stop()
        disk.mount()
        await topics.start()
        await topics.check("linked", "local")


async def test_a_replica_that_takes_most_of_its_disk_is_rebuilt_without_filling_it(new_cluster):
    cluster = new_cluster(3)
    topics = Topics(cluster)
    with mounted(cluster, f"node-{VICTIM}") as disk:
        await topics.start()
        await topics.create("large", "small", segment_bytes=2 * MIB)
        await topics.write("large", count=55, size_bytes=disk.size_bytes // 100)
        await topics.until_healed("large")
        flip_bit(topics.segments("large")[1], 1_000)
        await topics.read_from_victim("large")
        await topics.until_healed("large")
        await topics.write("small")
        await topics.until_healed("small")
        assert not full_nodes(cluster)


@pytest.mark.parametrize("is_restarted", [False, pytest.param(True, marks=pytest.mark.release)])
async def test_a_replica_with_an_unreadable_sector_is_rebuilt(new_cluster, bad_sector, is_restarted):
    cluster = new_cluster(3)
    cluster.prefix = lambda _: ("env", f"LD_PRELOAD={bad_sector}")
    topics = Topics(cluster)
    await topics.start()
    await topics.create("t", segment_bytes=MIB)
    await topics.until_healed("t")
    [segment] = topics.segments("t")
    segment.chmod(segment.stat().st_mode | stat.S_ISVTX)
    if is_restarted:
        cluster.kill(VICTIM)
        await topics.start(VICTIM)
    await topics.read_from_victim("t")
    await cluster.logged(VICTIM, os.strerror(errno.EIO))

    async def is_replaced():
        try:
            return not segment.stat().st_mode & stat.S_ISVTX
        except FileNotFoundError:
            return False

    await eventually(is_replaced, "the segment is a new file")
    await topics.until_healed("t")
    await topics.read_from_victim("t")
