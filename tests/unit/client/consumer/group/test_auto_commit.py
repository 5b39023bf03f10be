"""When automatic commits are due, which offsets they send, and what follows if one fails."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.client import ApiError, ErrorCode, OffsetAndMetadata, RecordsLostError, TopicPartition
from raftkafka.client.consumer.group.auto_commit import AutoCommit
from tests.unit.client.consumer.group.pending_commits import pending
from tests.unit.client.virtual_time import in_virtual_time, settled


def at(*offsets):
    return pending({TopicPartition("t", number): OffsetAndMetadata(offset) for number, offset in enumerate(offsets)})


class Group:
    """Commits are due every 5 s, and take a second. `committed` has the offsets of each by partition."""

    def __init__(self, **settings):
        self.committed, self.timeouts_s, self.error, self.calls, self.running = [], [], None, 0, 0
        given = {"enable_auto_commit": True, "api_timeout_s": 60, "session_timeout_ms": 45_000} | settings
        self.auto = AutoCommit(
            commits=self,
            settings=SimpleNamespace(group_id="g", auto_commit_interval_ms=5_000, **given),
            on_due=self._call,
        )

    def _call(self):
        self.calls += 1

    async def commit(self, positions, *, timeout_s):
        self.timeouts_s.append(timeout_s)
        self.running += 1
        try:
            await asyncio.sleep(1)
        finally:
            self.running -= 1
        if self.error is not None:
            raise self.error
        self.committed.append({each.partition: place.offset for each, place in positions.offsets().items()})

    async def in_background(self, *offsets):
        self.auto.in_background(at(*offsets))
        await asyncio.sleep(1.5)


@in_virtual_time
async def test_a_commit_is_due_one_interval_after_the_last():
    group = Group()
    group.auto.arm()
    for calls in (1, 2):
        await asyncio.sleep(4.5)
        group.auto.arm()
        assert (group.auto.due, group.calls) == (False, calls - 1)
        for seconds in (1, 6):
            await asyncio.sleep(seconds)
            assert (group.auto.due, group.calls) == (True, calls)
        group.auto.in_background(at())
    assert not group.timeouts_s


@in_virtual_time
async def test_without_auto_commit_only_a_postponed_commit_is_sent():
    group = Group(enable_auto_commit=False)
    group.auto.arm()
    await group.auto.now(at(1))
    await group.auto.quietly(at())
    await group.auto.quietly(at(2))
    await asyncio.sleep(10)
    assert (group.committed, group.auto.due) == ([{0: 2}], False)


@in_virtual_time
async def test_only_offsets_that_have_moved_since_this_assignments_last_commit_are_sent():
    group = Group()
    for offsets in ((1, 1), (1, 1), (1, 2), (0, 2)):
        await group.in_background(*offsets)
    group.auto.in_background(at(3, 2))
    await settled()
    group.auto.in_background(at(4, 4))  # the previous commit is in flight
    group.auto.forget()
    await asyncio.sleep(1.5)
    await group.in_background(3, 2)
    assert group.committed == [{0: 1, 1: 1}, {1: 2}, {0: 0}, {0: 3}, {0: 3, 1: 2}]


@pytest.mark.parametrize("kind", [ApiError, RecordsLostError])
@in_virtual_time
async def test_a_failed_commit_is_repeated_and_only_a_loss_interrupts_the_reader(kind):
    group = Group()
    group.error = kind(ErrorCode.REQUEST_TIMED_OUT)
    await group.in_background(1)
    assert (group.auto.has_met_loss, group.calls) == ((True, 1) if kind is RecordsLostError else (False, 0))
    group.error = None
    await group.in_background(1)
    assert group.committed == [{0: 1}]


@in_virtual_time
async def test_a_commit_before_a_revocation_ends_within_the_session_and_its_callers_limit():
    for settings, limit_s, timeout_s in (({}, 99, 45), ({}, 10, 10), ({"api_timeout_s": 20}, 99, 20)):
        group = Group(**settings)
        await group.auto.now(at(1), limit_s)
        assert (group.timeouts_s, group.committed) == ([timeout_s], [{0: 1}])


@in_virtual_time
async def test_stopping_ends_the_commit_in_flight_and_the_timer_until_it_is_armed_again():
    group = Group()
    await group.auto.stop()
    group.auto.in_background(at(1))
    await settled()
    await group.auto.stop()
    assert not group.running
    await asyncio.sleep(10)
    assert (group.committed, group.auto.due) == ([], False)
    group.auto.arm()
    await asyncio.sleep(6)
    assert group.auto.due
    await group.auto.stop()
    assert not group.auto.due
