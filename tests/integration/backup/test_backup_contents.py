"""What comes back from a backup: unusual logs, inherited configs, and the positions of clients that keep running."""

from __future__ import annotations

import asyncio
import random

import pytest

from raftkafka.client import (
    AcknowledgeType,
    Admin,
    AlterableConfig,
    ApiError,
    ConfigResource,
    Consumer,
    Producer,
    ResourceType,
    ShareConsumer,
    TopicPartition,
)
from raftkafka.operations.capture.contents import CapturedPartition, CapturedTopic
from raftkafka.operations.capture.file import write_header, write_partition
from raftkafka.operations.capture.frames import BATCHES, writing
from raftkafka.record.build import encode_values
from raftkafka.storage.backup.trail import Trail
from raftkafka.storage.tier.blocks import PART_BYTES
from raftkafka.testing import Cluster
from tests.support.backups import (
    contents,
    end_of,
    holding,
    missing,
    numbered,
    restore,
    source_in,
    until_restored,
    until_saved,
    until_stuck,
    value_of,
    with_backup,
    write,
)
from tests.support.waiting import eventually

T0 = TopicPartition("t", 0)
BROKERS = ConfigResource(ResourceType.BROKER, "")


async def configs_of(admin, resource):
    return {each.name: each.value for each in (await admin.describe_configs([resource]))[resource]}


@pytest.mark.release
async def test_unusual_topics_come_back_on_one_node(tmp_path):
    codecs, large = ("gzip", "snappy", "lz4", "zstd"), random.randbytes(PART_BYTES + 1_000)
    async with Cluster(nodes=3, properties=with_backup(tmp_path)) as lost, Admin(lost.bootstrap) as admin:
        await lost.create_topic("empty", partitions=2)
        await lost.create_topic("emptied")
        await lost.create_topic("t", configs={"min.insync.replicas": "2"})
        await lost.create_topic("large", configs={"max.message.bytes": str(2 * PART_BYTES)})
        await write(lost, "emptied", range(5))
        for at, codec in enumerate(codecs):
            async with Producer(lost.bootstrap, compression_type=codec, linger_ms=50) as producer:
                await asyncio.gather(*[producer.send("t", value_of(10 * at + each)) for each in range(10)])
        async with Producer(lost.bootstrap, max_request_size=2 * PART_BYTES) as producer:
            for value in (b"before", large, b"after"):
                await producer.send("large", value)
        await admin.delete_records({T0: 3, TopicPartition("emptied", 0): 5})
        await until_saved(admin)

    # The settings of the lost nodes, on a cluster that is too small for them.
    properties = {"default.replication.factor": "3", "min.insync.replicas": "2"}
    async with Cluster(properties=properties) as new, Admin(new.bootstrap) as admin:
        report = await restore(admin, source_in(tmp_path))
        assert report.notes == ("topics that get only 1 of their replicas: empty, emptied, t, large",)
        ends = {each: await end_of(admin, each) for each in ("empty", "emptied", "t")}
        for topic, number in {"empty": 0, "emptied": 5, "t": 40}.items():
            await write(new, topic, [number])
        assert [await contents(new, each) for each in ("empty", "emptied", "t")] == [
            [(ends["empty"], 0)],
            [(ends["emptied"], 5)],
            [*numbered(3, 40), (ends["t"], 40)],
        ]
        is_equal = [each.value for each in await new.records("large")] == [b"before", large, b"after"]
        assert is_equal


