"""A few seeds of the scenario `jobs`, and for each of its checks a history that breaks the rule."""

from __future__ import annotations

from collections.abc import Callable
from math import inf

import pytest

from raftkafka.model.api.share_fetch import AcknowledgeType, Caution
from raftkafka.model.errors import ErrorCode
from tests.simulation.jobs import checks
from tests.simulation.jobs.history import Attempt, Counted, Job, JobHistory, Kind, Life, Place
from tests.simulation.jobs.mutations import HUNTS
from tests.simulation.jobs.scenario import SCENARIO
from tests.simulation.shares.history import (
    Acknowledged,
    Call,
    Deletion,
    Delivered,
    Logged,
    Rules,
    Session,
    ShareHistory,
    Stored,
    Unfinished,
)

A = AcknowledgeType
SLOW = Job(Kind.SLOW, 1.0).encode()


class Story:
    """Two slow jobs are in one partition from time 1 on. Ann and Bob have one handler each."""

    def __init__(self) -> None:
        self.shares = ShareHistory(rules=Rules(limit=2), logs={0: [Logged(at=1.0, decided_at=1.0, value=SLOW)] * 2})
        self.shares.states[0].append(Stored(0.5, 1, "claim", 1, 0))
        self.ann, self.bob = [Life(name=each, concurrency=1, began_at=0.0) for each in ("ann", "bob")]
        self.history = JobHistory(shares=self.shares, lives=[self.ann, self.bob])

    def gets(self, life: Life, at: float, offset: int, number: int = 1, caution: Caution = Caution.NONE) -> None:
        self.shares.delivered.append(Delivered(_call(life, at), 0, offset, number, SLOW, caution))

    def says(self, life: Life, at: float, offset: int, kind: A) -> None:
        self.shares.acknowledged.append(
            Acknowledged(call=_call(life, at), partition=0, types={offset: kind}, code=ErrorCode.NONE)
        )

    def begins(self, life: Life, at: float, offset: int, number: int = 1, caution: Caution = Caution.NONE) -> Attempt:
        self.gets(life, at, offset, number, caution)
        attempt = Attempt(life=life, place=Place(0, offset), number=number, began_at=at, ended_at=at + 1)
        self.history.attempts.append(attempt)
        return attempt

    def does(self, life: Life, at: float, offset: int) -> None:
        self.begins(life, at, offset).has_returned = True
        self.says(life, at + 1, offset, A.ACCEPT)

    def stores(self, at: float, next_offset: int, unfinished: dict[int, Unfinished] | None = None) -> None:
        self.shares.states[0].append(Stored(at, 1, "claim", 2, next_offset, unfinished or {}))

    def found(self) -> set[str]:
        return {each.split(":")[0] for each in checks.own_violations(self.history)}


def _call(life: Life, at: float) -> Call:
    return Call(session=Session(member=life.name, host="node1"), sent_at=at, at=at)


@pytest.fixture
def story() -> Story:
    return Story()


def _drain_bob(story: Story) -> None:
    story.bob.drained_at = 1.1


def _isolate_at_bob(story: Story) -> None:
    story.gets(story.bob, 1.0, 1, caution=Caution.ALONE)
    story.says(story.bob, 1.9, 1, A.RETURN)


@pytest.mark.parametrize(
    ("change", "found"),
    [
        (lambda story: None, {"J1"}),
        (lambda story: story.gets(story.ann, 1.0, 1), {"J1"}),
        (lambda story: story.history.calm.clear(), set()),
        (lambda story: story.shares.created_at.update({0: 1.2}), set()),
        (_drain_bob, set()),
        (_isolate_at_bob, set()),
    ],
    ids=["at the broker", "in a busy worker", "during faults", "in a new partition", "in a deploy", "as a suspect"],
)
def test_a_job_waits_while_a_worker_is_free(story: Story, change: Callable[[Story], None], found: set[str]) -> None:
    story.history.calm.append((0.0, inf))
    change(story)
    story.does(story.ann, 1.0, 0)
    story.does(story.ann, 2.0, 1)
    story.stores(2.1, 1)
    story.stores(3.1, 2)
    assert story.found() == found


