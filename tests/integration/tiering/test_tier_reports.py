"""What operators and consumers are told about tiered topics."""

from __future__ import annotations

import asyncio
import json
import re
from urllib.request import urlopen

import pytest

from raftkafka.client import Admin, ApiError, Consumer, ErrorCode, ShareConsumer
from raftkafka.model.rights import CLUSTER_NAME, AclBinding, AclOperation, AclResourceType
from raftkafka.operations.local.layout import HOST
from raftkafka.testing import Cluster
from tests.integration.tiering.history import T0, hide_first_object, with_history, write
from tests.support import clusters
from tests.support.nodes.security import PASSWORD, SECURE, SUPER
from tests.support.rk import command, rk_output
from tests.support.stores.tiers import until_remote, with_store
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(300)


async def metrics_of(cluster):
    def get():
        with urlopen(f"http://{HOST}:{cluster.place(1).ports.http}/metrics", timeout=60) as response:
            return response.read().decode()

    found = re.findall(r"^raftkafka_(\S+) (\S+)$", await asyncio.to_thread(get), re.MULTILINE)
    return {name: float(number) for name, number in found}


async def test_any_node_reports_the_sizes_by_tier(tmp_path):
    async with Cluster(nodes=3, properties=with_store(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("plain")
        await with_history(cluster, admin)
        for address in cluster.bootstrap.split(","):
            async with Admin(address) as other:
                [row] = (await other.describe_tiers(wait_ms=30_000)).partitions
            assert (row.topic, row.start_offset, row.local_start_offset, row.remote_end_offset) == ("t", 0, 40, 40)
            assert row.local_bytes == row.waiting_bytes == 0
            assert 40 * 500 < row.remote_bytes == row.total_bytes < 40 * 600
        assert not (await admin.describe_tiers(["plain"])).partitions


async def test_a_consumer_names_a_missing_object_and_skips_nothing(tmp_path, caplog):
    async with Cluster(properties=with_store(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await with_history(cluster, admin)
        path, put_back = hide_first_object(tmp_path)
        offsets = []
        async with Consumer(cluster.bootstrap, auto_offset_reset="earliest") as consumer:
            consumer.assign([T0])

            async def has_warned():
                assert not await consumer.poll(100)
                return [each.getMessage() for each in caplog.records if each.name == "raftkafka.client"]

            async def has_all():
                offsets.extend([each.offset for each in (await consumer.poll(100)).get(T0, ())])
                return len(offsets) >= 40

            [warning] = await eventually(has_warned, "the consumer warns")
            assert warning == f"t-0 cannot be read: the object file://{path} is missing"
            async with Admin(cluster.bootstrap, default_api_timeout_ms=3_000) as hasty:
                with pytest.raises(ApiError, match=path.name):
                    await hasty.first_committed_record(T0, 0)
            put_back()
            await eventually(has_all, "the consumer goes on")
        assert offsets == list(range(40))


async def test_a_share_consumer_and_a_lookup_by_time_name_a_damaged_object(tmp_path, caplog):
    async with Cluster(properties=with_store(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await with_history(cluster, admin)
        path, _ = hide_first_object(tmp_path)
        path.write_bytes(bytes(5_000))
        async with Admin(cluster.bootstrap, default_api_timeout_ms=5_000) as hasty:
            with pytest.raises(ApiError, match=f"{path.name} is damaged"):
                await hasty.list_offsets({T0: 1})
        caplog.clear()
        await cluster.configure_group("jobs", {"share.auto.offset.reset": "earliest"})
        async with ShareConsumer(cluster.bootstrap, group_id="jobs") as consumer:
            consumer.subscribe(["t"])

            async def has_warned():
                assert not await consumer.poll(100)
                return any(
                    each.name == "raftkafka.client" and path.name in each.getMessage() for each in caplog.records
                )

            await eventually(has_warned, "the share consumer warns")


async def test_rk_and_the_metrics_show_tiers_and_failures(new_cluster, tmp_path):
    cluster = new_cluster(1, with_store(store := tmp_path / "objects"))
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("plain")
        await with_history(cluster, admin)
        [row] = (await admin.describe_tiers()).partitions
        plain, tiered = json.loads(await rk_output("topic describe --json", cluster.bootstrap))["topics"]
        assert plain["remote_bytes"] is plain["partitions"][0]["tiers"] is None
        assert (tiered["offsets"], tiered["size_bytes"], tiered["remote_bytes"]) == (40, 0, row.remote_bytes)
        head, line = map(str.split, (await rk_output("topic describe t", cluster.bootstrap)).splitlines())
        shown = dict(zip(head, line, strict=True))
        assert (shown["START"], shown["LOCAL-START"], shown["REMOTE-BYTES"]) == ("0", "40", str(row.remote_bytes))
        metrics = await metrics_of(cluster)
        assert metrics['partition_log_start_offset{topic="t",partition="0"}'] == 0
        assert metrics["tier_uploaded_bytes_total"] > metrics["tier_remote_bytes"] == row.remote_bytes

        path, _ = hide_first_object(store)
        consume = command("consume", "t", "--from-beginning", "--until-end", servers=cluster.bootstrap)
        pipes = {"stdout": asyncio.subprocess.PIPE, "stderr": asyncio.subprocess.PIPE}
        reader = await asyncio.create_subprocess_exec(*consume, **pipes)
        try:
            assert f"{path.name} is missing".encode() in await reader.stderr.readline()
        finally:
            reader.terminate()
        assert (await reader.communicate())[0] == b""
        async with Consumer(cluster.bootstrap, group_id="g", enable_auto_commit=False) as consumer:
            consumer.assign([T0])
            await consumer.commit({T0: 0})
        causes = json.loads(await rk_output("why group g --json --timeout-ms 10000", cluster.bootstrap))["causes"]
        assert [each["cause"] for each in causes if path.name in each["text"]] == ["unreadable"]

        (away := store.rename(tmp_path / "away")).with_name("objects").symlink_to(tmp_path / "nowhere")
        await write(cluster)

        async def stalls():
            found = await metrics_of(cluster)
            return found['tier_problems{work="upload"}'] and found["tier_upload_stall_seconds"] and found

        assert (await eventually(stalls, "the upload stalls"))["tier_upload_lag_bytes"] > 0
        assert "The upload has been failing on node 1" in await rk_output("why partition t-0", cluster.bootstrap)
        assert "The object store fails on node 1" in await rk_output("cluster status", cluster.bootstrap)
        assert "store_failing" not in [each.kind for each in (await admin.describe_risks()).if_stops(1)]

        store.unlink()
        away.rename(store)
        await until_remote(admin, T0, 80)
        metrics = await metrics_of(cluster)
        assert metrics["tier_upload_lag_bytes"] == metrics['tier_problems{work="upload"}'] == 0


async def test_a_reader_learns_only_why_its_own_topic_cannot_be_read(tmp_path):
    cluster = clusters.Cluster(tmp_path / "cluster", 1, with_store(store := tmp_path / "objects"), security=SECURE)
    try:
        cluster.start()
        await cluster.ready()
        async with cluster.security.admin() as admin:
            await admin.set_password(SUPER, PASSWORD)
            await with_history(cluster, admin, **cluster.security.options(user=SUPER))
            path, _ = hide_first_object(store)
            reading = asyncio.create_task(admin.first_committed_record(T0, 0))

            async def fails():
                return (await admin.describe_tiers()).problems

            await eventually(fails, "the read fails")
            reading.cancel()

            async def told(operation, kind, name, topics):
                user = f"{operation}-{name}"
                await admin.set_password(user, PASSWORD)
                right = {"operation": AclOperation[operation], "resource_type": AclResourceType[kind]}
                await admin.create_acls([AclBinding(principal=f"User:{user}", resource_name=name, **right)])
                async with Admin(cluster.bootstrap, **cluster.security.options(user=user)) as own:
                    try:
                        found = await own.describe_tiers(topics)
                    except ApiError as error:
                        return error.code
                return len(found.partitions), [path.name in each.text for each in found.problems]

            assert await told("DESCRIBE", "CLUSTER", CLUSTER_NAME, None) == (1, [True])
            assert await told("READ", "TOPIC", "t", ["t"]) == (0, [True])
            assert await told("READ", "TOPIC", "u", ["u"]) == (0, [])
            assert await told("DESCRIBE", "TOPIC", "t", ["t"]) is ErrorCode.TOPIC_AUTHORIZATION_FAILED
            assert await told("READ", "TOPIC", "v", []) is ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    finally:
        cluster.close()


async def test_rk_works_with_a_release_that_lacks_the_api(new_cluster, tmp_path):
    (tmp_path / "sitecustomize.py").write_text("from raftkafka.handlers.apis import tiers; del tiers.routes")
    cluster = new_cluster(1, {})
    cluster.prefix = lambda _: ("env", f"PYTHONPATH={tmp_path}")
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("t")
    assert (await rk_output("topic describe t", cluster.bootstrap)).splitlines()[0].endswith(" BYTES")
    assert json.loads(await rk_output("why partition t-0 --json", cluster.bootstrap))["store_problems"] == []
    assert "object store" not in await rk_output("cluster status", cluster.bootstrap)