async def test_offsets_and_gaps_beyond_32_bits_are_kept(tmp_path):
    start, store = 1 << 34, tmp_path / "store"
    offsets, end = [start + 5, start + 9, start + (1 << 33)], start + (1 << 34)
    with writing(str(tmp_path / "capture")) as out:
        write_header(out, [CapturedTopic(name="t", partitions=1, configs={})], [], [])
        for offset in offsets:
            out.write(BATCHES, encode_values([value_of(offset)], timestamp_ms=1, base_offset=offset))
        write_partition(out, CapturedPartition(topic="t", partition=0, start_offset=start, end_offset=end, records=3))
    async with (
        Cluster(properties=with_backup(store), load=tmp_path / "capture") as lost,
        Admin(lost.bootstrap) as admin,
    ):
        await admin.alter_consumer_group_offsets("readers", {T0: offsets[2]})
        await until_saved(admin)

    async with Cluster(nodes=3) as new, Admin(new.bootstrap) as admin:
        await restore(admin, source_in(store))
        next_offset = await end_of(admin, "t")
        await write(new, "t", [end])
        assert next_offset > end
        assert await contents(new, "t") == [*[(each, each) for each in offsets], (next_offset, end)]
        assert await new.committed("readers") == {T0: offsets[2]}


@pytest.mark.release
async def test_a_backup_that_is_switched_off_can_be_restored_and_continues_later(tmp_path, new_cluster):
    lost = new_cluster(1, with_backup(store := tmp_path / "store"))
    for number, is_on in enumerate([True, False, True]):
        lost.configure(1, {"backup.enable": str(is_on).lower()})
        lost.start()
        await lost.ready()
        async with Admin(lost.bootstrap) as admin:
            await write(lost, "t", [number])
            await (until_saved(admin) if is_on else restore(admin, topic="t", new_name="earlier"))
            assert ("backup.enable=false" in ((await admin.describe_backup()).problem or "")) != is_on
        await lost.stop()

    async with Cluster() as new, Admin(new.bootstrap) as admin:
        assert not (await admin.verify_backup(source_in(store))).damaged
        await restore(admin, source_in(store))
        assert (await contents(new, "t"), await contents(new, "earlier")) == (numbered(0, 3), numbered(0, 1))


@pytest.mark.parametrize("topic", ["", "t"], ids=["everything", "one topic"])
async def test_a_topic_keeps_a_longer_retention_that_it_inherited(tmp_path, topic):
    properties = {**with_backup(tmp_path), "log.retention.hours": "-1"}
    async with Cluster(properties=properties, topics=["t"]) as lost, Admin(lost.bootstrap) as admin:
        await admin.alter_configs({BROKERS: [AlterableConfig(name="log.retention.bytes", value="123456789")]})
        await write(lost, "t", range(3))
        await until_saved(admin)

    async with Cluster(properties={"log.retention.ms": "1"}) as new, Admin(new.bootstrap) as admin:
        await restore(admin, source_in(tmp_path), topic=topic)
        found = await configs_of(admin, ConfigResource(ResourceType.TOPIC, "t"))
        assert (found["retention.ms"], found["retention.bytes"]) == ("-1", "-1" if topic else "123456789")
        assert await configs_of(admin, BROKERS) == ({} if topic else {"log.retention.bytes": "123456789"})


@pytest.mark.parametrize(("protocol", "reset"), [("classic", "earliest"), ("consumer", "latest")])
async def test_a_consumer_that_joins_during_a_restore_continues_at_its_offset(tmp_path, protocol, reset):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as lost, Admin(lost.bootstrap) as admin:
        await write(lost, "t", range(10))
        await admin.alter_consumer_group_offsets("readers", {T0: 4})
        await until_saved(admin)

    async with Cluster() as new, Admin(new.bootstrap) as admin:
        options = {"group_id": "readers", "group_protocol": protocol, "auto_offset_reset": reset}
        async with Consumer(new.bootstrap, **options) as consumer:
            with missing(*holding(tmp_path, b"readers")):
                await admin.restore_backup(source_in(tmp_path))
                await until_stuck(admin)
                with pytest.raises(ApiError, match="UNKNOWN_TOPIC_OR_PARTITION"):
                    await admin.alter_consumer_group_offsets("stale", {T0: 99})
                consumer.subscribe(["t"])

                async def is_assigned():
                    assert not await consumer.poll(100)
                    return consumer.assignment()

                await eventually(is_assigned, "the consumer has its partition")
                assert not await consumer.poll(300)
            await until_restored(admin)
            await write(new, "t", [10])
            assert (await anext(consumer)).offset == 4