@pytest.mark.parametrize(
    ("is_deleted", "counted", "found"),
    [
        (False, Counted(), {"J2"}),
        (True, Counted(), {"J3"}),
        (True, Counted(given_up=2), {"J3"}),
        (True, Counted(expired=3), {"J3"}),
        (True, Counted(expired=2), set()),
    ],
)
def test_jobs_end_without_a_handler(story: Story, is_deleted: bool, counted: Counted, found: set[str]) -> None:
    story.shares.deletions += [Deletion(1.5, 0, 2)] * is_deleted
    story.stores(2.0, 2)
    story.history.counted[0] = counted
    assert story.found() == found


@pytest.mark.parametrize(("given_up", "found"), [(0, {"J3"}), (1, set()), (2, {"J3"})])
def test_a_rejected_job_is_counted_once(story: Story, given_up: int, found: set[str]) -> None:
    story.begins(story.ann, 1.0, 0)
    story.says(story.ann, 2.0, 0, A.REJECT)
    story.stores(2.1, 1)
    story.history.counted[0] = Counted(given_up=given_up)
    assert story.found() == found


def test_a_job_is_accepted_although_its_handler_has_failed(story: Story) -> None:
    story.begins(story.ann, 1.0, 0)
    story.says(story.ann, 2.0, 0, A.ACCEPT)
    story.stores(2.1, 1)
    assert story.found() == {"J2"}


@pytest.mark.parametrize(
    ("concurrency", "offset", "caution", "found"),
    [
        (1, 1, Caution.NONE, {"J4"}),
        (2, 0, Caution.NONE, {"J4"}),
        (2, 1, Caution.ALONE, {"J4"}),
        (2, 1, Caution.NONE, set()),
    ],
    ids=["too many", "the same job", "a suspect", "another job"],
)
def test_a_second_handler_starts(
    story: Story, concurrency: int, offset: int, caution: Caution, found: set[str]
) -> None:
    story.ann.concurrency = concurrency
    story.begins(story.ann, 1.0, 0)
    story.begins(story.ann, 1.5, offset, caution=caution)
    assert story.found() == found


@pytest.mark.parametrize(("at", "offset", "is_wrong"), [(5.9, 1, True), (6.0, 1, False), (6.0, 0, True)])
def test_after_five_hold_times_another_job_may_start(story: Story, at: float, offset: int, is_wrong: bool) -> None:
    story.begins(story.ann, 1.0, 0).ended_at = 10.0
    story.begins(story.ann, at, offset)
    assert ("J4" in story.found()) == is_wrong


@pytest.mark.parametrize(
    ("kinds", "found"), [([], {"J5"}), ([A.RELEASE], {"J5"}), ([A.START, A.RETURN], {"J5"}), ([A.START], set())]
)
def test_a_job_that_has_never_run_comes_with_a_second_count(story: Story, kinds: list[A], found: set[str]) -> None:
    story.gets(story.ann, 1.0, 0)
    for kind in kinds:
        story.says(story.ann, 1.1, 0, kind)
    story.begins(story.bob, 2.0, 0, number=2)
    assert story.found() == found


@pytest.mark.parametrize(("last_killer", "found"), [(Place(0, 1), {"J6"}), (None, set())])
def test_a_healthy_job_is_lost_with_two_workers(story: Story, last_killer: Place | None, found: set[str]) -> None:
    for life, number, killer in ((story.ann, 1, Place(0, 1)), (story.bob, 2, last_killer)):
        life.ended_at, life.killer = story.begins(life, 2.0 * number, 0, number).ended_at, killer
    story.stores(3.1, 1, {0: Unfinished(1)})
    story.stores(5.1, 1)
    assert story.found() == found


@pytest.mark.parametrize("seed", [1, *[pytest.param(each, marks=pytest.mark.nightly) for each in range(2, 9)]])
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=jobs SEED={seed}: {outcome.violations}"
    assert outcome.acknowledged


@pytest.mark.timeout(1_200)  # many seeds, on a machine that may be busy
@pytest.mark.parametrize("name", ["assign_as_kafka_does", "leave_expired_jobs_uncounted"])
def test_a_deliberate_bug_is_found(name: str) -> None:
    assert HUNTS.detect(name, 40).seeds is not None
