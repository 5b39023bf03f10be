"""The output of the performance tests: Kafka's wording, and numbers that add up."""

from __future__ import annotations

import random
import time
from pathlib import Path

import pytest

from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.kafka_scripts.consumer_perf import _date, columns
from raftkafka.operations.kafka_scripts.producer_perf.latencies import Latencies
from raftkafka.operations.kafka_scripts.producer_perf.records import from_file, key_of, number, random_payload


def test_a_line_for_each_interval_and_a_summary() -> None:
    told: list[str] = []
    latencies = Latencies(1_000, began_ms=0, interval_ms=1_000, tell=told.append)
    for at in range(10):
        latencies.add(100, 1_048_576, sent_ms=at * 200, now_ms=at * 200 + 10 * (at + 1))
    assert told == [
        "600 records sent, 566.0 records/sec (5.66 MB/sec), 35.0 ms avg latency, 60.0 ms max latency.",
    ]
    assert latencies.total(2_000) == (
        "1000 records sent, 500.000000 records/sec (5.00 MB/sec), 55.00 ms avg latency, 100.00 ms max latency, "
        "60 ms 50th, 100 ms 95th, 100 ms 99th, 100 ms 99.9th."
    )
    assert latencies.total(2_000, kind=" steady state").startswith("1000 steady state records sent, 500.0")


def test_long_runs_keep_a_part_of_the_latencies() -> None:
    latencies = Latencies(5_000_000, began_ms=0, interval_ms=1_000, tell=None)
    for _ in range(5_000):
        latencies.add(1_000, 1, sent_ms=0, now_ms=7)
    assert len(latencies._samples) == 500_000
    assert " 7 ms 99.9th." in latencies.total(1_000)


def test_a_run_without_acknowledged_records_has_a_summary() -> None:
    latencies = Latencies(5, began_ms=0, interval_ms=1_000, tell=None)
    assert latencies.total(0).startswith("0 records sent, 0.000000 records/sec (0.00 MB/sec), 0.00 ms avg latency")


def test_payloads_and_keys(tmp_path: Path) -> None:
    dice = random.Random(0)
    payload = random_payload(50, dice)
    assert payload(0) == payload(1)
    assert len(payload(0)) == 50
    assert payload(0).isupper()
    assert [number(each) for each in range(3)] == [b"0", b"1", b"2"]
    lines = tmp_path / "lines"
    lines.write_text("one\ntwo\n\nfour\n")
    drawn, count = from_file(str(lines), "\n", dice)
    assert count == 4
    assert {drawn(each) for each in range(200)} == {b"one", b"two", b"", b"four"}
    lines.write_text("")
    with pytest.raises(RaftKafkaError, match="empty file provided"):
        from_file(str(lines), "\n", dice)
    assert key_of("none", 0, dice) is None
    in_turn, any_of = key_of("range", 3, dice), key_of("random", 3, dice)
    assert in_turn is not None
    assert any_of is not None
    assert [in_turn(each) for each in range(5)] == [b"0", b"1", b"2", b"0", b"1"]
    assert {any_of(each) for each in range(200)} == {b"0", b"1", b"2"}


def test_rates_leave_rebalances_out() -> None:
    assert columns(2_000, 2_097_152, 1_000, 1_048_576, 4_000, 3_000) == (
        "2.0000, 0.2500, 2000, 250.0000, 3000, 1000, 1.0000, 1000.0000"
    )
    assert columns(0, 0, 0, 0, 500, 500).endswith(", 500, 0, 0.0000, 0.0000")


@pytest.mark.parametrize(
    ("pattern", "text"),
    [("yyyy-MM-dd HH:mm:ss:SSS", "2024-03-09 07:05:02:042"), ("dd.MM.yy 100% HH", "09.03.24 100% 07")],
)
def test_dates_follow_the_patterns_of_java(pattern: str, text: str) -> None:
    time_s = time.mktime((2024, 3, 9, 7, 5, 2, 0, 0, -1))
    assert _date(int(time_s) * 1000 + 42, pattern) == text
