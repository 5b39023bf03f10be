"""A mistyped retention or a wrong clock drops no restore points at once."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.services.backup.controller import expiry as module
from raftkafka.services.backup.controller.expiry import WAIT_MAX_S, Expiry
from raftkafka.storage.backup.kept_points import thinned
from raftkafka.storage.backup.names import PointId

DAY_MS = 86_400_000
WEEK = [PointId(1 + day * 8_640, day * DAY_MS, 0, is_complete=True) for day in range(7)]


def expiry_with(retention_ms):
    context, time = Mock(), Mock(return_value=0.0)
    context.live.file.object_store = SimpleNamespace(
        backup_interval_ms=10_000, backup_retention_ms=retention_ms, delete_delay_ms=DAY_MS
    )
    expiry = Expiry(context)
    expiry._now = time
    return expiry, time


async def test_an_unchanged_retention_applies_at_once():
    expiry, _ = expiry_with(7 * DAY_MS)
    expiry.take_over(WEEK, in_use=None)
    assert expiry.retention_ms() == 7 * DAY_MS


async def test_a_lowered_retention_waits_and_is_at_least_the_delete_delay():
    expiry, time = expiry_with(7_000)
    expiry.take_over(WEEK, in_use=None)
    assert expiry.retention_ms() == INT64_MAX
    time.return_value = WAIT_MAX_S
    assert expiry.retention_ms() == DAY_MS


async def test_a_backup_that_is_off_expires_only_if_the_clock_says_so_throughout_the_wait():
    expiry, time = expiry_with(7 * DAY_MS)
    assert not expiry.may_drop_all(age_ms=30 * DAY_MS)
    assert not expiry.may_drop_all(age_ms=0)
    time.return_value = WAIT_MAX_S
    assert not expiry.may_drop_all(age_ms=30 * DAY_MS)
    time.return_value = 2 * WAIT_MAX_S
    assert expiry.may_drop_all(age_ms=30 * DAY_MS)


def kept_after(expiry, points):
    """As a round decides it."""
    ages_ms = expiry.ages_ms(points)
    kept = thinned(points, {}, retention_ms=expiry.retention_ms(), interval_ms=10_000, in_use=None, ages_ms=ages_ms)
    expiry.report_overdue(kept, in_use=None)
    return kept


@pytest.mark.parametrize("clock_ms_per_day", [DAY_MS, 30 * DAY_MS, 1])
async def test_slow_rounds_keep_the_retention_whatever_the_clock_says(clock_ms_per_day):
    expiry, time = expiry_with(7 * DAY_MS)
    kept = []
    for day in range(20):
        time.return_value = day * 86_400.0
        kept = kept_after(expiry, [*kept, PointId(day, day * clock_ms_per_day, 0, is_complete=True)])
    assert [each.number for each in kept] == list(range(12, 20))


async def test_points_from_before_a_long_stop_are_reported_until_their_age_is_known(monkeypatch):
    monkeypatch.setattr(module, "_note", noted := Mock())
    expiry, time = expiry_with(7 * DAY_MS)
    expiry.take_over(WEEK, in_use=None)
    later = [PointId(WEEK[-1].number + 1 + day, (30 + day) * DAY_MS, 0, is_complete=True) for day in range(9)]
    assert kept_after(expiry, [*WEEK, later[0]]) == [*WEEK, later[0]]
    assert "is over for 7 restore points" in noted.call_args.args[0]

    time.return_value = 2.5 * 86_400
    assert kept_after(expiry, [*WEEK, *later[:2]]) == [*WEEK[2:], *later[:2]]
    time.return_value = 7.5 * 86_400
    noted.reset_mock()
    assert kept_after(expiry, [*WEEK[2:], *later[:3]]) == later[1:3]
    noted.assert_not_called()
