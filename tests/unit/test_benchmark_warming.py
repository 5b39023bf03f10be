"""The warm-up of the comparisons with Apache Kafka."""

from itertools import count

from benchmarks.warming import RUNS_MAX, TIME_MAX_S, WarmUp, warm


def warmed(runs, step_s=0.0):
    return warm(iter(runs).__next__, now=count(0, step_s).__next__)


def test_a_broker_that_is_warm_at_once_takes_three_runs():
    assert warmed([(1.0,), (1.02,), (0.99,)]) == WarmUp(3, settled=True)


def test_the_runs_of_a_cold_jvm_do_not_count():
    assert warmed([(1 / rate,) for rate in (1_071, 2_106, 2_771, 2_900, 2_890)]) == WarmUp(5, settled=True)


def test_one_slow_run_does_not_end_the_warm_up():
    assert warmed([(cost,) for cost in (10, 7, 8, 5, 5, 5)]) == WarmUp(6, settled=True)


def test_every_figure_has_to_settle():
    assert warmed([(1, cpu_s) for cpu_s in (9, 6, 3, 3, 3)]) == WarmUp(5, settled=True)


def test_the_warm_up_is_bounded_and_says_so():
    improving = [(0.8**run,) for run in range(100)]
    assert warmed(improving) == WarmUp(RUNS_MAX, settled=False)
    assert warmed(improving, step_s=TIME_MAX_S / 2) == WarmUp(4, settled=False)
