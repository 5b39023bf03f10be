"""`rk log` on files written by real nodes."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, ConfigResource, Consumer, Producer, TopicPartition
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import StartupError
from raftkafka.node.main import load_settings
from raftkafka.operations.offline.adopting import adopt
from raftkafka.record.iterate import decode_records
from tests.support.partitions.kafka_logs import batch
from tests.support.partitions.kafka_logs import segments as kafka_log
from tests.support.paths import GOLDEN
from tests.support.rk import rk
from tests.support.waiting import eventually


@pytest.mark.release
async def test_what_a_node_has_written_is_sound_and_a_flipped_bit_is_found(new_cluster):
    cluster = new_cluster(1, {"log.cleaner.backoff.ms": "100"})
    cluster.start()
    await cluster.ready()
    configs = {"segment.bytes": "20000", "index.interval.bytes": "500"}
    await cluster.create_topic("plain", **configs)
    compacted = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}
    await cluster.create_topic("compacted", **configs, **compacted)
    async with Producer(cluster.bootstrap, compression_type="gzip", linger_ms=0, batch_size=2_000) as producer:
        for number in range(400):
            # Timestamps are not monotonic: the time index holds the largest so far.
            timestamp_ms = 1_000_000 + (number * 7_919) % 10_007
            value = bytes([number % 251]) * 150
            producer.send("plain", value, timestamp_ms=timestamp_ms)
            await producer.send("compacted", value, key=b"%d" % (number % 5), timestamp_ms=timestamp_ms)

    async def is_compacted() -> bool:
        return "compacted offsets" in cluster.node_log(1)

    await eventually(is_compacted, "the log is compacted")
    await cluster.stop()
    plain, small = (cluster.partition_dir(1, name) for name in ("plain", "compacted"))
    for directory in (plain, small):
        assert ": sound, " in rk("log", "verify", str(directory), "--deep").stdout
    segments = sorted(plain.glob("*.log"))
    assert len(segments) > 1
    assert any(path.stat().st_size for path in plain.glob("*.index"))
    assert rk("log", "dump", str(segments[0]), "--deep").stdout.count("| offset: ") > 10
    content = bytearray(segments[0].read_bytes())
    content[-1] ^= 1
    segments[0].write_bytes(content)
    assert "the checksum is wrong" in rk("log", "verify", str(plain), code=1).stdout


@pytest.mark.release
async def test_kafkas_logs_are_taken_over_whole_or_not_at_all(single, tmp_path):
    await single.create_topic("t", replicas=1, retention_ms="-1")
    await single.create_topic("full", replicas=1)
    async with Producer(single.bootstrap) as producer:
        await producer.send_and_wait("full", b"ours")
    properties = str(single.place(1).properties)
    golden = (GOLDEN / "batch-zstd.bin").read_bytes()
    kafka = tmp_path / "kafka"
    for name in ("t-0", "full-0", "elsewhere-0"):
        (kafka / name).mkdir(parents=True)
        (kafka / name / f"{0:020}.log").write_bytes(golden)
    segment = kafka / "t-0" / f"{0:020}.log"

    async def refused(name: str, why: str) -> None:
        with pytest.raises(StartupError, match=why):
            await adopt(load_settings(properties), [str(kafka / name)])

    await refused("t-0", "in use")
    await single.stop()
    await refused("full-0", "has records")
    for content, why in (
        (golden[:-1], "before the batch of offset 0 does"),
        (golden[:70] + bytes([golden[70] ^ 1]) + golden[71:], "the checksum is wrong"),
        (golden[:16] + b"\1" + golden[17:], "Kafka before 0.11"),
    ):
        segment.write_bytes(content)
        await refused("t-0", why)
    segment.write_bytes(golden)
    said = rk("log", "adopt", properties, str(kafka / "elsewhere-0"), str(kafka / "t-0")).stdout
    assert said.startswith("elsewhere-0: no replica here\nt-0: offsets 0 to ")
    single.start()
    await single.ready()
    assert [value for _, value in (await single.read_all("full"))[0]] == [b"ours"]
    wanted = [(record.offset, record.value) for record in decode_records(golden)]
    assert (await single.read_all("t"))[0] == wanted


@pytest.mark.release
async def test_a_compacted_log_is_not_imported_into_a_topic_that_would_delete_it(single, tmp_path):
    for topic in ("prices", "expired"):
        await single.create_topic(topic, replicas=1)
    await single.stop()
    properties = str(single.place(1).properties)
    prices = str(kafka_log(tmp_path, {0: [batch([3]), batch([7])]}, name="prices-0"))
    expired = str(kafka_log(tmp_path, {0: [batch([0, 1])]}, name="expired-0"))
    of_prices, of_expired = rk("log", "adopt", properties, prices, expired, code=1).stderr.splitlines()
    assert "`rk config set --topic prices cleanup.policy=compact`" in of_prices
    assert "topic expired: retention.ms=604800000 (the default here) would delete records" in of_expired

    single.start()
    await single.ready()
    async with Admin(single.bootstrap) as admin:
        compact = AlterableConfig(name="cleanup.policy", value="compact")
        await admin.alter_configs({ConfigResource(ResourceType.TOPIC, "prices"): [compact]})
    await single.stop()
    assert "topic prices" not in rk("log", "adopt", properties, prices, expired, code=1).stderr
    single.configure(1, {"log.retention.check.interval.ms": "100"})
    assert "4 records of 2 partitions" in rk("log", "adopt", properties, prices, expired, "--accept-deletion").stdout
    single.start()
    await single.ready()

    places = [TopicPartition("expired", 0), TopicPartition("prices", 0)]
    async with Consumer(single.bootstrap) as consumer:

        async def has_expired():
            return (await consumer.beginning_offsets(places))[places[0]] == 2

        await eventually(has_expired, "retention deletes what the refusal said")
        consumer.assign(places[1:])
        consumer.seek_to_beginning()
        first, *_ = await eventually(lambda: consumer.poll_values(1_000), "the compacted records are read")
    assert (first.first_offset, first.values[0]) == (3, b"v3")
