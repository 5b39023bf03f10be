"""Nodes that stop in order have a last restore point saved, and do not wait long for one."""

import asyncio

import pytest

from raftkafka.client import Admin
from raftkafka.services.backup import last_point, unsaved
from raftkafka.services.backup.controller.point_chain import PointChain
from raftkafka.testing import Cluster
from tests.support.backups import contents, numbered, restore, source_in, with_backup, write


def rarely_saved(directory):
    return {**with_backup(directory), "backup.interval.ms": "600000"}


@pytest.mark.parametrize(("nodes", "is_together"), [(1, True), (3, True), (3, False)])
async def test_the_backup_has_all_that_was_acknowledged_before_the_stop(
    tmp_path, monkeypatch, caplog, nodes, is_together
):
    monkeypatch.setattr(last_point, "WAIT_S", 30.0)  # The machine may be busy.
    async with Cluster(nodes=nodes, properties=rarely_saved(tmp_path), topics=["t"]) as old:
        await write(old, "t", range(10))
        # `Cluster.stop` would let only one node stop at a time.
        stops = [old._stop(each) for each in range(1, nodes + 1)]
        if is_together:
            await asyncio.gather(*stops)
        else:
            for stop in stops:
                await stop
    if nodes == 1:  # One of several nodes may not have heard of the last restore point.
        assert "the backup lacks" not in caplog.text
    async with Cluster() as new, Admin(new.bootstrap) as admin:
        await restore(admin, source_in(tmp_path))
        assert await contents(new, "t") == numbered(0, 10)


async def test_a_store_that_hangs_does_not_hold_up_the_stop(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(last_point, "WAIT_S", 0.05)
    monkeypatch.setattr(PointChain, "_write_point", lambda *_: asyncio.Event().wait())
    async with Cluster(properties=rarely_saved(tmp_path)) as cluster:
        await cluster.stop(1)
    assert "stops without a new complete restore point" in caplog.text


async def test_a_node_names_what_was_written_after_its_last_point(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(last_point, "WAIT_S", 30.0)
    monkeypatch.setattr(unsaved, "READ_S", 30.0)
    save_last_point = last_point.save_last_point

    async def save_and_write(*given, **named):
        await save_last_point(*given, **named)
        await write(cluster, "t", range(10, 13))

    monkeypatch.setattr(last_point, "save_last_point", save_and_write)
    async with Cluster(properties=rarely_saved(tmp_path), topics=["t"]) as cluster:
        await write(cluster, "t", range(10))
        await cluster.stop(1)
    assert "the backup lacks the newest records of t-0 (offsets 10 to 12)" in caplog.text
