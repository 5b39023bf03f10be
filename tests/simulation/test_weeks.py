"""Tests that each check of the scenario `weeks` can fail, and that its seeds reach what it is about."""

from __future__ import annotations

import pytest

from raftkafka.record.header import CONTROL, TRANSACTIONAL, BatchHeader
from raftkafka.record.iterate import Record
from tests.simulation.weeks import checks
from tests.simulation.weeks.calendar import WEEK_MS
from tests.simulation.weeks.checks import Batch, Findings
from tests.simulation.weeks.model import ACCOUNTS, EVENTS, Kept, Model, Written
from tests.simulation.weeks.mutations import HUNTS
from tests.simulation.weeks.scenario import SCENARIO
from tests.simulation.weeks.site import ABSENCES

pytestmark = pytest.mark.timeout(1_200)  # several seeds, on a machine that may be busy

MARKER = TRANSACTIONAL | CONTROL
LATER_MS = 100
PATHS = {
    *ABSENCES,
    "copies disturbed",
    "departures in a transaction",
    "internal replicas compared",
    "nodes made leader",
    "offsets in transactions",
    "reads from the store",
    "restores",
    "shared records accepted",
    "steady weeks without a node",
    "tombstones",
    "topics created again",
    "transactions aborted",
    "transactions left open",
}


def batch(
    offset: int,
    *pairs: tuple[bytes, bytes | None],
    flags: int = 0,
    producer: int = -1,
    epoch: int = 0,
    time_ms: int = 0,
) -> Batch:
    header = BatchHeader(offset, 49, epoch, 2, 0, flags, 0, time_ms, time_ms, producer, 0, 0, len(pairs))
    return Batch(header, [Record(offset, time_ms, key, value, ()) for key, value in pairs])


def marker(offset: int, producer: int) -> Batch:
    return batch(offset, (b"commit", b""), flags=MARKER, producer=producer)


def rules(findings: Findings) -> set[str]:
    return {rule for rule, _ in findings}


def model_of(topic: str, *pairs: tuple[bytes, bytes | None]) -> Model:
    model = Model(aborted={b"aborted"})
    model.committed[topic] = [Written(topic, offset, *pair, 0) for offset, pair in enumerate(pairs)]
    return model


@pytest.mark.core
def test_a_compacted_log_has_exactly_the_last_committed_values() -> None:
    model = model_of(ACCOUNTS, (b"a", b"1"), (b"b", b"2"), (b"a", b"3"), (b"b", None))
    last = batch(2, (b"a", b"3"))
    assert not rules(checks.compacted_log([last, marker(4, 7)], model))
    assert not rules(checks.compacted_log([batch(1, (b"b", b"2")), last, batch(3, (b"b", None))], model))
    hidden, outdated, undeleted = [], [batch(0, (b"a", b"1"))], [batch(1, (b"b", b"2")), last]
    for wrong in (hidden, outdated, undeleted, [batch(0, (b"a", b"aborted")), last]):
        assert rules(checks.compacted_log(wrong, model)) == {checks.VALUES}


@pytest.mark.core
def test_a_log_has_its_committed_records_until_retention_ends() -> None:
    model, log = model_of(EVENTS, (b"a", b"1"), (b"a", b"2")), [batch(0, (b"a", b"1")), batch(1, (b"a", b"2"))]
    assert not rules(checks.retained_log(log, 0, model, EVENTS, 0))
    assert not rules(checks.retained_log(log[1:], 1, model, EVENTS, WEEK_MS))
    assert rules(checks.retained_log(log[1:], 1, model, EVENTS, WEEK_MS - 1)) == {checks.RECORDS}
    assert rules(checks.retained_log(log[1:], 0, model, EVENTS, WEEK_MS)) == {checks.RECORDS}
    assert rules(checks.retained_log([*log, batch(2, (b"a", b"aborted"))], 0, model, EVENTS, 0)) == {checks.RECORDS}
    assert not rules(checks.trimmed_log(log, 2 * WEEK_MS))
    assert rules(checks.trimmed_log(log, 2 * WEEK_MS + 1)) == {checks.LEFTOVERS}


