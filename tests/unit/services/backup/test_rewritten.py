"""Which extents of a trail are uploaded again."""

import pytest

from raftkafka.model.api.backup_steps import CutLog
from raftkafka.services.backup.controller.extent_merge import AGE_S, extents_to_rewrite
from raftkafka.storage.backup.trail import OWN_BYTES, Trail
from tests.unit.storage.backup.trails import row

OWN = OWN_BYTES


def span(sizes, *, now_s=0, reach=0, log_bytes=None):
    """The extents below OWN share their objects. All were written at time 0."""
    rows = b"".join([row(10 * at, size=size, is_shared=size < OWN) for at, size in enumerate(sizes)])
    ends = {"start": 0, "end": 10 * len(sizes)}
    size = sum(sizes) if log_bytes is None else log_bytes
    log = CutLog(topic_id=bytes(16), partition=0, leader_epoch=0, last_epoch=0, reach=reach, size_bytes=size, **ends)
    return list(extents_to_rewrite(Trail(**ends, is_whole=True, rows=rows), log, now_s))


@pytest.mark.parametrize(
    ("sizes", "merged"),
    [
        ([100] * 3, []),
        ([100] * 4, [0, 1, 2, 3]),
        ([1_000, 100, 100, 100, 100], [1, 2, 3, 4]),
        ([OWN // 2] * 2, [0, 1]),
        ([OWN] * 9, []),
        ([100, 100, OWN, 100, 100], []),
        ([100, OWN, 100, 100, 100, 100, OWN], [2, 3, 4, 5]),
    ],
)
def test_small_neighbors_are_merged_once_they_add_up(sizes, merged):
    assert span(sizes) == merged


def test_extents_leave_their_shared_objects_after_a_day():
    assert span([OWN, 100, OWN, OWN], now_s=AGE_S - 1) == []
    assert span([OWN, 100, OWN, OWN], now_s=AGE_S) == [1, 2]
    assert span([OWN, OWN], now_s=AGE_S) == []


def test_compacted_extents_are_replaced_only_all_together():
    assert span([100] * 6, reach=20) == [2, 3, 4, 5]
    assert span([100] * 6, reach=21) == []
    assert span([100] * 6, reach=21, now_s=AGE_S) == list(range(6))


def test_a_compacted_log_is_copied_anew_at_half_its_size_or_after_a_day():
    assert span([OWN] * 4, reach=30, log_bytes=OWN) == [0, 1, 2, 3]
    assert span([OWN] * 4, reach=30, log_bytes=3 * OWN) == []
    assert span([OWN] * 4, reach=30, log_bytes=3 * OWN, now_s=AGE_S) == [0, 1, 2, 3]
    assert span([OWN] * 4, reach=30, now_s=AGE_S) == []
