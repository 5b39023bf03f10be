"""Waiting records in backups and on standbys."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, ErrorCode, Producer
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.testing import Cluster
from tests.support.backups import assert_refused, restore, source_in, until_saved, with_backup
from tests.support.rk import rk_async
from tests.support.schedules import DAY_S, HOUR_S, SCHEDULE, TARGET, delivered, described, schedule, until_waiting


async def test_a_restore_keeps_waiting_records_and_repeats_no_earlier_delivery(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics={TARGET: 3}) as lost, Admin(lost.bootstrap) as admin:
        await lost.create_topic(SCHEDULE, partitions=1)
        await schedule(lost, (b"now", 0), (b"later", DAY_S))
        await until_waiting(lost, 1)
        await until_saved(admin)
    async with Cluster() as cluster, Admin(cluster.bootstrap) as admin:
        report = await restore(admin, source_in(tmp_path))
        assert any("schedules that deliver again" in each for each in report.notes)
        assert len((await admin.describe_topics([SCHEDULE]))[0].partitions) == 1
        await schedule(cluster, (b"new", 2 * HOUR_S))
        await until_waiting(cluster, 2)

        report = await restore(admin, source_in(tmp_path), topic=SCHEDULE, new_name="copy")
        assert any("is an ordinary topic" in each for each in report.notes)
        async with Producer(cluster.bootstrap) as producer:
            await producer.send("copy", b"no due time")
        reserved = {"topic": TARGET, "new_name": "__schedule.other"}
        await assert_refused(admin, ErrorCode.INVALID_TOPIC_EXCEPTION, "reserved", source_in(tmp_path), **reserved)
        made = {"topic": TARGET, "new_name": "other", "configs": {TARGET_CONFIG: "secret"}}
        await assert_refused(admin, ErrorCode.INVALID_CONFIG, "cannot set", source_in(tmp_path), **made)

        await cluster.advance(DAY_S)
        await until_waiting(cluster, 0)
        assert await delivered(cluster) == [b"now", b"new", b"later"]


@pytest.mark.parametrize("force", [False, True])
async def test_a_standby_delivers_only_after_its_promotion(force):
    async with Cluster(topics=[TARGET]) as source, Cluster() as standby, Admin(standby.bootstrap) as admin:
        await schedule(source, (b"now", 0), (b"later", HOUR_S))
        await until_waiting(source, 1)
        await admin.create_link("old", LinkSettings(bootstrap_servers=source.bootstrap, topics=(TARGET,)))
        for topic in (TARGET, SCHEDULE):
            await standby.records(topic, at_least=len(await source.records(topic)))
        await standby.advance(2 * HOUR_S)
        await until_waiting(standby, 1)
        assert (await described(standby)).late_ms == 0
        assert await delivered(standby) == [b"now"]

        if force:
            await source.kill(1)
        await admin.promote_link("old", force=force, quiet_ms=0)
        await until_waiting(standby, 0)
        assert await delivered(standby) == [b"now", b"later"]


async def test_a_schedule_is_not_captured(tmp_path):
    async with Cluster(topics=[TARGET, SCHEDULE]) as cluster:
        done = await rk_async(
            "capture", str(tmp_path / "a.rkcap"), "--topic", SCHEDULE, servers=cluster.bootstrap, code=1
        )
    assert "cannot be captured" in done.stderr
