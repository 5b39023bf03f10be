"""A restore with bad input gets one clear line and changes nothing, and one that has begun can be cancelled."""

from __future__ import annotations

import contextlib
import shutil
from dataclasses import replace

import pytest

from raftkafka.client import AclBinding, AclOperation, AclResourceType, Admin, ApiError, ErrorCode, TopicPartition
from raftkafka.model.api.backup import BackupSource
from raftkafka.model.backup import RestoreState
from raftkafka.services.backup.controller import completeness
from raftkafka.testing import Cluster
from tests.support.backups import (
    assert_refused,
    contents,
    holding,
    missing,
    numbered,
    restore,
    saved_cluster,
    source_in,
    until_restored,
    until_saved,
    until_stuck,
    value_of,
    with_backup,
    write,
)
from tests.support.nodes.security import AUTHORIZER
from tests.support.waiting import eventually

E = ErrorCode
T0 = TopicPartition("t", 0)


async def test_a_topic_that_only_partial_points_have_needs_consent(tmp_path, monkeypatch):
    async with Cluster(nodes=3, properties=with_backup(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await admin.create_topic("lonely", num_partitions=1, replication_factor=1)
        await until_saved(admin)
        await cluster.stop(await cluster.leader("lonely"))
        await admin.create_topic("young", num_partitions=1, replication_factor=2)
        monkeypatch.setattr(completeness, "SELECTIVE_RESTORES", 1_000)  # As if release 0.5.0 had written the points.
        await write(cluster, "young", range(10))
        options = {"topic": "young", "new_name": "copy"}

        async def has_the_records():
            plans = []
            with contextlib.suppress(ApiError):
                await admin.restore_backup(allows_partial=True, on_plan=plans.append, **options)
            return any(each.size_bytes > 10 * len(value_of(0)) for each in plans)

        await eventually(has_the_records, "a partial point has the topic")
        await assert_refused(admin, E.RESOURCE_NOT_FOUND, "is newer; --partial accepts it", **options)
        assert not (await restore(admin, allows_partial=True, **options)).is_complete
        assert await contents(cluster, "copy") == numbered(0, 10)


async def test_bad_input_is_refused(tmp_path):
    await saved_cluster(store := tmp_path / "store")
    (tmp_path / "file").write_text("no directory")
    source = source_in(store)
    async with Cluster(properties={"object.store.url": ""}) as new, Admin(new.bootstrap) as admin:
        for code, text, wrong in [
            (E.INVALID_REQUEST, "name a backup with --from", BackupSource()),
            (E.INVALID_REQUEST, "the URL", BackupSource(url="ftp://host/backups")),
            (E.INVALID_REQUEST, "the URL", BackupSource(url="file://relative")),
            (E.INVALID_REQUEST, "the URL", BackupSource(url="file:///a\0b")),
            (E.RESOURCE_NOT_FOUND, f"no backup at file://{tmp_path}/typo", source_in(tmp_path / "typo")),
            (E.KAFKA_STORAGE_ERROR, "Not a directory", source_in(tmp_path / "file")),
            (E.RESOURCE_NOT_FOUND, "no backup of cluster other", replace(source, cluster="other")),
        ]:
            await assert_refused(admin, code, text, wrong)
        assert not (tmp_path / "typo").exists()
        for code, text, options in [
            (E.RESOURCE_NOT_FOUND, "its first one is at 2", {"at_ms": 1_000}),
            (E.RESOURCE_NOT_FOUND, "no topic 'other'", {"topic": "other"}),
            (E.INVALID_REQUEST, "needs a topic", {"new_name": "u"}),
            (E.INVALID_TOPIC_EXCEPTION, "is illegal", {"topic": "a b\n"}),
            (E.INVALID_TOPIC_EXCEPTION, "is illegal", {"topic": "t", "new_name": "../t"}),
            (E.INVALID_TOPIC_EXCEPTION, "longer than 249", {"topic": "t", "new_name": "t" * 250}),
            (E.INVALID_TOPIC_EXCEPTION, "internal", {"topic": "__consumer_offsets", "new_name": "u"}),
            (E.INVALID_TOPIC_EXCEPTION, "internal", {"topic": "t", "new_name": "__consumer_offsets"}),
            (E.INVALID_TOPIC_EXCEPTION, "internal", {"topic": "t", "new_name": "__transaction_state"}),
            (E.INVALID_TOPIC_EXCEPTION, "internal", {"topic": "t", "new_name": "_schemas"}),
        ]:
            await assert_refused(admin, code, text, source, **options)

        await new.create_topic("a.b")
        await write(new, "a.b", [0])
        await assert_refused(admin, E.TOPIC_ALREADY_EXISTS, "such as 'a.b'", source)
        await assert_refused(admin, E.TOPIC_ALREADY_EXISTS, "topic 'a.b' exists", source, topic="t", new_name="a.b")
        await assert_refused(admin, E.INVALID_TOPIC_EXCEPTION, "collides", source, topic="t", new_name="a_b")
        await restore(admin, source, topic="t")
        await assert_refused(admin, E.TOPIC_ALREADY_EXISTS, "topic 't' exists", source, topic="t")
        assert await contents(new, "t") == numbered(0, 10)


async def test_a_user_without_the_right_is_refused(tmp_path):
    await saved_cluster(tmp_path)
    properties = {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
    async with Cluster(properties=properties) as new, Admin(new.bootstrap) as admin:
        cluster = {"resource_type": AclResourceType.CLUSTER, "resource_name": "kafka-cluster"}
        admin.allows_lockout = True
        await admin.create_acls([AclBinding(**cluster, principal="User:ANONYMOUS", operation=AclOperation.DESCRIBE)])
        await assert_refused(admin, E.CLUSTER_AUTHORIZATION_FAILED, "lacks the right Alter", source_in(tmp_path))
        for call in (admin.list_backups, admin.verify_backup):
            with pytest.raises(ApiError, match="lacks the right Alter"):
                await call(source_in(tmp_path))


async def test_one_of_several_clusters_must_be_chosen(tmp_path):
    await saved_cluster(tmp_path)
    second = await saved_cluster(tmp_path, first=100)
    async with Cluster() as new, Admin(new.bootstrap) as admin:
        await assert_refused(admin, E.INVALID_REQUEST, "choose with --cluster", source_in(tmp_path))
        await restore(admin, replace(source_in(tmp_path), cluster=second))
        assert await contents(new, "t") == list(enumerate(range(100, 110)))


async def test_a_topic_comes_from_the_own_backup_only_while_the_other_cluster_runs(tmp_path):
    options = {"properties": with_backup(tmp_path), "topics": ["t"]}
    async with Cluster(**options) as east, Admin(east.bootstrap) as admin:
        await write(east, "t", range(10))
        await until_saved(admin)
        async with Cluster(**options) as west, Admin(west.bootstrap) as other:
            await write(west, "t", range(100, 110))
            await until_saved(other)
            await restore(admin, topic="t", new_name="copy")
        assert await contents(east, "copy") == numbered(0, 10)
        await assert_refused(admin, E.INVALID_REQUEST, "choose with --cluster", topic="t", new_name="second")


async def test_a_verification_names_the_backup_that_it_has_checked(tmp_path):
    other = await saved_cluster(tmp_path)
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as new, Admin(new.bootstrap) as admin:
        await until_saved(admin)
        own = (await admin.describe_cluster()).cluster_id
        assert (await admin.verify_backup()).cluster_id == own
        with pytest.raises(ApiError, match="choose with --cluster"):
            await admin.verify_backup(source_in(tmp_path))
        assert (await admin.verify_backup(replace(source_in(tmp_path), cluster=other))).cluster_id == other


async def test_a_cancelled_restore_leaves_nothing_and_can_be_repeated(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        await write(cluster, "t", range(10))
        await until_saved(admin)
        await admin.alter_consumer_group_offsets("readers", {T0: 4})
        await until_saved(admin)
        await admin.delete_topics(["t"])
        await until_saved(admin)
        with missing(*holding(tmp_path, value_of(5))):
            restore_id = await admin.restore_backup(topic="t")
            await until_stuck(admin)
            await assert_refused(admin, E.POLICY_VIOLATION, "a restore of t is running", topic="t", new_name="u")
            await until_saved(admin)
            for _ in range(2):
                await admin.cancel_restore(restore_id)
        assert (await admin.describe_backup()).restore.state is RestoreState.CANCELLED
        assert await admin.list_topics() == []
        await until_saved(admin)
        assert await cluster.committed("readers") == {}

        restore_id = await admin.restore_backup(topic="t")
        await admin.wait_for_restore(restore_id)
        with pytest.raises(ApiError, match="no such restore is running"):
            await admin.cancel_restore(restore_id)
        assert (await contents(cluster, "t"), await cluster.committed("readers")) == (numbered(0, 10), {T0: 4})


async def test_a_topic_that_is_deleted_during_its_restore_is_created_again(tmp_path):
    await saved_cluster(tmp_path)
    async with Cluster(nodes=3) as new, Admin(new.bootstrap) as admin:
        with missing(*holding(tmp_path, value_of(9))):
            await admin.restore_backup(source_in(tmp_path))
            await until_stuck(admin)
            await admin.delete_topics(["t"])
        await until_restored(admin)
        assert await contents(new, "t") == numbered(0, 10)


async def test_the_successor_of_a_cluster_shares_its_url_and_has_points_of_its_own(tmp_path):
    lost = await saved_cluster(store := tmp_path / "store")
    async with Cluster(properties=with_backup(store), topics=["trial"]) as new, Admin(new.bootstrap) as admin:
        await until_saved(admin)
        await admin.delete_topics(["trial"])
        await until_saved(admin)
        assert (await restore(admin)).cluster_id == lost
        await write(new, "t", [10])
        await until_saved(admin)

        (old,) = await admin.list_backups(BackupSource(cluster=lost))
        report = await restore(admin, topic="t", new_name="old", at_ms=old.points[-1].time_ms)
        assert report.cluster_id == lost
        assert any("another cluster's backup" in each for each in report.notes)
        await restore(admin, topic="t", new_name="new")
        continued = await contents(new, "t")
        assert [number for _, number in continued] == list(range(11))
        assert (await contents(new, "old"), await contents(new, "new")) == (numbered(0, 10), continued)
    for each in (store / old.prefix, store / "points" / old.prefix):
        shutil.rmtree(each)
    async with Cluster() as third, Admin(third.bootstrap) as admin:
        await restore(admin, source_in(store))
        assert await contents(third, "t") == continued


async def test_a_rehearsal_changes_no_object_of_a_running_cluster(tmp_path):
    def objects():
        return {each: (each.stat().st_mtime_ns, each.read_bytes()) for each in tmp_path.rglob("*") if each.is_file()}

    # The next round, claim and sweep of production are an hour away.
    rare = dict.fromkeys(
        ["backup.interval.ms", "remote.log.manager.task.interval.ms", "object.store.delete.delay.ms"], "3600000"
    )
    async with (
        Cluster(properties={**with_backup(tmp_path), **rare}, topics=["t"]) as live,
        Admin(live.bootstrap) as admin,
    ):
        await write(live, "t", range(10))
        await live.kill(1)  # An orderly stop would save the records before the restart.
        await live.restart(1)

        async def has_records():
            with contextlib.suppress(ApiError):
                (own,) = await admin.list_backups()
                return own.size_bytes > 0 and own.points[-1].is_complete
            return False

        await eventually(has_records, "the round after the restart has ended")
        before = objects()
        async with Cluster() as rehearsal, Admin(rehearsal.bootstrap) as other:
            assert not (await other.verify_backup(source_in(tmp_path))).damaged
            await restore(other, source_in(tmp_path))
            assert await contents(rehearsal, "t") == numbered(0, 10)
            await other.delete_topics(["t"])
        # The restarted node may still have been probing the store, and has deleted that object since.
        after = objects()
        assert after == {each: it for each, it in before.items() if each in after or each.parent.name != "probe"}
        assert (await admin.describe_backup()).problem is None
