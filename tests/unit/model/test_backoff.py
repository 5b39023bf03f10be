"""A delay doubles up to its limit."""

from __future__ import annotations

from random import Random

from raftkafka.model.backoff import Backoff

BACKOFF = Backoff(first_s=0.5, max_s=3.0)


def test_the_delay_doubles_from_the_first_failure_and_never_overflows():
    assert [BACKOFF.delay_s(failures) for failures in (0, 1, 2, 3, 4, 10**9)] == [0.5, 0.5, 1, 2, 3, 3]


def test_jitter_varies_the_delay_by_a_fifth():
    random = Random(1)
    delays = [BACKOFF.delay_s(2, random) for _ in range(200)]
    assert 0.8 <= min(delays) < 0.85
    assert 1.15 < max(delays) <= 1.2
