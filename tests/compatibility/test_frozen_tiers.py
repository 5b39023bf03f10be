"""The heads and objects that earlier commits stored are read whole, continued, and swept."""

import os

import pytest

from raftkafka.client import Admin
from raftkafka.model.api.offsets import EARLIEST_LOCAL
from tests.compatibility import fill_tiers as fill
from tests.compatibility.fill_tiers import HISTORY, PAYMENTS, RECORDS
from tests.compatibility.restarting import restart
from tests.compatibility.tiered_records import check_history, check_payments
from tests.support.archives import FROZEN, Archive
from tests.support.waiting import eventually

pytestmark = pytest.mark.parametrize(
    "archive", [Archive(each) for each in sorted(FROZEN.glob("*/tiers.tar.xz"))], ids=str
)


async def test_they_are_read_continued_and_swept(archive, new_cluster):
    cluster = new_cluster(1)
    archive.unpack(cluster.directory)
    cluster.configure(1, fill.properties(cluster.directory) | {"object.store.delete.delay.ms": "500"})
    objects = cluster.directory / fill.OBJECTS
    old_lists = list(objects.glob("*/garbage/*"))
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        assert await fill.offset_of(admin, HISTORY, EARLIEST_LOCAL) >= fill.REMOTE
        await check_history(cluster, admin, RECORDS)
        await check_payments(cluster, 1)
        await fill.write_history(cluster.bootstrap, range(RECORDS, RECORDS + 5))
        await fill.write_payments(cluster.bootstrap)
        for each in (HISTORY, PAYMENTS):
            await fill.until_remote(admin, each)

    async def is_swept():
        return len(list(objects.glob("*/topics/*/0/*.manifest"))) == 2 and not any(map(os.path.exists, old_lists))

    await eventually(is_swept, "only the two current manifests are left")
    await cluster.stop()
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        await check_history(cluster, admin, RECORDS + 5)
        await check_payments(cluster, 2)


@pytest.mark.release
async def test_they_are_read_after_a_stop_and_a_kill(archive, new_cluster):
    cluster = new_cluster(1)
    archive.unpack(cluster.directory)
    cluster.configure(1, fill.properties(cluster.directory))
    cluster.start()
    await cluster.ready()
    for is_killed in (False, True):
        await restart(cluster, is_killed=is_killed)
        async with Admin(cluster.bootstrap) as admin:
            await check_history(cluster, admin, RECORDS)
        await check_payments(cluster, 1)
