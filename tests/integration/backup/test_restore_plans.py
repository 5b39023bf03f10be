"""A restore gives what was meant or asks, and its plan names what the operator would not expect."""

from __future__ import annotations

import time

from raftkafka.client import (
    AclBinding,
    AclOperation,
    AclResourceType,
    Admin,
    ConfigResource,
    ErrorCode,
    Producer,
    ResourceType,
    TopicPartition,
)
from raftkafka.model.api.backup import BackupSource
from raftkafka.model.backup import EXPIRING_NOTE
from raftkafka.services.backup.controller import restore_forecast, restore_plan
from raftkafka.testing import Cluster
from tests.support.backups import (
    assert_refused,
    contents,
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
from tests.support.nodes.security import AUTHORIZER
from tests.support.stores.tiers import TIERED
from tests.support.waiting import eventually

E = ErrorCode
T0 = TopicPartition("t", 0)
DAY_MS = 86_400_000


async def notes_of(admin, **options):
    plans = []
    await admin.restore_backup(on_plan=plans.append, **options)
    return "\n".join(plans[0].notes)


async def test_the_backup_of_a_new_cluster_does_not_hide_the_lost_one(tmp_path):
    lost = await saved_cluster(tmp_path)
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as new, Admin(new.bootstrap) as admin:
        await write(new, "t", [666])
        await until_saved(admin)
        await admin.delete_topics(["t"])
        await assert_refused(admin, E.INVALID_REQUEST, "(this cluster, until", topic="t")
        await restore(admin, BackupSource(cluster=lost), topic="t")
        assert await contents(new, "t") == numbered(0, 10)


async def test_an_empty_backup_and_a_future_time_are_refused(tmp_path):
    async with Cluster(properties=with_backup(tmp_path)) as new, Admin(new.bootstrap) as admin:
        saved_ms = await until_saved(admin)
        await assert_refused(admin, E.RESOURCE_NOT_FOUND, "no backup with topics")
        await assert_refused(admin, E.RESOURCE_NOT_FOUND, "in the future", at_ms=saved_ms + 3_600_000)
        (own,) = await admin.list_backups()
        assert (await restore(admin, BackupSource(cluster=own.prefix))).topics == 0


async def test_newer_records_in_partial_points_are_not_left_out_unasked(tmp_path, monkeypatch):
    monkeypatch.setattr(restore_plan, "PARTIAL_LEAD_MS", 0)
    async with Cluster(nodes=3, properties=with_backup(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await admin.create_topic("t", num_partitions=3, replication_factor=1)
        complete_ms = await until_saved(admin)
        await cluster.stop(await cluster.leader("t", 1))
        await write(cluster, "t", [0])

        async def has_the_record():
            plans = []
            await admin.restore_backup(topic="t", new_name="copy", allows_partial=True, on_plan=plans.append)
            return plans[0].size_bytes

        await eventually(has_the_record, "a partial point has the record")
        await assert_refused(admin, E.RESOURCE_NOT_FOUND, "has newer records of t; --partial", topic="t", new_name="u")
        assert "partial" not in await notes_of(admin, topic="t", new_name="u", at_ms=complete_ms)


async def test_the_plan_names_who_gets_access(tmp_path):
    def may_read(user, topic):
        resource = {"resource_type": AclResourceType.TOPIC, "resource_name": topic}
        return AclBinding(**resource, principal=f"User:{user}", operation=AclOperation.READ)

    properties = {**with_backup(tmp_path), "authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}
    async with Cluster(properties=properties, topics=["t"]) as lost, Admin(lost.bootstrap) as admin:
        await admin.create_acls([may_read("owner", "t"), may_read("guest", "copy")])
        await until_saved(admin)
        assert await notes_of(admin, topic="t", new_name="copy") == "ACLs allow reading copy to: User:guest"
        assert "no ACL matches other" in await notes_of(admin, topic="t", new_name="other")

    async with Cluster() as new, Admin(new.bootstrap) as admin:
        assert "ALLOW User:owner READ on topic t" in await notes_of(admin, source=source_in(tmp_path))


async def test_expired_records_stay_unless_the_caller_lets_them_go(tmp_path):
    async def retention_ms(name):
        resource = ConfigResource(ResourceType.TOPIC, name)
        configs = (await admin.describe_configs([resource]))[resource]
        return next(int(each.value) for each in configs if each.name == "retention.ms")

    properties = {**with_backup(tmp_path), "log.retention.check.interval.ms": "3600000"}
    async with Cluster(properties=properties, topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        async with Producer(cluster.bootstrap) as producer:
            await producer.send("t", value_of(0), timestamp_ms=int(time.time() - 8 * 86_400) * 1000)
        await until_saved(admin)
        options = {"topic": "t", "new_name": "copy"}
        assert "get a longer retention" in await notes_of(admin, **options)
        assert f"{EXPIRING_NOTE}: copy" in await notes_of(admin, accepts_expiry=True, **options)
        (note,) = (await restore(admin, topic="t", new_name="kept")).notes
        assert f"kept (retention.ms={await retention_ms('kept')} instead of {7 * DAY_MS})" in note
        assert 9 * DAY_MS <= await retention_ms("kept") < 10 * DAY_MS
        await restore(admin, topic="t", new_name="expiring", accepts_expiry=True)
        assert await retention_ms("expiring") == 7 * DAY_MS

        await assert_refused(admin, E.INVALID_CONFIG, "retention.ms", configs={"retention.ms": "long"}, **options)
        assert EXPIRING_NOTE not in await notes_of(admin, configs={"retention.ms": "-1"}, **options)
        await restore(admin, configs={"retention.ms": "-1"}, **options)
        await until_saved(admin)
        assert await notes_of(admin, topic="copy", new_name="second") == ""


async def test_a_restore_leaves_the_disks_their_margin(tmp_path, monkeypatch):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("tiered", configs=TIERED)
        for topic in ("t", "tiered"):
            await write(cluster, topic, range(3))
        await until_saved(admin)

        async def waits():
            return "nearly full" in ((await admin.describe_backup()).restore.problem or "")

        with monkeypatch.context() as patch:
            patch.setattr(restore_forecast, "margin_bytes", lambda total: total)
            patch.setattr("raftkafka.broker.partitions.disk_space.margin_bytes", lambda total: total)
            await assert_refused(admin, E.POLICY_VIOLATION, "the disks can take 0 B", topic="t", new_name="copy")
            restore_id = await admin.restore_backup(topic="tiered", new_name="copy")
            await eventually(waits, "the tiered topic waits for space")
        await admin.wait_for_restore(restore_id)


async def test_lost_offsets_need_consent_and_are_named(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as lost, Admin(lost.bootstrap) as admin:
        await write(lost, "t", range(3))
        await until_saved(admin)
        await admin.alter_consumer_group_offsets("forgotten", {T0: 1})
        await until_saved(admin)
    # A merge may have put the records into the same object, so only the offset is damaged.
    for each in holding(tmp_path, b"forgotten"):
        each.write_bytes(each.read_bytes().replace(b"forgotten", b"forgottex"))

    async with Cluster(properties=with_backup(tmp_path)) as new, Admin(new.bootstrap) as admin:
        restore_id = await admin.restore_backup(topic="t")
        assert "--partial" in (await until_stuck(admin)).problem
        await until_saved(admin)
        await admin.cancel_restore(restore_id)
        await until_saved(admin)  # The new cluster's backup now lists the topic as deleted, and never had it.
        report = await restore(admin, topic="t", allows_partial=True)
        assert (report.is_complete, "is damaged" in report.notes[-1]) == (False, True)
        assert await contents(new, "t") == numbered(0, 3)

        await until_saved(admin)
        assert "an earlier topic" not in await notes_of(admin, topic="t", new_name="copy")
        await admin.delete_topics(["t"])
        await new.create_topic("t")
        await until_saved(admin)
        own = BackupSource(cluster=(await admin.describe_cluster()).cluster_id)
        assert "an earlier topic" in await notes_of(admin, source=own, topic="t", new_name="copy")