async def test_a_deleted_queue_comes_back_under_its_running_worker_and_producer(tmp_path):
    properties = {**with_backup(tmp_path), "auto.create.topics.enable": "false"}
    async with (
        Cluster(nodes=3, properties=properties, topics=["t"]) as cluster,
        Admin(cluster.bootstrap) as admin,
        Producer(cluster.bootstrap) as producer,
        ShareConsumer(cluster.bootstrap, group_id="workers") as worker,
    ):

        async def work(count, is_done=lambda _: True):
            done = []
            async with asyncio.timeout(60):
                while len(done) < count:
                    for record in await worker.poll(100):
                        done += [record.offset] * is_done(record)
                        worker.acknowledge(
                            record, AcknowledgeType.ACCEPT if is_done(record) else AcknowledgeType.RELEASE
                        )
                    await worker.commit()
            return sorted(done)

        await cluster.configure_group(
            "workers", {"share.auto.offset.reset": "earliest", "share.retry.backoff.ms": "2000"}
        )
        for number in range(6):
            await producer.send("t", value_of(number))
        worker.subscribe(["t"])
        assert await work(4, lambda record: record.offset not in (1, 4)) == [0, 2, 3, 5]
        before = await until_saved(admin)
        await producer.send("t", value_of(666))
        assert await work(3) == [1, 4, 6]
        await admin.delete_topics(["t"])

        with missing(*holding(tmp_path, value_of(5))):
            await admin.restore_backup(topic="t", at_ms=before)
            await until_stuck(admin)
            sent = producer.send("t", value_of(6))
            assert not await worker.poll(500)
            assert not sent.done()
        await until_restored(admin)
        offset = (await sent).offset
        assert await work(3) == [1, 4, offset]
        assert await contents(cluster, "t") == [*numbered(0, 6), (offset, 6)]


async def test_the_plan_names_a_topic_that_retention_will_empty(tmp_path):
    async with Cluster(properties=with_backup(tmp_path)) as lost, Admin(lost.bootstrap) as admin:
        await lost.create_topic("brief", configs={"retention.ms": "1"})
        await lost.create_topic("keys", configs={"retention.ms": "1", "cleanup.policy": "compact"})
        await lost.create_topic("lasting")
        await until_saved(admin)

    async with Cluster() as new, Admin(new.bootstrap) as admin:
        report = await restore(admin, source_in(tmp_path), accepts_expiry=True)
        assert report.notes[-1] == "topics that retention will empty: brief"


async def test_a_restore_waits_while_the_disk_is_nearly_full(tmp_path, monkeypatch):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        await write(cluster, "t", range(3))
        await until_saved(admin)

        async def waits():
            return "nearly full" in ((await admin.describe_backup()).restore.problem or "")

        with monkeypatch.context() as patch:
            patch.setattr("raftkafka.broker.partitions.disk_space.margin_bytes", lambda total: total)
            restore_id = await admin.restore_backup(topic="t", new_name="copy")
            await eventually(waits, "the restore says why it waits")
            await write(cluster, "t", [3])
        await admin.wait_for_restore(restore_id)
        assert await contents(cluster, "copy") == numbered(0, 3)


async def test_a_batch_that_spans_the_end_of_a_point_is_restored_whole(tmp_path, monkeypatch):
    """After an unclean election, the batches of a tier need not end where the cut did."""
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as lost, Admin(lost.bootstrap) as admin:
        async with Producer(lost.bootstrap) as producer:
            for numbers in (range(3), range(3, 6)):
                await (await producer.send_batch("t", list(map(value_of, numbers))))
        await until_saved(admin)

    monkeypatch.setattr(Trail, "saved_end", property(lambda trail: min(trail.end, 2)))
    async with Cluster() as new, Admin(new.bootstrap) as admin:
        await restore(admin, source_in(tmp_path))
        end = await end_of(admin, "t")
        await write(new, "t", [3])
        assert await contents(new, "t") == [*numbered(0, 3), (end, 3)]