@pytest.mark.core
def test_only_a_data_batch_may_be_empty() -> None:
    assert not rules(checks.whole_markers([batch(0), marker(1, 7)]))
    assert rules(checks.whole_markers([batch(0, flags=MARKER)])) == {checks.EMPTY_MARKERS}


@pytest.mark.core
@pytest.mark.parametrize(
    ("log", "is_clean"),
    [
        ([batch(1, epoch=1)], True),
        ([batch(1, (b"a", b"1"), flags=TRANSACTIONAL, producer=7), marker(2, 7)], True),
        ([batch(1, producer=7, time_ms=LATER_MS)], True),
        ([batch(1, producer=7)], False),
        ([marker(1, 7)], False),
        ([batch(1, (b"a", b"1"), flags=TRANSACTIONAL, producer=7), marker(2, 7), marker(3, 7)], False),
        ([batch(1, (b"a", None))], False),
        ([batch(1, (b"a", b"1"), epoch=1), batch(2, (b"a", b"2"), epoch=1)], False),
    ],
)
def test_only_last_values_their_markers_and_epochs_stay(log: list[Batch], is_clean: bool) -> None:
    log = [batch(0), *log]
    assert rules(checks.cleaned_log(log, log, LATER_MS)) == (set() if is_clean else {checks.LEFTOVERS})


@pytest.mark.core
def test_a_coordinator_answers_what_it_has_acknowledged_until_that_expires() -> None:
    kept = {"group": Kept(5, 0)}
    assert not rules(checks.answers({"group": 5}, kept, WEEK_MS))
    assert rules(checks.answers({"group": 4}, kept, WEEK_MS)) == {checks.COORDINATORS}
    assert rules(checks.answers({"group": 5, "other": 3}, kept, 0, {3})) == {checks.OLD_OFFSETS}
    assert rules(checks.answers({}, kept, WEEK_MS - 1)) == {checks.COORDINATORS}
    assert rules(checks.expired(kept, 1)) == {checks.LEFTOVERS}
    assert not rules(checks.answers({}, kept, WEEK_MS))
    assert not rules(checks.expired(kept, 1))
    assert rules(checks.answers({"group": 5}, kept, WEEK_MS)) == {checks.COORDINATORS}


@pytest.mark.core
def test_an_accepted_record_is_not_delivered_again() -> None:
    assert not rules(checks.delivered_once({2, 3}, {1}))
    assert rules(checks.delivered_once({1, 2}, {1})) == {checks.SHARES}


@pytest.mark.core
def test_sizes_may_swing_but_not_grow() -> None:
    assert not rules(checks.level([{"log": 900 + week % 2 * 4_000} for week in range(9)]))
    assert not rules(checks.level([{"log": each} for each in (100, 247, 100, 247, 247, 247)]))
    assert rules(checks.level([{"log": 900 + week * 61} for week in range(9)])) == {checks.GROWTH}
    assert rules(checks.level([{"log": week * 100 + week % 2 * 4_000} for week in range(9)])) == {checks.GROWTH}
    assert not rules(checks.renewed_store(["x/owner", "x/1"], ["x/owner", "x/2"]))
    assert rules(checks.renewed_store(["x/1"], ["x/1", "x/2"])) == {checks.LEFTOVERS}


@pytest.mark.nightly
def test_the_seeds_reach_each_path() -> None:
    lacking = set(PATHS)
    for seed in range(1, 60):
        outcome = SCENARIO.simulate(seed)
        assert not outcome.violations, f"make sim SCENARIO=weeks SEED={seed}"
        if not (lacking := lacking - {*outcome.actions, *outcome.faults}):
            return
    pytest.fail(f"no seed has {lacking}")


@pytest.mark.nightly
def test_a_deliberate_bug_is_found() -> None:
    """`make sim-bugs` searches for the others."""
    assert HUNTS.detect("continue_after_missed_tombstones").seeds is not None
