"""A bad object costs only its own records, and what a request has asked for outlasts the controller."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from raftkafka.client import Admin, ConfigResource, ErrorCode, Producer, ResourceType, TopicPartition
from raftkafka.model.backup import RestoreState
from raftkafka.services.backup.controller import backup_rounds, restore_start
from raftkafka.services.backup.controller.restore_fill import Fills
from raftkafka.services.backup.leader import upload as saving
from raftkafka.storage.tier.formats import decode_index
from raftkafka.testing import Cluster
from tests.support.backups import (
    assert_refused,
    contents,
    end_of,
    holding,
    numbered,
    restore,
    saved_cluster,
    source_in,
    until_saved,
    until_stuck,
    value_of,
    with_backup,
    write,
)
from tests.support.stores.tiers import TIERED, objects_in, until_remote
from tests.support.waiting import eventually


@pytest.fixture(autouse=True)
def an_object_for_each_batch(monkeypatch):
    for name in ("OWN_BYTES", "PART_BYTES", "CACHED_BYTES"):
        monkeypatch.setattr(saving, name, 1)
    monkeypatch.setattr(backup_rounds, "MERGE_EVERY", 1_000_000)


def lose_marker(store, offset):
    for path in list(store.glob("*/backup/*.data")):
        batch = path.read_bytes()
        is_control = batch[22] & 0x20
        if is_control and int.from_bytes(batch[:8], "big") == offset:
            path.unlink()


async def test_a_stuck_restore_goes_on_with_consent_and_names_its_gaps(tmp_path):
    await saved_cluster(tmp_path)
    for number in (0, 4):
        holding(tmp_path, value_of(number))[0].unlink()
    (changed,), (cut,) = holding(tmp_path, value_of(5)), holding(tmp_path, value_of(9))
    changed.write_bytes(changed.read_bytes().replace(value_of(5), value_of(6)))
    cut.write_bytes(cut.read_bytes()[:40])

    source = source_in(tmp_path)
    async with Cluster() as new, Admin(new.bootstrap) as admin:
        await admin.restore_backup(source)
        assert "repeat the restore with --partial" in (await until_stuck(admin)).problem
        await assert_refused(admin, ErrorCode.POLICY_VIOLATION, "is running", source)
        await assert_refused(admin, ErrorCode.POLICY_VIOLATION, "is running", source, topic="t", allows_partial=True)
        report = await restore(admin, source, allows_partial=True)
        assert report.notes[-1].endswith(": t-0 offsets 0 to 0, t-0 offsets 4 to 5, t-0 offsets 9 to 9")
        assert (report.is_complete, len(report.notes)) == (False, 1)
        assert "a committed transaction may be torn" in report.notes[0]
        end = await end_of(admin, "t")
        await write(new, "t", [10])
        assert await contents(new, "t") == [*[(each, each) for each in (1, 2, 3, 6, 7, 8)], (end, 10)]


async def test_a_lost_marker_commits_no_aborted_record(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as lost, Admin(lost.bootstrap) as admin:
        async with Producer(lost.bootstrap, transactional_id="payments") as producer:
            await producer.init_transactions()
            for number, end in [(0, producer.abort_transaction), (2, producer.commit_transaction)]:
                await producer.begin_transaction()
                await producer.send("t", value_of(number), partition=0)
                await end()
        await until_saved(admin)
    lose_marker(tmp_path, 1)

    async with Cluster() as new, Admin(new.bootstrap) as admin:
        assert "t-0 offsets 1 to 1" in (await restore(admin, source_in(tmp_path), allows_partial=True)).notes[-1]
        assert await contents(new, "t") == [(2, 2)]


async def test_a_gap_grows_until_it_can_abort_all_open_transactions(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as lost, Admin(lost.bootstrap) as admin:
        async with (
            Producer(lost.bootstrap, transactional_id="slow") as slow,
            Producer(lost.bootstrap, transactional_id="quick") as quick,
        ):
            for number, producer in enumerate([slow, quick]):
                await producer.init_transactions()
                await producer.begin_transaction()
                await producer.send_and_wait("t", value_of(number), partition=0)
            await quick.abort_transaction()
            await quick.begin_transaction()
            for number in (3, 4):
                await quick.send_and_wait("t", value_of(number), partition=0)
            await quick.commit_transaction()
            await slow.abort_transaction()
        await until_saved(admin)
    lose_marker(tmp_path, 2)

    async with Cluster() as new, Admin(new.bootstrap) as admin:
        report = await restore(admin, source_in(tmp_path), allows_partial=True)
        assert report.notes[-1].endswith("are aborted: t-0 offsets 2 to 3")
        assert await contents(new, "t") == [(4, 4)]


async def test_a_restore_of_another_backup_does_not_replace_a_stuck_one(tmp_path):
    damaged, other = tmp_path / "damaged", tmp_path / "other"
    for store in (damaged, other):
        await saved_cluster(store)
    holding(damaged, value_of(4))[0].unlink()
    async with Cluster() as new, Admin(new.bootstrap) as admin:
        await admin.restore_backup(source_in(damaged))
        await until_stuck(admin)
        await assert_refused(admin, ErrorCode.POLICY_VIOLATION, "is running", source_in(other), allows_partial=True)


async def test_a_lost_index_costs_one_remote_segment(tmp_path):
    async with Cluster(properties=with_backup(tmp_path)) as lost, Admin(lost.bootstrap) as admin:
        await lost.create_topic("t", configs=TIERED)
        await write(lost, "t", range(40))
        await until_remote(admin, TopicPartition("t", 0), 30)
        await until_saved(admin)
    blocks = {each: decode_index(each.name, each.read_bytes()).blocks for each in objects_in(tmp_path, "*.index")}
    second = sorted(blocks, key=lambda each: blocks[each][0].start)[1]
    start, end = blocks[second][0].start, blocks[second][-1].end
    second.unlink()

    async with Cluster() as new, Admin(new.bootstrap) as admin:
        report = await restore(admin, source_in(tmp_path), allows_partial=True)
        assert report.notes[-1].endswith(f": t-0 offsets {start} to {end - 1}")
        assert await contents(new, "t") == numbered(0, start) + numbered(end, 40)


async def test_gaps_and_configs_outlast_a_failover_while_a_full_disk_holds_the_restore_up(tmp_path, monkeypatch):
    async with Cluster(properties=with_backup(tmp_path), topics=["t", "u"]) as lost, Admin(lost.bootstrap) as admin:
        await write(lost, "t", range(3))
        await write(lost, "u", [100])
        await until_saved(admin)
    holding(tmp_path, value_of(1))[0].unlink()
    job = Fills._job
    monkeypatch.setattr(restore_start, "TOPICS_AT_ONCE", 1)

    def job_without_room_for_u(fills, key, room, **options):
        if fills._context.store.image.topics[key.topic_id].name == "u":
            room = Mock(why_not=lambda *_: "no room")
        return job(fills, key, room, **options)

    async def has_only_one_partition_left():
        found = (await admin.describe_backup()).restore
        assert found.state is RestoreState.RUNNING
        return found.finished_partitions == 1 and found.problem == "u-0: no room"

    properties = {"default.replication.factor": "3"}
    async with Cluster(nodes=3, properties=properties) as new, Admin(new.bootstrap) as admin:
        with monkeypatch.context() as patch:
            patch.setattr(Fills, "_job", job_without_room_for_u)
            options = {"allows_partial": True, "configs": {"retention.ms": "-1"}}
            restore_id = await admin.restore_backup(source_in(tmp_path), **options)
            await eventually(has_only_one_partition_left, "the restore waits for room")
            await new.stop((await admin.describe_quorum()).leader_id)
        report = await admin.wait_for_restore(restore_id)
        assert report.notes[-1].endswith(": t-0 offsets 1 to 1")
        resource = ConfigResource(ResourceType.TOPIC, "u")
        configs = (await admin.describe_configs([resource]))[resource]
        assert [each.value for each in configs if each.name == "retention.ms"] == ["-1"]
