"""A wrong clock must not keep a point, and so all later garbage, beyond the retention."""

from raftkafka.storage.backup import kept_points as thinning
from raftkafka.storage.backup.names import PointId


def test_a_point_from_a_clock_that_was_ahead_expires_with_the_next_one():
    points = [PointId(number, time_ms, 0, is_complete=True) for number, time_ms in enumerate([10**9, 0, 900, 1_800], 1)]
    assert thinning.thinned(points[:3], {}, retention_ms=1_000, interval_ms=900, in_use=None) == points[:3]
    assert thinning.thinned(points, {}, retention_ms=1_000, interval_ms=900, in_use=None) == points[2:]
