"""Generated programs keep the promises of the client's guide, and differ from a release only where that release failed."""

from __future__ import annotations

import pytest

from tests.integration.client.endings.generated import POLLS, Program
from tests.integration.client.endings.outcomes import draw, outcomes_of, violations
from tests.support.example_counts import examples
from tests.support.plugins.seeds import SEED
from tests.support.release import RELEASE_0_4_0, RELEASE_0_5_0, release

pytestmark = pytest.mark.timeout(1800)

PROGRAMS = draw(SEED, examples(1_000))
READS = {RELEASE_0_4_0: POLLS, RELEASE_0_5_0: (*POLLS, "run", "run in threads")}
"""The ways to read that each release has."""


@pytest.fixture(scope="module")
def today():
    return outcomes_of(PROGRAMS)


@pytest.fixture(scope="module", params=list(READS), ids=["0.4.0", "0.5.0"])
def earlier(request):
    programs = [each for each in PROGRAMS if each.reads in READS[request.param]]
    return outcomes_of(programs, release(request.param).python)


def assert_none(problems: list[str], count: int) -> None:
    assert not problems, f"{len(problems)} of {count} programs, such as:\n" + "\n".join(problems[:3])


def repeats_failed_task(outcome) -> bool:
    """A task has committed on its way out with an exception, and no read follows. Since 0.5.0, its records come again."""
    *_, last, end = [None, *outcome.events]
    return end == ["ends"] and last[::2] == ["commits", "at the next read"] and not outcome.lost


def test_commits_are_final_and_run_and_batch_commit_only_inputs_with_outputs(today):
    assert_none([f"{found}: {each}" for each in today.values() if (found := violations(each))], len(today))
    assert any(each.final and each.of_kind("raises") for each in today.values())


@pytest.mark.release
def test_a_program_differs_from_a_release_only_where_that_has_lost_or_repeated_a_record(today, earlier):
    different = [(old, today[name]) for name, old in earlier.items() if old != today[name]]
    print(f"{len(different)} of {len(earlier)} programs differ")
    unexplained = [(old, new) for old, new in different if not (old.lost or old.repeated or repeats_failed_task(new))]
    assert_none([f"{old}\ntoday: {new}" for old, new in unexplained], len(earlier))


@pytest.mark.release
def test_a_program_skips_no_more_than_in_a_release_except_what_it_has_committed_itself(today, earlier):
    pairs = [(old, today[name]) for name, old in earlier.items()]
    worse = [(old, new) for old, new in pairs if new.skipped - old.skipped - set(range(new.final))]
    assert_none([f"{old}\ntoday: {new}" for old, new in worse], len(earlier))


@pytest.mark.release
def test_the_checks_find_the_faults_of_the_releases(earlier):
    found = {each for outcome in earlier.values() for each in violations(outcome)}
    assert found >= {"a committed offset has fallen", "what the program has committed is processed again"}


def test_a_refused_commit_in_a_finally_block_skips_nothing_later():
    """The commit meets a lost output. The program catches that error, and polls again."""
    program = Program(
        name="refused",
        reads="poll",
        size=4,
        reads_in="a function",
        commits="in finally",
        auto_commit_ms=60_000,
        sends="unawaited",
        catches="each read",
        stops="async with",
        faults={"output 0": "refused", "after the bill 1": "error"},
    )
    outcome = outcomes_of([program])["refused"]
    assert outcome.of_kind("reads")[:2] == [[[0, 1, 2, 3]]] * 2
    assert outcome.skipped == set()
