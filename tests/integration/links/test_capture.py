"""`rk capture` against our own nodes, and what a cluster does with a loaded capture."""

from __future__ import annotations

import asyncio
import re
from contextlib import closing

import pytest

from raftkafka.client.connection.security import OPEN
from raftkafka.operations.capture import staging
from raftkafka.operations.capture.contents import CapturedPartition, CapturedTopic, CaptureError
from raftkafka.operations.capture.file import read_capture, write_header, write_partition
from raftkafka.operations.capture.frames import BATCHES, writing
from raftkafka.operations.capture.loading import load
from raftkafka.operations.capture.masking import Mask
from raftkafka.operations.capture.saving import Selection, save
from raftkafka.operations.capture.source import Source
from raftkafka.record.build import encode_values
from raftkafka.testing.blocking import BlockingCluster
from tests.integration.links.sample_capture import assert_serves_the_sample
from tests.support.command_lines.up import PORT, SERVERS, Up
from tests.support.links.captures import SAMPLE, Brokers, RoundTrips, offsets, serving, write_transactions
from tests.support.nodes.ports import free_port
from tests.support.rk import rk
from tests.support.waiting import PATIENCE_S, wait_until

CENTURY_S = 100 * 365 * 86_400


@pytest.mark.release
class TestThreeNodes(RoundTrips):
    @pytest.fixture(scope="class")
    @staticmethod
    def source():
        properties = {"log.cleaner.backoff.ms": "100", "auto.create.topics.enable": "true"}
        with BlockingCluster(nodes=3, processes=True, properties=properties) as cluster:
            yield Brokers(cluster.bootstrap)


def test_the_frozen_sample_loads_and_is_captured_again():
    with serving(SAMPLE) as (_, first):
        assert not list(first.directory.glob(".staged*"))
        with first.copied("--topic orders --topic payments --group billing --mask none") as second:
            assert_serves_the_sample(second)
        with pytest.raises(CaptureError, match="topic 'accounts' already exists"):
            asyncio.run(load(read_capture(SAMPLE), first.bootstrap, {1: first.directory}))


@pytest.mark.release
@pytest.mark.parametrize("processes", [False, True])
@pytest.mark.parametrize("nodes", [1, 3, 4])
def test_it_survives_crashes_and_restarts(nodes, processes):
    with serving(SAMPLE, nodes=nodes, processes=processes) as (cluster, brokers):
        cluster.kill(1)
        if nodes == 1:
            cluster.restart(1)
            cluster.restart(1)
        cluster.leader("orders")
        assert_serves_the_sample(brokers)


@pytest.mark.release
def test_retention_and_compaction_leave_it_alone():
    with serving(SAMPLE) as (cluster, brokers):
        for n in (10_000_000, 20_000_000):  # later than segment.ms, so the loaded segment is closed
            brokers.write("accounts", [n])
        cluster.advance(CENTURY_S)
        assert offsets(brokers.read("accounts")) == list(range(9))
        assert brokers.bounds("orders") == (3, 7)


@pytest.mark.release
def test_new_producers_do_not_clash_with_captured_ones():
    with serving(SAMPLE) as (_, brokers):
        for n in range(6):  # the sample has the producer ids 0 to 5
            producer = brokers.producer(transactional_id=f"new-{n}")
            producer.init_transactions(PATIENCE_S)
            producer.begin_transaction()
            for topic in ("orders", "payments"):
                brokers.write(topic, range(3), producer=producer)
            producer.commit_transaction(PATIENCE_S)
        wait_until(lambda: (len(brokers.read("orders")), len(brokers.read("payments"))) == (4 + 18, 3 + 18))


@pytest.mark.release
@pytest.mark.parametrize("segment_bytes", [1, staging.SEGMENT_BYTES])
@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # raised by the import of kafka-python
def test_gaps_of_any_size_and_position(tmp_path, monkeypatch, segment_bytes):
    from kafka import KafkaConsumer, TopicPartition

    monkeypatch.setattr(staging, "SEGMENT_BYTES", segment_bytes)
    start = 1 << 40
    wanted, end = [start + 5, start + 9, start + (1 << 33)], start + (1 << 34)
    with writing(str(tmp_path / "c")) as out:
        write_header(
            out, [CapturedTopic(name="t", partitions=1, configs={"min.insync.replicas": "2", "x": "y"})], [], []
        )
        for offset in wanted:
            out.write(BATCHES, encode_values([b"v"], timestamp_ms=1, base_offset=offset))
        write_partition(out, CapturedPartition(topic="t", partition=0, start_offset=start, end_offset=end, records=3))
    with serving(tmp_path / "c") as (cluster, brokers):
        cluster.restart(1)
        assert offsets(brokers.read("t")) == wanted
        assert brokers.bounds("t") == (start, end)
        brokers.write("t", [0])
        with closing(
            KafkaConsumer(
                bootstrap_servers=cluster.bootstrap,
                auto_offset_reset="earliest",
                consumer_timeout_ms=1_000 * PATIENCE_S,
            )
        ) as consumer:
            consumer.assign([TopicPartition("t", 0)])
            assert [next(consumer).offset for _ in range(4)] == [*wanted, end]


