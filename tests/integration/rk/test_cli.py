"""`rk` against real nodes: command lines and their output."""

from __future__ import annotations

import hashlib
import json
import os
import signal
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from raftkafka.operations.local.layout import NodePlace, plan, prepare
from raftkafka.operations.local.processes import Children
from tests.support.clusters import free_ports
from tests.support.nodes.fixtures import QUICK
from tests.support.paths import ROOT
from tests.support.rk import command, rk

Rk = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture(scope="module")
def places(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[NodePlace]]:
    """A single-node cluster, shared by the tests of this file."""
    directory = tmp_path_factory.mktemp("rk")
    places = plan(directory, free_ports(1))
    prepare(directory, places)
    with places[0].properties.open("a") as file:
        file.writelines(f"{key}={value}\n" for key, value in QUICK.items())
    with Children() as children:
        children.start(places[0])
        children.wait_ready(places, timeout_s=60)
        yield places


@pytest.fixture
def topic(request: pytest.FixtureRequest) -> str:
    return "".join(char if char.isalnum() else "-" for char in request.node.name)


@pytest.fixture
def cli(places: list[NodePlace]) -> Rk:
    return partial(rk, servers=places[0].address)


def documents(done: subprocess.CompletedProcess[str]) -> list[Any]:
    return [json.loads(line) for line in done.stdout.splitlines()]


