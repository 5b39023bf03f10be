"""A restore learns the age of each log's first record, so that retention deletes none before the operator can act."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.model.backup import EMPTIED_NOTE, EXPIRING_NOTE
from raftkafka.ports.object_store import StoreError
from raftkafka.record.copying import filler
from raftkafka.record.header import HEADER_BYTES
from raftkafka.services.backup.controller import restore_retention
from raftkafka.services.backup.controller.restore_forecast import Target
from raftkafka.services.backup.controller.restore_retention import (
    KEPT_MAX_MS,
    KEPT_MIN_MS,
    PLAN_PROBES_S,
    PROBES_AT_ONCE,
    emptied_notes,
    plan_notes,
    raised_limits,
    read_first_times,
)
from raftkafka.storage.backup.trail import Trail
from tests.unit.services.backup.controlled import topic
from tests.unit.services.backup.restoring import HOUR_MS, NOW_MS
from tests.unit.services.backup.saved_logs import PREFIX, SAVED, Saved, batch
from tests.unit.storage.backup.trails import trail

TIME, SIZE = "retention.ms", "retention.bytes"
SECOND = SAVED._replace(partition=1)


def target(name="orders", *, time_ms=10 * HOUR_MS, size=-1, partitions=1):
    configs = {"cleanup.policy": "delete", TIME: str(time_ms), SIZE: str(size)}
    return Target(saved=topic(name, partitions=partitions), name=name, configs=configs, replicas=1)


def point_of(here, log, *targets):
    return here.lost.add(NOW_MS, *[each.saved for each in targets], trails={each.name: log for each in targets}).newest


async def first_times(here, log, wanted=None, *, fixed=(), has_gaps=False):
    wanted = wanted or target()
    point = point_of(here, log, wanted)
    return await read_first_times(here.reader, PREFIX, point, [wanted], fixed=fixed, has_gaps=has_gaps)


async def notes(here, log, *targets, fixed=()):
    targets = targets or [target()]
    return await plan_notes(here.reader, PREFIX, point_of(here, log, *targets), targets, fixed=fixed, now_ms=NOW_MS)


@pytest.fixture
async def here():
    return Saved()


# Limits


async def test_the_oldest_and_the_largest_partition_decide_the_limits(here):
    day = KEPT_MAX_MS
    for limits, times, needed in [
        ({"size": 300}, (-1, -1), {}),
        ({"size": 299}, (-1, -1), {SIZE: 300}),
        ({"size": 0}, (-1, -1), {SIZE: 300}),
        ({}, (NOW_MS, NOW_MS - 9 * HOUR_MS), {}),
        ({}, (NOW_MS, NOW_MS - 9 * HOUR_MS - 1), {TIME: 18 * HOUR_MS + 2}),
        ({}, (0, -1), {TIME: NOW_MS + day}),
        ({}, (NOW_MS, None), {TIME: -1}),
        ({"time_ms": 0}, (NOW_MS + 5, -1), {TIME: KEPT_MIN_MS}),
        ({"time_ms": 0}, (), {}),
    ]:
        wanted = target(partitions=2, **limits)
        point = point_of(here, trail(0, 10), wanted)
        point.trails[SECOND] = trail(0, 30)
        found = raised_limits(point, [wanted], dict(zip((SAVED, SECOND), times, strict=False)), fixed=(), now_ms=NOW_MS)
        expected = [{key: str(value) for key, value in needed.items()}] if needed else []
        assert [each.limits for each in found] == expected, (limits, times)


async def test_a_requested_retention_below_the_age_of_the_restore_point_is_said_to_empty_its_topic(here):
    targets = [target(name, time_ms=each) for name, each in {"a": -1, "b": 0, "c": 99, "d": 100}.items()]
    point = point_of(here, trail(0, 10), *targets)
    assert emptied_notes(point, targets, fixed=[TIME], now_ms=NOW_MS + 100) == [f"{EMPTIED_NOTE}: b, c"]
    assert emptied_notes(point, targets, fixed=[SIZE], now_ms=NOW_MS + 100) == []


# The end of a restore


async def test_the_first_time_is_that_of_the_first_restored_batch_that_has_one():
    for contents, start, expected in [
        ([batch(0, 0) + batch(5, 8)], 0, 0),
        ([batch(0, 7) + batch(5, 8)], 4, 7),
        ([batch(0, 7) + batch(5, 0)], 5, 0),
        ([batch(0, -1) + batch(5, 8)], 0, 8),
        ([batch(0, -1), batch(10, 8)], 0, -1),
        ([filler(9, 0, first=0), batch(10, 8)], 0, 8),
        ([batch(0, 7), batch(10, 8)], 5, 8),
        ([filler(9, 0, first=0)], 0, -1),
    ]:
        here = Saved()
        assert await first_times(here, here.log(*contents)._replace(start=start)) == {SAVED: expected}, (
            start,
            expected,
        )


async def test_only_logs_with_records_and_a_limit_that_the_request_leaves_open_are_read(here):
    log = here.log(batch(0, 7))
    assert await first_times(here, log, target(time_ms=0)) == {SAVED: 7}
    assert await first_times(here, log, target(time_ms=-1)) == {}
    assert await first_times(here, log, fixed=[TIME]) == {}
    assert await first_times(here, Trail()) == {}


async def test_damage_hides_the_first_time_unless_the_restore_has_left_that_object_out():
    for content, start, has_gaps, expected in [
        (None, 0, False, None),
        (None, 1, False, None),
        (batch(0, 7)[: HEADER_BYTES - 1], 0, False, None),
        (batch(0, 7)[:HEADER_BYTES], 0, False, 7),
        (batch(0, 0)[:HEADER_BYTES], 0, False, 0),
        (None, 0, True, 8),
        (batch(0, 1), 0, True, 8),
    ]:
        here = Saved()
        log = here.log(batch(0, 7), batch(10, 8))._replace(start=start)
        here.remove(log, 0)
        if content is not None:
            here.bucket.objects[here.name_of(log, 0)] = content
        assert await first_times(here, log, has_gaps=has_gaps) == {SAVED: expected}, (content, start, has_gaps)


async def test_a_store_that_fails_ends_all_reads_and_only_so_many_run_at_once(here):
    async def get(*_):
        reading.append(asyncio.current_task())
        await asyncio.sleep(1 if len(reading) == 2 else 100)
        raise StoreError("no answer")

    reading, here.bucket.get = [], get
    began = asyncio.get_running_loop().time()
    with pytest.raises(StoreError):
        await first_times(here, trail(0, 10), target(partitions=PROBES_AT_ONCE + 2))
    assert [each.done() for each in reading] == [True] * PROBES_AT_ONCE
    assert asyncio.get_running_loop().time() - began == pytest.approx(1)


async def test_a_failure_is_raised_only_once_the_other_reads_have_ended(here):
    async def get(*_):
        reading.append(asyncio.current_task())
        if len(reading) == 2:
            raise StoreError("no answer")
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(1)  # it closes its connection

    reading, here.bucket.get = [], get
    with pytest.raises(StoreError):
        await first_times(here, trail(0, 10), target(partitions=2))
    assert [each.done() for each in reading] == [True, True]


# The plan


async def test_a_plan_names_the_limits_that_will_be_raised_and_those_that_the_request_keeps(here):
    log, small = here.log(batch(0, NOW_MS - 20 * HOUR_MS)), target(size=1)
    size_text, time_text = f"{SIZE}={log.size_from(0)} instead of 1", f"{TIME}=144000000 instead of 36000000"
    (raised,) = await notes(here, log, small)
    assert raised.endswith(f": orders ({size_text} and {time_text})")
    raised, expiring = await notes(here, log, small, fixed=[TIME])
    assert (raised.endswith(f": orders ({size_text})"), expiring) == (True, f"{EXPIRING_NOTE}: orders")


async def test_a_plan_reads_only_headers_and_foresees_nothing_from_damage(here):
    assert await notes(here, here.log(batch(0, -1) + batch(5, 1))) == []
    assert len(await notes(here, here.log(batch(0, 1) + batch(5))._replace(start=5))) == 1
    assert await notes(here, trail(0, 10)) == []


async def test_a_plan_does_without_a_store_that_fails_or_hangs(here):
    log = here.log(batch(0, 1))
    here.bucket.fails = lambda *_: True
    assert await notes(here, log) == []
    here.bucket.get = lambda *_: asyncio.sleep(PLAN_PROBES_S + 1, batch(0, 1))
    assert await notes(here, log) == []


async def test_a_plan_with_few_reads_spends_one_on_each_topic_first(here, monkeypatch):
    monkeypatch.setattr(restore_retention, "PLAN_PROBES_MAX", 2)
    (note,) = await notes(here, here.log(batch(0, 1)), *[target(each, partitions=2) for each in "abc"])
    assert [f" {each} (" in note for each in "abc"] == [True, True, False]
