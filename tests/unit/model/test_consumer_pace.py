"""Pacing against a model of librdkafka: a queue that an application drains, and a pause whenever it is full."""

from __future__ import annotations

import pytest

from raftkafka.model.consumer_pace import DELAY_MAX_S, QUEUE_BYTES, QUEUE_RECORDS, ConsumerPace

RESPONSE_BYTES = 1_000_000
ROUND_TRIP_S = 0.001


def throughput(speed, *, paced, record_bytes=100, backoff_s=1.0):
    """The fraction of `speed` (queues per second) that an application reaches in a minute, and the longest delay."""
    records = RESPONSE_BYTES // record_bytes
    response = max(records / QUEUE_RECORDS, RESPONSE_BYTES / QUEUE_BYTES)
    pace, now, queued, taken, longest_s = ConsumerPace(0), 0, 0, 0, 0
    while now < 60:
        delay_s = pace.delay_s(records=records, size_bytes=RESPONSE_BYTES, asked_at=now, now=now) if paced else 0
        longest_s = max(longest_s, delay_s)
        queued += response
        gap_s = max(delay_s, backoff_s if queued >= 1 else ROUND_TRIP_S)
        drained = min(queued, speed * gap_s)
        now, queued, taken = now + gap_s, queued - drained, taken + drained
    return taken / now / speed, longest_s


@pytest.mark.parametrize("record_bytes", [100, 10_000])
@pytest.mark.parametrize("speed", [3, 8])
def test_a_fast_application_idles_far_less(speed, record_bytes):
    share, longest_s = throughput(speed, paced=True, record_bytes=record_bytes)
    assert throughput(speed, paced=False, record_bytes=record_bytes)[0] < 0.4
    assert share > 0.75
    assert longest_s <= DELAY_MAX_S + 1e-9


@pytest.mark.long
@pytest.mark.parametrize("record_bytes", [100, 10_000])
@pytest.mark.parametrize("speed", [0.2, 0.9, 1.1, 1.5, 14, 50])
def test_no_application_gets_slower(speed, record_bytes):
    paced, unpaced = (throughput(speed, paced=each, record_bytes=record_bytes)[0] for each in (True, False))
    assert paced >= 0.98 * unpaced


@pytest.mark.parametrize("backoff_s", [0.01, 0.5, 3])
def test_a_client_with_another_backoff_is_never_delayed(backoff_s):
    assert throughput(8, paced=True, backoff_s=backoff_s)[1] == 0
