"""`--at` chooses by time, also among restore points from a wrong clock."""

from raftkafka.services.backup.controller.point_choice import choose_point
from raftkafka.storage.backup.names import PointId


def test_a_later_point_from_a_clock_that_was_behind_is_not_taken_for_an_early_one():
    times_ms = [1_000, 2_000, 3_000, 500]
    points = [
        PointId(number=number, time_ms=time_ms, token=0, is_complete=True) for number, time_ms in enumerate(times_ms)
    ]
    assert choose_point(points, 2_500) == points[1]
    assert choose_point(points, 500) == points[3]
    assert choose_point(points, -1) == points[3]
