"""The check in the background finds a lost object of a remote log, and the next restore point is whole."""

import pytest

from raftkafka.client import Admin
from raftkafka.services.backup.controller import object_check
from raftkafka.testing import Cluster
from tests.support.backups import contents, numbered, restore, with_backup, write
from tests.support.stores.tiers import TIERED, objects_in
from tests.support.waiting import eventually


@pytest.mark.parametrize("pattern", ["*.0", pytest.param("*.index", marks=pytest.mark.release)])
async def test_what_the_disk_still_has_of_a_remote_log_is_saved_again(tmp_path, monkeypatch, caplog, pattern):
    monkeypatch.setattr(object_check, "EVERY_MIN_S", 0.1)
    monkeypatch.setattr(object_check, "POINT_PAUSE_S", 0)
    async with Cluster(properties=with_backup(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await admin.create_topic("t", configs={**TIERED, "local.retention.ms": "-2", "segment.bytes": "1024"})
        await write(cluster, "t", range(40))

        async def is_tiered():
            return objects_in(tmp_path, "*.manifest")

        await eventually(is_tiered, "a segment is uploaded")
        objects_in(tmp_path, pattern)[0].unlink()

        async def is_reported():
            return "they lack records of t-0" in caplog.text

        async def is_whole():
            point = await admin.save_backup()
            return (await admin.verify_backup(at_ms=point.time_ms)).sound_ms == point.time_ms

        await eventually(is_reported, "the loss is a problem")
        await eventually(is_whole, "a new restore point is sound")
        await restore(admin, topic="t", new_name="copy")
        assert await contents(cluster, "copy") == numbered(0, 40)
