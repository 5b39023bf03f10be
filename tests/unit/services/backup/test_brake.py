"""Compaction stays behind the backup, but never waits long for it."""

from types import SimpleNamespace

import pytest

from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.services.backup.leader.compaction_brake import BRAKE_S, Brake

TIMEOUT_S = 100


@pytest.fixture
def clock():
    return SimpleNamespace(now=1.0)


@pytest.fixture
def brake(clock):
    return Brake(lambda: clock.now, TIMEOUT_S)


def test_compaction_stays_below_the_cut_before_the_last(brake):
    limits = [brake()]
    for end in (10, 20, 30, 5):
        brake.cut(end)
        limits.append(brake())
    assert limits == [INT64_MAX, 10, 10, 20, 5]


def test_compaction_goes_on_when_the_controller_is_silent(brake, clock):
    brake.cut(10)
    clock.now += TIMEOUT_S - 1
    brake.renew()
    clock.now += TIMEOUT_S - 1
    assert brake() == 10
    clock.now += 1
    assert brake() == INT64_MAX
    brake.cut(50)
    assert brake() == 50


def test_a_reader_stops_compaction_for_a_limited_time(brake, clock):
    brake.cut(10)
    brake.readers[3] = clock.now
    assert brake() == 0
    clock.now += BRAKE_S
    assert (brake(), brake.readers) == (10, {})
