"""Stories of backups and restores, on a cluster that takes a point every second."""

from __future__ import annotations

from contextlib import asynccontextmanager

from crc32c import crc32c

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.model.api.backup_steps import CutStep
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.backup import UNUSED_OFFSETS_MIN, RestoreState
from raftkafka.storage.backup.names import DATA
from tests.simulation.extremes.story import batch, new_topic, offsets, story
from tests.simulation.extremes.tier_stories import offset_of
from tests.simulation.extremes.values import INTEGERS

SENDER = {"node": 1, "broker_id": 1}


async def _until(site, condition, what):
    assert await site.until(condition), what


async def until_saved(site):
    """The first of the two points may have been cut earlier."""
    for _ in range(2):
        before = site.image.backup.saved.complete_ms
        await _until(site, lambda before=before: site.image.backup.saved.complete_ms > before, "no point is complete")


async def check_restored(site, place):
    """The partition has its one record, and goes on after the offsets that a restore skips."""
    assert await offset_of(site, place, 0) == 0, "the record is not restored"
    assert await offset_of(site, place, LATEST) > UNUSED_OFFSETS_MIN, "offsets are reused"


async def _saved_topic(site):
    """Its name, and the fields that name its partition. The backup has its record, and a group's offset."""
    name, place = await new_topic(site, (1,), (("retention.ms", "-1"),))
    await site.ask("Produce", **batch(place))
    await site.ask("OffsetCommit", group_id=site.values.any_name("group"), topics=offsets(name))
    await until_saved(site)
    return name, place


async def _cancel(site):
    if (running := site.image.backup.running) is not None:
        await site.vary("CancelRestore", restore_id=running.restore_id)
    assert site.image.backup.running is None, "the restore cannot be cancelled"


@asynccontextmanager
async def _without_batches(site):
    """Restores that begin meanwhile create their topics, and then wait until they are cancelled."""
    site.nodes.store.fails = lambda method, name: method == "get" and name.endswith(DATA)
    yield
    await _cancel(site)
    site.nodes.store.fails = lambda method, name: False


@story("DescribeBackup ListBackups VerifyBackup RestoreBackup CancelRestore", has_backup=True)
async def backups(site):
    values, (name, _) = site.values, await _saved_topic(site)
    source = {"cluster": site.image.cluster_id}
    await site.vary("ListBackups", source=source)
    await site.vary("VerifyBackup", verify_id=values.any_name("verification"), source=source)
    await site.ask("VerifyBackup", verify_id=values.name(), at_ms=values.deal("time", INTEGERS))
    await site.vary("RestoreBackup", restore_id=values.name(), source=source, topic=name, new_name=values.name())
    await _until(site, lambda: site.image.backup.running is None, "a restore does not end")
    async with _without_batches(site):
        await site.ask("RestoreBackup", restore_id=values.any_name("restore"), topic=name, new_name=values.name())
        await site.read("DescribeBackup")
        site.check_snapshot()

    await site.ask("DeleteTopics", topics={"name": name})
    assert await site.ask("RestoreBackup", restore_id=values.name(), topic=name), "a deleted topic cannot be restored"
    await _until(site, lambda: site.image.backup.restore.state is RestoreState.DONE, "the restore does not end")
    place = {"topic_id": site.image.topic_ids[name], "partition": 0}
    await check_restored(site, place)


@story("CutLogs SaveLogs SaveBackup", rounds=12, has_backup=True)
async def saves(site):
    """Whatever a node was asked for, the next points are complete and sound."""
    name, place = await _saved_topic(site)
    for step in CutStep:
        await site.vary("CutLogs", **SENDER, cut_id=7, step=step, hold_ms=100)
    job = place | {"offset": 0, "end": 1, "epoch": -1, "last_epoch": 0, "age_ms": 0, "is_first": True}
    await site.vary("SaveLogs", **SENDER, generation=1, jobs=job)
    await site.vary("SaveBackup", controller_epoch=site.image.controller_epoch, first_round=1)
    await site.ask("Produce", **batch(place))
    await until_saved(site)
    found = await site.ask("VerifyBackup", verify_id=name, at_ms=site.image.backup.saved.complete_ms)
    assert found, "the backup cannot be verified"
    assert (found.is_done, found.damaged) == (True, ()), "the backup is damaged"
    await site.ask("DeleteTopics", topics={"name": name})


@story("FillLogs RestoreGroups", rounds=12, has_backup=True)
async def fills(site):
    values, (name, _) = site.values, await _saved_topic(site)
    await site.ask("DeleteTopics", topics={"name": name})
    async with _without_batches(site):
        assert await site.ask("RestoreBackup", restore_id=name, topic=name), "no restore begins"
        await _until(site, lambda: name in site.image.topic_ids, "the restore creates no topic")
        await site.until_logs_are_open()
        place = {"topic_id": site.image.topic_ids[name], "partition": 0}
        content = bytes(batch(place)["partitions"]["records"])
        await site.nodes.store.put("batch", content)
        piece = {"name": "batch", "position": 0, "size": len(content), "crc": crc32c(content), "start": 0, "end": 1}
        job = place | {"start": 0, "end": 1, "is_whole": True, "offset": 0, "pieces": piece, "is_last": True}
        await site.vary("FillLogs", **SENDER, restore_id=name, jobs=job, committing=(7,))
        for kind, position in (
            (False, {"offset": 1, "metadata": "note"}),
            (True, {"snapshot": snapshot.encode(1, (), -1)}),
        ):
            group = {"group_id": values.name(), "is_share_group": kind, "positions": place | position}
            await site.vary("RestoreGroups", **SENDER, groups=group)