@pytest.mark.release
def test_a_transaction_that_was_kept_open_can_be_aborted():
    with BlockingCluster() as cluster:
        source = Brokers(cluster.bootstrap)
        write_transactions(source, source.create(name="t"))
        with source.copied("--topic t --open-transactions") as copy:
            rk("transaction", "abort", "--partition=t-0", "--start-offset=10", servers=copy.bootstrap)
            assert offsets(copy.read("t")) == [0, 1, 2, 8, 9, 12]


@pytest.mark.release
def test_a_leader_dies_during_the_capture(tmp_path):
    with BlockingCluster(nodes=3) as cluster:
        brokers, killed = Brokers(cluster.bootstrap), []
        topic = brokers.create()
        brokers.write(topic, range(20_000))
        leader = cluster.leader(topic)

        def kill_once(_):
            if not killed:
                killed.append(cluster.kill(leader))

        async def capture():
            with closing(Source(cluster.bootstrap.split(",")[leader - 1], OPEN, timeout_s=PATIENCE_S)) as source:
                await save(
                    source,
                    Selection(topics={topic: None}),
                    str(tmp_path / "c"),
                    mask=Mask((), b""),
                    warn=pytest.fail,
                    progress=kill_once,
                )

        asyncio.run(capture())
    assert killed
    assert read_capture(tmp_path / "c").records == 20_000


@pytest.mark.release
def test_refusals_change_neither_the_cluster_nor_an_earlier_file(tmp_path):
    file = tmp_path / "c"
    file.write_text("earlier")
    with BlockingCluster(topics=["t"]) as cluster:
        brokers = Brokers(cluster.bootstrap)
        before = brokers.topics()
        for options, said in (
            ("--group g", "no committed offsets for group 'g'"),
            ("--topic t:1", "has no partition 1"),
            ("--topic __consumer_offsets", "cannot be captured"),
            ("--topic a/b", "is illegal"),
            (f"--topic t --timeout-ms 300 --bootstrap-server 127.0.0.1:{free_port()}", "Connection refused"),
        ):
            [line] = brokers.capture(file, options, code=1).stderr.splitlines()
            assert said in line
        assert "cannot write" in brokers.capture(tmp_path / "missing" / "c", "--topic t", code=1).stderr
        assert brokers.topics() == before
    assert [each.read_text() for each in tmp_path.iterdir()] == ["earlier"]


@pytest.mark.release
def test_rk_up_loads_once(tmp_path):
    brokers = Brokers(f"127.0.0.1:{PORT}")
    for said in ("loaded 14 records, 3 topics, 1 group", "is already loaded"):
        with Up(tmp_path, "--load", str(SAMPLE)) as up:
            up.hears(said)
            assert_serves_the_sample(brokers)
            brokers.capture(tmp_path / "other", "--topic orders")
    done = rk(tmp_path / "other", code=None, program=up.process.args[:-1])
    assert (done.returncode, done.stderr.count("\n")) == (1, 1)
    assert "topic 'orders' already exists" in done.stderr
    rk("log", "verify", *tmp_path.glob("data/node-1/*-0"))


@pytest.mark.release
def test_a_secure_cluster_is_loaded_and_captured_with_the_rights_of_a_consumer(tmp_path):
    with Up(tmp_path, "--nodes", "3", "--secure", "--load", str(SAMPLE)):
        brokers, admin, reader = (
            Brokers(f"127.0.0.1:{PORT}"),
            tmp_path / "data" / "client.properties",
            tmp_path / "reader",
        )
        rk("user", "set", "ann", "--command-config", str(admin), servers=SERVERS, stdin=b"her password\n")
        rk(
            "acl",
            "allow",
            "read",
            "--user=ann",
            "--topic=orders",
            "--group=billing",
            f"--command-config={admin}",
            servers=SERVERS,
        )
        reader.write_text(re.sub(r'username=.*";', 'username="ann" password="her password";', admin.read_text()))
        done = brokers.capture(tmp_path / "c", f"--group billing --command-config {reader}")
        assert "saved 4 records, 1 topic, 1 group" in done.stdout
        assert "without its configs" in done.stderr
        for options, said in (
            (f"--topic payments --command-config {reader}", "TOPIC_AUTHORIZATION_FAILED"),
            ("--topic orders --timeout-ms 2000", "--command-config"),
        ):
            assert said in brokers.capture(tmp_path / "c", options, code=1).stderr
