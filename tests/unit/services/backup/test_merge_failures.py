"""Merges that keep failing are a problem of the node."""

from raftkafka.broker.jobs.problems import Problems
from raftkafka.services.backup.controller.extent_merge import FAILURES_MIN, PROBLEM, MergeFailures


async def test_failed_merges_in_a_row_are_a_problem_until_one_succeeds():
    failures = MergeFailures()
    problems = failures._problems = Problems(lambda: 0.0)
    for _ in range(FAILURES_MIN):
        assert problems.get(PROBLEM) is None
        failures.note("t-0 cannot be saved")
    assert "t-0 cannot be saved" in problems.get(PROBLEM).causes[0]
    failures.note(None)
    assert problems.get(PROBLEM) is None