@pytest.mark.release
def test_topics_come_and_go(cli: Rk, topic: str) -> None:
    created = cli("topic", "create", topic, "--partitions", "3", "--config", "retention.ms=60000")
    assert created.stdout == f"Created topic {topic}.\n"
    assert topic in cli("topic", "list").stdout.splitlines()
    assert topic in documents(cli("topic", "list", "--json"))[0]["topics"]
    [described] = documents(cli("topic", "describe", topic, "--json"))[0]["topics"]
    assert [partition["leader"] for partition in described["partitions"]] == [1, 1, 1]
    assert [partition["isr"] for partition in described["partitions"]] == [[1], [1], [1]]
    head, *rows = cli("topic", "describe", topic).stdout.splitlines()
    assert head.split() == ["TOPIC", "PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "START", "END", "BYTES"]
    assert [row.split()[:3] for row in rows] == [[topic, str(number), "1"] for number in range(3)]
    again = cli("topic", "create", topic, code=1)
    assert again.stderr.startswith("rk: TOPIC_ALREADY_EXISTS")
    assert again.stderr.count("\n") == 1
    assert cli("topic", "delete", topic).stdout == f"Deleted topic {topic}.\n"
    assert topic not in cli("topic", "list").stdout.splitlines()
    assert cli("topic", "delete", topic, code=1).stderr.startswith("rk: UNKNOWN_TOPIC_OR_PARTITION")


def test_a_refused_topic_says_why(cli: Rk) -> None:
    assert cli("topic", "create", "a/b", code=1).stderr.startswith("rk: INVALID_TOPIC_EXCEPTION")
    refused = cli("topic", "create", "too-wide", "--replication-factor", "2", code=1)
    assert refused.stderr.startswith("rk: INVALID_REPLICATION_FACTOR")


def test_lines_come_back_in_order(cli: Rk, topic: str, tmp_path: Path) -> None:
    lines = [f"line {number} é\t" for number in range(5_000)]
    cli("topic", "create", topic)
    report = tmp_path / "report.json"
    cli("produce", topic, "--report", str(report), stdin="\n".join(lines) + "\n")
    [partition] = json.loads(report.read_text())["partitions"]
    assert (partition["lines"], partition["ranges"]) == (5_000, [[0, 4_999]])
    assert cli("consume", topic, "--from-beginning", "--until-end").stdout.split("\n")[:-1] == lines


@pytest.mark.release
def test_where_reading_starts_and_ends(cli: Rk, topic: str) -> None:
    before_ms = int(time.time() * 1000) - 1
    cli("produce", topic, stdin="a\nb\nc\nd\n")
    assert cli("consume", topic, "--partition", "0", "--offset", "1", "--max-messages", "2").stdout == "b\nc\n"
    assert cli("consume", topic, "--timestamp", str(before_ms), "--until-end").stdout == "a\nb\nc\nd\n"
    assert cli("consume", topic, "--timestamp", str(before_ms + 3_600_000), "--until-end").stdout == ""
    assert cli("consume", topic, "--until-end").stdout == ""
    for more in ((), ("--until-end",)):
        beyond = cli("consume", topic, "--partition", "0", "--offset", "9", *more, code=1)
        assert beyond.stderr.startswith("rk: OFFSET_OUT_OF_RANGE")
    assert "there is no partition 7" in cli("consume", topic, "--partition", "7", code=1).stderr


def test_keys_and_json(cli: Rk, topic: str) -> None:
    cli("topic", "create", topic, "--partitions", "4")
    cli("produce", topic, "--key-separator", ":", stdin="k1:a\nk2:b\nk1:c\nno key\n")
    records = documents(cli("consume", topic, "--from-beginning", "--until-end", "--json"))
    assert sorted((record["key"] or "", record["value"]) for record in records) == [
        ("", "no key"), ("k1", "a"), ("k1", "c"), ("k2", "b"),
    ]  # fmt: skip
    assert len({record["partition"] for record in records if record["key"] == "k1"}) == 1
    assert all(record["topic"] == topic and record["headers"] == [] for record in records)


def test_the_report_has_each_line_with_a_key_at_its_offset(cli: Rk, topic: str) -> None:
    cli("topic", "create", topic, "--partitions", "3")
    lines = "".join(f"key-{number % 50}:{number:0100}\n" for number in range(5_000))
    [report] = documents(cli("produce", topic, "--key-separator", ":", "--json", stdin=lines))
    assert report["lines"] == 5_000
    for each in report["partitions"]:
        options = "--partition", str(each["partition"]), "--template", r"{key}:{value}\n"
        stored = cli("consume", topic, "--from-beginning", "--until-end", *options).stdout
        assert each["sha256"] == hashlib.sha256(stored.encode()).hexdigest()
        assert each["ranges"] == [[0, stored.count("\n") - 1]]


def test_a_refused_batch_of_lines_with_keys_is_reported_once(cli: Rk, topic: str) -> None:
    cli("topic", "create", topic, "--config", "max.message.bytes=200")
    [said] = cli("produce", topic, "--key-separator", ":", stdin="key:value\n" * 50, code=1).stderr.splitlines()
    assert said.startswith("rk: MESSAGE_TOO_LARGE")
    assert said.endswith("(0 lines acknowledged, 50 failed or unknown)")


@pytest.mark.release
def test_headers_a_rate_and_templates(cli: Rk, topic: str) -> None:
    began = time.monotonic()
    cli("produce", topic, "--header", "a=1", "--header", "b=", "--rate", "10", stdin="x\n" * 11)
    assert time.monotonic() - began >= 1
    shown = cli(
        "consume", topic, "--from-beginning", "--until-end", "--template", "{offset} {headers} [{key}] {value};"
    )
    assert shown.stdout == "".join(f"{offset} a=1,b= [] x;" for offset in range(11))


def test_bytes_that_are_no_text(cli: Rk, topic: str) -> None:
    cli("produce", topic, stdin=b"\xff\xfe\n")
    [record] = documents(cli("consume", topic, "--from-beginning", "--max-messages", "1", "--json"))
    assert record["value_base64"] == "//4="


def test_cluster_status(cli: Rk) -> None:
    [status] = documents(cli("cluster", "status", "--json"))
    assert status["controller"] == 1
    assert [broker["fenced"] for broker in status["brokers"]] == [False]
    assert [voter["node_id"] for voter in status["voters"]] == [1]
    assert status["partitions"]["leaderless"] == status["partitions"]["under_replicated"] == 0
    assert "controller 1" in cli("cluster", "status").stdout


def test_the_cluster_is_watched_until_ctrl_c(places: list[NodePlace], cli: Rk, topic: str) -> None:
    watching = subprocess.Popen(
        command("cluster", "status", "--watch", "0.1", "--json", servers=places[0].address),
        stdout=subprocess.PIPE,
        cwd=ROOT,
    )
    assert watching.stdout is not None
    before = json.loads(watching.stdout.readline())["partitions"]["total"]
    cli("topic", "create", topic, "--partitions", "3")
    while json.loads(watching.stdout.readline())["partitions"]["total"] < before + 3:
        pass  # bounded by the test's own timeout
    watching.send_signal(signal.SIGINT)
    watching.communicate(timeout=30)
    assert watching.returncode == 0


@pytest.mark.release
def test_the_bench_measures(cli: Rk, topic: str) -> None:
    cli("topic", "create", topic, "--partitions", "2")
    [sent] = documents(cli("bench", "producer", topic, "--records", "12000", "--record-size", "50", "--json"))
    assert (sent["records"], sent["bytes"]) == (12_000, 600_000)
    assert sent["records_per_second"] > 0
    [read] = documents(cli("bench", "consumer", topic, "--json"))
    assert (read["records"], read["bytes"]) == (12_000, 600_000)
    assert cli("bench", "producer", topic, "--records", "20", "--rate", "200").stdout.startswith("20 records sent")
    [times] = documents(cli("bench", "latency", topic, "--records", "50", "--rate", "200", "--json"))
    assert times["records"] == 50
    assert 0 < times["p50_ms"] <= times["p99_ms"] <= times["max_ms"]
    assert "p99" in cli("bench", "latency", topic, "--records", "5").stdout


@pytest.mark.release
def test_the_bench_reads_no_topic_that_is_missing(cli: Rk, topic: str) -> None:
    done = cli("bench", "consumer", topic, "--json", code=1)
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr == f"rk: UNKNOWN_TOPIC_OR_PARTITION: topic '{topic}'\n"
    # The query did not create the topic either.
    assert topic not in documents(cli("topic", "list", "--json"))[0]["topics"]


def test_metrics_and_health(places: list[NodePlace], cli: Rk, topic: str) -> None:
    cli("produce", topic, stdin="a\nb\n")
    with urllib.request.urlopen(places[0].metrics_url, timeout=20) as answer:
        text = answer.read().decode()
    assert f'raftkafka_partition_high_watermark{{topic="{topic}",partition="0"}} 2\n' in text
    assert "raftkafka_raft_is_leader 1\n" in text


@pytest.mark.release
def test_ctrl_c_ends_a_consumer_cleanly(places: list[NodePlace], cli: Rk, topic: str) -> None:
    cli("produce", topic, stdin="a\n")
    consumer = subprocess.Popen(
        command("consume", topic, "--from-beginning", servers=places[0].address),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        cwd=ROOT,
    )
    assert consumer.stdout is not None
    assert consumer.stdout.readline() == b"a\n"
    consumer.send_signal(signal.SIGINT)
    output, errors = consumer.communicate(timeout=30)
    assert (consumer.returncode, output, errors) == (0, b"", b"")


def test_ctrl_c_ends_a_waiting_producer(places: list[NodePlace], cli: Rk, topic: str) -> None:
    cli("topic", "create", topic)
    producer = subprocess.Popen(
        command("produce", topic, servers=places[0].address), stdin=subprocess.PIPE, stderr=subprocess.PIPE, cwd=ROOT
    )
    assert producer.stdin is not None
    producer.stdin.write(b"a\n")
    producer.stdin.flush()
    # The record has arrived, so the producer is up and is waiting for its next line.
    assert cli("consume", topic, "--from-beginning", "--max-messages", "1").stdout == "a\n"
    producer.send_signal(signal.SIGINT)
    assert producer.wait(30) == 130
    producer.stdin.close()
    assert producer.stderr is not None
    assert b"Traceback" not in producer.stderr.read()
    producer.stderr.close()


@pytest.mark.release
def test_a_reader_who_has_enough_is_no_failure(places: list[NodePlace], cli: Rk, topic: str) -> None:
    cli("produce", topic, stdin="x" * 100 + "\n" + "y\n" * 200_000)
    read_end, write_end = os.pipe()
    consumer = subprocess.Popen(
        command("consume", topic, "--from-beginning", servers=places[0].address),
        stdout=write_end,
        stderr=subprocess.PIPE,
        cwd=ROOT,
    )
    os.close(write_end)
    assert os.read(read_end, 10) == b"x" * 10
    os.close(read_end)
    _, errors = consumer.communicate(timeout=30)
    assert (consumer.returncode, errors) == (0, b"")


def test_a_reader_who_leaves_a_quiet_topic_ends_the_command(places: list[NodePlace], cli: Rk, topic: str) -> None:
    cli("produce", topic, stdin="one\ntwo\n")
    with subprocess.Popen(
        command("consume", topic, "--from-beginning", servers=places[0].address),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        cwd=ROOT,
    ) as consumer:
        assert consumer.stdout is not None
        assert consumer.stderr is not None
        assert consumer.stdout.readline() == b"one\n"
        consumer.stdout.close()
        assert (consumer.wait(60), consumer.stderr.read()) == (0, b"")


def test_a_tab_separates_keys_and_lines_without_one_are_counted(cli: Rk, topic: str) -> None:
    done = cli("produce", topic, "--key-separator", r"\t", stdin="alice\thello\nbob: hi\n")
    assert r"1 of 2 lines have no '\t': their records have no key" in done.stderr
    shown = cli("consume", topic, "--from-beginning", "--until-end", "--template", r"[{key}] {value}\n")
    assert shown.stdout == "[alice] hello\n[] bob: hi\n"


def test_a_port_in_use_is_one_line(places: list[NodePlace], tmp_path: Path) -> None:
    other = tmp_path / "server.properties"
    other.write_text(places[0].properties.read_text().replace(str(places[0].directory), str(tmp_path / "log")))
    done = rk("broker", other, code=1)
    assert "in use" in done.stderr.splitlines()[-1]


@pytest.mark.core
@pytest.mark.timeout(300)
def test_the_demonstration_loses_nothing(tmp_path: Path) -> None:
    log = tmp_path / "some.log"
    log.write_text("".join(f"Nov 23 22:12:{number % 60:02d} host daemon[{number}]: event\n" for number in range(500)))
    done = rk("demo", "--log", log, "--lines", "20000", "--directory", tmp_path / "demo", timeout_s=280)
    assert "All 20000 input lines together equal all lines read back: yes" in done.stdout
    assert "SIGKILL to node" in done.stdout
    assert list((tmp_path / "demo").iterdir()) == []


@pytest.mark.release
def test_a_topic_grows_and_partitions_are_moved(cli: Rk, topic: str, tmp_path: Path) -> None:
    """Nothing can move on one node, but refusals and moves that complete immediately can still be tested."""
    cli("topic", "create", topic)
    assert cli("topic", "alter", topic, "--partitions", "3").stdout == f"Topic {topic} has 3 partitions now.\n"
    assert documents(cli("topic", "alter", topic, "--partitions", "4", "--json")) == [{"topic": topic, "partitions": 4}]
    [described] = documents(cli("topic", "describe", topic, "--json"))[0]["topics"]
    assert len(described["partitions"]) == 4
    assert cli("topic", "alter", topic, "--partitions", "4", code=1).stderr.startswith("rk: INVALID_PARTITIONS")

    moves = tmp_path / "moves.json"
    partition = {"topic": topic, "partition": 0}
    moves.write_text(json.dumps({"version": 1, "partitions": [{**partition, "replicas": [1]}]}))
    assert cli("reassign", "execute", str(moves)).stdout == f"Moving {topic}-0 to 1.\n"
    assert documents(cli("reassign", "execute", str(moves), "--json")) == [{"reassigning": [partition]}]
    assert cli("reassign", "list").stdout.split() == ["TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING"]
    assert documents(cli("reassign", "list", "--json")) == [{"reassignments": []}]
    assert cli("reassign", "cancel", str(moves)).stdout == "None of these partitions is moving.\n"
    proposed = cli("reassign", "generate", "--topic", topic, "--brokers", "1")
    moves.write_text(proposed.stdout)
    [both] = documents(cli("reassign", "generate", "--topic", topic, "--brokers", "1", "--json"))
    assert both["current"] == both["proposed"] == json.loads(proposed.stdout)
    assert cli("reassign", "verify", str(moves)).stdout.splitlines() == [
        f"Reassignment of partition {topic}-{number} is completed." for number in range(4)
    ]
    unknown = cli("reassign", "generate", "--topic", topic, "--brokers", "1,7", code=2)
    assert "unknown broker(s): 7" in unknown.stderr
    moves.write_text(json.dumps({"version": 1, "partitions": [{**partition, "replicas": [9]}]}))
    other = cli("reassign", "verify", str(moves), "--json", code=1)
    assert documents(other) == [{"partitions": [{**partition, "state": "other", "replicas": [1]}]}]
    refused = cli("reassign", "execute", str(moves), code=1)
    assert refused.stderr.startswith("rk: INVALID_REPLICA_ASSIGNMENT")

    head, row = cli("cluster", "elect-leaders", "--topic", topic, "--partition", "0").stdout.splitlines()
    assert head.split() == ["TOPIC", "PARTITION", "OUTCOME"]
    assert row.split() == [topic, "0", "ELECTION_NOT_NEEDED"]
    [outcome] = documents(cli("cluster", "elect-leaders", "--json"))
    assert topic not in {each["topic"] for each in outcome["partitions"]}
