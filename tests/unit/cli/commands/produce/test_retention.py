"""Which copies `rk produce` refuses, and how far it looks ahead in a pipe."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from raftkafka.cli.commands.produce import lookahead
from raftkafka.cli.commands.produce.lookahead import held_back
from raftkafka.cli.commands.produce.records import Draft
from raftkafka.cli.commands.produce.retention import ExpiryError, RetentionGuard, configs_of
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError, ErrorCode

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
DAY_MS = 24 * HOUR_MS
NOW_MS = 100 * DAY_MS
A_DAY = {"cleanup.policy": "delete", "retention.ms": str(DAY_MS), "retention.bytes": "-1"}


def guard_of(configs, now_ms=lambda: NOW_MS):
    return RetentionGuard("t", configs, partitions=2, now_ms=now_ms)


def admits(guard, *, age_ms=0, partition=0, **fields):
    try:
        guard.admit(Draft(**{"number": 1, "line": b"", "timestamp_ms": NOW_MS - age_ms} | fields), partition)
    except ExpiryError:
        return False
    return True


@pytest.mark.parametrize(
    ("changed", "age_ms", "is_admitted"),
    [
        ({}, 2 * DAY_MS, False),
        ({}, DAY_MS - HOUR_MS + 1, False),
        ({}, DAY_MS - HOUR_MS, True),
        ({}, -DAY_MS, True),
        ({"retention.ms": str(10 * MINUTE_MS)}, 5 * MINUTE_MS, True),
        ({"retention.ms": str(10 * MINUTE_MS)}, 5 * MINUTE_MS + 1, False),
        ({"retention.ms": "0"}, 1, False),
        ({"retention.ms": "-1"}, NOW_MS, True),
        ({"message.timestamp.type": "LogAppendTime"}, NOW_MS, True),
        ({"cleanup.policy": "compact"}, NOW_MS, True),
        ({"cleanup.policy": "compact,delete"}, NOW_MS, False),
    ],
)
def test_a_copy_must_have_an_hour_left_or_half_of_a_short_retention(changed, age_ms, is_admitted):
    assert admits(guard_of(A_DAY | changed), age_ms=age_ms) == is_admitted


@pytest.mark.parametrize("timestamp_ms", [None, -1])
@pytest.mark.parametrize("configs", [A_DAY, None])
def test_a_record_without_a_timestamp_is_not_old(configs, timestamp_ms):
    assert admits(guard_of(configs), timestamp_ms=timestamp_ms)


def test_an_unknown_retention_refuses_what_is_older_than_an_hour():
    guard = guard_of(None)
    assert (guard.has_limits, admits(guard, age_ms=HOUR_MS), admits(guard, age_ms=HOUR_MS + 1)) == (True, True, False)


@pytest.mark.parametrize("changed", [{"retention.ms": "-1"}, {"message.timestamp.type": "LogAppendTime"}])
@pytest.mark.parametrize(
    ("places", "count"),
    [
        ([{"partition": 0}], 3),
        ([{"partition": 0}, {"partition": 1}], 6),
        ([{"partition": None}], 6),
        ([{"partition": None, "key": b"k"}], 2),
    ],
    ids=["one partition", "two", "spread", "by key"],
)
def test_the_copies_must_fit_into_each_partition(changed, places, count):
    guard = guard_of(A_DAY | changed | {"retention.bytes": "300"})
    admitted = [admits(guard, value=b"v" * 90, **place) for place in places * 7]
    assert (guard.has_limits, admitted.index(False)) == (True, count)


def test_a_stream_may_push_out_what_it_has_copied_an_hour_ago():
    times = [NOW_MS]
    guard = guard_of(A_DAY | {"retention.bytes": "100"}, lambda: times[-1])
    assert admits(guard, value=b"v" * 90)
    times.append(NOW_MS + HOUR_MS + 1)
    assert [admits(guard, value=b"v" * 90) for _ in range(2)] == [True, False]


async def test_only_a_missing_right_makes_the_configs_unknown():
    found = {ConfigResource(ResourceType.TOPIC, "t"): [SimpleNamespace(name="retention.ms", value="5")]}
    codes = (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    admin = SimpleNamespace(describe_configs=AsyncMock(side_effect=[*map(ApiError, codes), found]))
    assert await configs_of(admin, "t") is None
    with pytest.raises(ApiError):
        await configs_of(admin, "t")
    assert await configs_of(admin, "t") == {"retention.ms": "5"}


# Pipes


async def events_of(*steps, wanted=9):
    """What is examined and sent, in order. A step is a line, an error, or None for a pause until a line has been sent."""
    events, is_sent = [], asyncio.Event()

    async def groups():
        for step in steps:
            if step is None:
                await is_sent.wait()
            elif isinstance(step, Exception):
                raise step
            else:
                yield [step]

    async def examine(group):
        events.append(f"examine {group[0]}")
        return len(events) < wanted

    try:
        async for group in held_back(groups(), examine):
            events.append(f"send {group[0]}")
            is_sent.set()
    except ValueError:
        events.append("fail")
    return events


async def test_a_pipe_that_ends_is_examined_whole_before_its_first_line_is_sent():
    assert await events_of("a", "b") == ["examine a", "examine b", "send a", "send b"]
    assert await events_of("a", ValueError()) == ["examine a", "send a", "fail"]
    assert await events_of() == []


@pytest.mark.parametrize("limit", ["PAUSE_S", "HOLD_S", "HOLD_BYTES", None])
async def test_a_pipe_that_goes_on_is_held_back_only_up_to_a_limit(monkeypatch, limit):
    if limit is not None:
        monkeypatch.setattr(lookahead, limit, 0)
    steps = ("a", None, "b", "c") if limit == "PAUSE_S" else ("a", "b", "c")
    assert await events_of(*steps, wanted=9 if limit else 1) == ["examine a", "send a", "send b", "send c"]
