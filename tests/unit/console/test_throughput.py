"""Rates computed from the end offsets and sizes of logs at two points in time."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client.types import TopicPartition
from raftkafka.console import throughput
from raftkafka.console.throughput import INTERVAL_S, LogSize, Rate, Throughput, rates

ORDERS = TopicPartition("orders", 0)


def rate(before: LogSize, now: LogSize) -> Rate:
    return rates({ORDERS: before}, {ORDERS: now}, 2.0)["orders"]


def test_a_log_that_grows() -> None:
    assert rate(LogSize(0, 100, 1_000), LogSize(0, 120, 1_400)) == Rate(10.0, 200.0)
    assert rate(LogSize(0, 100, 1_000), LogSize(0, 100, 1_000)) == Rate(0.0, 0.0)


def test_a_log_that_is_cleaned_meanwhile_counts_what_was_written() -> None:
    """The change in size is meaningless then: 20 of the 50 remaining records are new, at 10 bytes each."""
    assert rate(LogSize(0, 100, 1_000), LogSize(70, 120, 500)) == Rate(10.0, 100.0)


def test_a_log_that_was_cut_or_does_not_tell_its_size() -> None:
    assert rate(LogSize(0, 100, 1_000), LogSize(0, 90, 900)) == Rate(0.0, 0.0)
    assert rate(LogSize(0, 100, None), LogSize(0, 120, None)) == Rate(10.0, 0.0)


def test_partitions_are_added_up_and_new_ones_wait_for_their_second_measurement() -> None:
    others = [TopicPartition("orders", 1), TopicPartition("clicks", 0)]
    before = {each: LogSize(0, 10, 100) for each in (ORDERS, others[0])}
    now = {each: LogSize(0, 12, 120) for each in (ORDERS, *others)}
    assert rates(before, now, 1.0) == {"orders": Rate(4.0, 40.0)}


def test_the_whole_cluster() -> None:
    measured = Throughput()
    assert measured.total is None
    measured.by_topic = {"orders": Rate(1.0, 10.0), "clicks": Rate(2.0, 30.0)}
    assert measured.total == pytest.approx((3.0, 40.0))


async def test_a_broker_that_does_not_answer_neither_stalls_nor_distorts_the_rate(monkeypatch) -> None:
    loop, measured = asyncio.get_running_loop(), Throughput()
    now_s, waits_s, seen = loop.time(), [0, 3, 0, 3], []
    began_s, ended = now_s, asyncio.Event()

    async def ask() -> dict[TopicPartition, LogSize]:
        nonlocal now_s
        if not waits_s:
            ended.set()
            raise TimeoutError
        written = round(100 * (now_s - began_s))
        now_s += waits_s.pop(0)
        return {ORDERS: LogSize(0, written, None)}

    async def pause(seconds: float) -> None:
        nonlocal now_s
        seen.append((seconds, measured.total and round(measured.total.records_per_s)))
        now_s += seconds

    monkeypatch.setattr(loop, "time", lambda: now_s)
    monkeypatch.setattr(throughput.runner, "pause", pause)
    measured.look(ask)
    await ended.wait()
    measured.stop()
    assert seen[1:4] == [(INTERVAL_S, 100)] * 3
    assert seen[4][1] is None
