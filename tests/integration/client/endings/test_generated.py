"""In generated programs, the consumer commits exactly the records that are done."""

from __future__ import annotations

import pytest

from tests.integration.client.endings.drawing import draw
from tests.integration.client.endings.outcomes import Outcome, outcomes_of
from tests.support.example_counts import examples
from tests.support.plugins.seeds import SEED
from tests.support.release import RELEASE_0_6_0, release

pytestmark = pytest.mark.timeout(1800)


def test_no_commit_passes_a_record_that_is_not_done():
    outcomes = outcomes_of(draw(SEED, examples(1_000)))
    for check in (Outcome.passed, Outcome.repeated, Outcome.left_out):
        problems = [f"{found}: {each}" for each in outcomes if (found := check(each))]
        assert not problems, f"{check.__name__} in {len(problems)} of {len(outcomes)}:\n" + "\n".join(problems[:3])
    assert sum(any(map(any, each.histories)) for each in outcomes) > len(outcomes) / 3


@pytest.mark.nightly
def test_the_check_finds_the_faults_of_an_earlier_release():
    assert any(each.passed() for each in outcomes_of(draw(1, 100), release(RELEASE_0_6_0).python))
