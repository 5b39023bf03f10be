"""A missing or damaged object of each kind: a verification names it, a restore skips nothing, and the backup heals."""

from __future__ import annotations

from itertools import product

import pytest

from raftkafka.client import Admin, ApiError, ErrorCode, Producer, TopicPartition
from raftkafka.model.backup import RestoreState
from raftkafka.services.backup.controller import backup_rounds as rounds
from raftkafka.services.backup.controller import point_chain
from raftkafka.services.backup.controller.damage_check import DamageCheck
from raftkafka.services.backup.leader import upload as saving
from raftkafka.testing import Cluster
from tests.support.backups import (
    contents,
    holding,
    numbered,
    restore,
    source_in,
    until_saved,
    value_of,
    with_backup,
    write,
)
from tests.support.stores.tiers import TIERED, objects_in, until_remote
from tests.support.waiting import eventually

KEEPS_OBJECTS = {"object.store.delete.delay.ms": "3600000"}


def flipped(content):
    return bytes([each ^ (at % 100 == 50) for at, each in enumerate(content)])


HARMS = {
    "missing": lambda path: path.unlink(),
    "changed": lambda path: path.write_bytes(flipped(path.read_bytes())),
    "cut": lambda path: path.write_bytes(path.read_bytes()[:40]),
}


def time_of(point):
    return int(point.name.split("-")[1])


async def assert_not_restored(admin, source, path, **options):
    with pytest.raises(ApiError) as refusal:
        await restore(admin, source, **options)
    assert (refusal.value.code, str(path) in refusal.value.message) == (ErrorCode.KAFKA_STORAGE_ERROR, True)
    if (last := (await admin.describe_backup()).restore) is not None and last.state is RestoreState.RUNNING:
        await admin.cancel_restore(last.restore_id)
    assert await admin.list_topics() == []


async def test_each_kind_of_object_is_named_with_the_newest_point_that_does_not_need_it(tmp_path, monkeypatch):
    monkeypatch.setattr(saving, "OWN_BYTES", 4_000)
    monkeypatch.setattr(rounds, "MERGE_EVERY", 1_000_000)
    async with Cluster(properties={**with_backup(tmp_path), **KEEPS_OBJECTS}) as lost, Admin(lost.bootstrap) as admin:
        await lost.create_topic("t")
        await write(lost, "t", range(5))
        sound_ms = await until_saved(admin)
        monkeypatch.setattr(point_chain, "LEDGER_MIN_BYTES", 0)
        await lost.create_topic("tiered", configs=TIERED)
        await write(lost, "tiered", range(100, 140))
        await write(lost, "t", [5])
        await until_remote(admin, TopicPartition("tiered", 0), 30)
        await until_saved(admin)
        async with Producer(lost.bootstrap) as producer:
            await producer.send("t", b"%5000d" % 6)
        await admin.alter_consumer_group_offsets("readers", {TopicPartition("t", 0): 3})
        await until_saved(admin)

    newest = sorted(tmp_path.glob("points/*/*.point"))[-2:]
    kinds = {
        "data": holding(tmp_path, b"%5000d" % 6)[0],
        "shared data": holding(tmp_path, value_of(5))[0],
        "offsets": holding(tmp_path, b"readers")[0],
        "ledger": [it for it in sorted(tmp_path.glob("*/backup/*.ledger")) if it.name[:10] <= newest[1].name[:10]][-1],
        "manifest": objects_in(tmp_path, "*.manifest")[-1],
        "index": objects_in(tmp_path, "*.index")[0],
        "part": objects_in(tmp_path, "*.0")[0],
        "point": newest[1],
    }
    source = source_in(tmp_path)
    async with Cluster() as new, Admin(new.bootstrap) as admin:
        assert (await admin.verify_backup(source)).sound_ms == time_of(newest[1])
        for kind, (harm, apply) in product(kinds, HARMS.items()):
            # Only a later point shows that one is missing.
            path = newest[0] if (kind, harm) == ("point", "missing") else kinds[kind]
            content, at_ms = path.read_bytes(), time_of(path if kind == "point" else newest[1])
            apply(path)
            for found in (await admin.verify_backup(source, at_ms=at_ms), await admin.verify_backup(source)):
                (damaged,) = found.damaged
                assert f"{path} is {'missing' if harm == 'missing' else 'damaged'}" in damaged.problem, kind
                assert sound_ms <= damaged.spared_ms == found.sound_ms != at_ms, kind
            await assert_not_restored(admin, source, path, at_ms=at_ms)
            if harm == "changed":
                await restore(admin, source, at_ms=damaged.spared_ms)
                assert (await contents(new, "t"))[:5] == numbered(0, 5)
                await admin.delete_topics(await admin.list_topics())
            path.write_bytes(content)


async def test_a_cluster_uploads_again_what_its_verification_finds_damaged(tmp_path, monkeypatch):
    monkeypatch.setattr(rounds, "MERGE_EVERY", 1_000_000)
    monkeypatch.setattr(point_chain, "LEDGER_MIN_BYTES", 0)
    properties = {**with_backup(tmp_path), **KEEPS_OBJECTS}
    async with Cluster(nodes=3, properties=properties, topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        await write(cluster, "t", range(10))
        await until_saved(admin)
        monkeypatch.setattr(point_chain, "LEDGER_MIN_BYTES", 1 << 30)
        for number, pattern in enumerate(["*.ledger", "*.data"]):
            await until_saved(admin)
            for each in tmp_path.glob(f"*/backup/{pattern}"):
                each.unlink()
            damaged_ms = await until_saved(admin)
            assert (await admin.verify_backup()).sound_ms < damaged_ms
            healed_ms = await until_saved(admin)
            assert (await admin.verify_backup()).sound_ms >= healed_ms
            await restore(admin, topic="t", new_name=f"copy-{number}")
            assert await contents(cluster, f"copy-{number}") == numbered(0, 10)


async def test_points_that_are_dropped_during_a_verification_are_no_damage(tmp_path, monkeypatch):
    check = DamageCheck.run

    async def late(self, ids, **options):
        async def is_dropped():
            return not (tmp_path / ids[0].name(self._prefix)).exists()

        await eventually(is_dropped, "the oldest point is deleted")
        await check(self, ids, **options)

    monkeypatch.setattr(DamageCheck, "run", late)
    properties = {**with_backup(tmp_path), "backup.retention.ms": "1000"}
    async with Cluster(properties=properties, topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        await until_saved(admin)
        assert (await admin.verify_backup()).damaged == ()
