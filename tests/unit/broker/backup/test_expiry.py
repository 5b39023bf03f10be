"""A mistyped retention or a wrong clock drops no restore points at once."""

from types import SimpleNamespace
from unittest.mock import Mock

from raftkafka.broker.backup.controller.expiry import WAIT_MAX_S, Expiry
from raftkafka.model.fields import INT64_MAX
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
