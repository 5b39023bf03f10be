"""The benchmark of tasks runs from end to end, at a small size. Times are not judged here."""

from __future__ import annotations

import pytest

from benchmarks.tasks.__main__ import measured
from benchmarks.tasks.backlog import cost_of
from benchmarks.tasks.libraries import LIBRARIES, MISSING

pytestmark = [pytest.mark.nightly, pytest.mark.skipif(MISSING is not None, reason=str(MISSING))]


@pytest.mark.parametrize("library", LIBRARIES, ids=lambda each: f"{each.name}-{each.is_synced}")
def test_each_library_does_all_its_jobs(library):
    assert all(each > 0 for each in measured(library, scale=0.02))


def test_the_jobs_of_a_backlog_are_found_cancelled_and_run():
    assert all(each > 0 for each in cost_of(100))
