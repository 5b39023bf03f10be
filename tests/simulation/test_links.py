"""A few seeds of the scenario `links`, and for each of its checks a history that breaks the rule."""

from __future__ import annotations

from dataclasses import replace
from struct import pack

import pytest

from raftkafka.model.api.links import MirrorState
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.simulation.links import checks
from tests.simulation.links.history import Batch, Content, Ending, Line, LinkHistory, Promotion, Read, Written
from tests.simulation.links.mutations import HUNTS
from tests.simulation.links.scenario import SCENARIO, scenario_of
from tests.simulation.links.sites import Plot
from tests.simulation.transactions.history import Ended, Outcome, TxnHistory

S = MirrorState
PLACE, OFFSETS = ("t", 0), (OFFSETS_TOPIC, 0)


def batch(offset, value, producer_id=-1, state=S.COPYING):
    return Batch(offset, offset + 1, value, ((offset, b"key", value),), producer_id, producer_id >= 0, state=state)


def marker(offset, producer_id, commits, state=S.COPYING):
    return Batch(offset, offset + 1, b"%d" % commits, (), producer_id, True, commits, state=state)


def commit(offset):
    key = pack(">hh1sh1si", 1, 1, b"g", 1, b"t", 0)
    return Batch(0, 1, b"", ((0, key, pack(">hq", 3, offset)),), at=2.0)


def logs(*batches, offset=4):
    return {
        PLACE: [Line(batches=list(batches), times=[1.0] * len(batches))],
        OFFSETS: [Line(b"", 0, [commit(offset)], [2.0])],
    }


# The source has two plain records and an aborted one. The target copies them, is promoted, and takes one of its own.
A, B, C, ABORT = batch(0, b"a"), batch(1, b"b"), batch(2, b"c", 7), marker(3, 7, commits=False)
OWN = batch(4, b"own", state=S.PROMOTED)
ALL = ((0, b"a"), (1, b"b"), (2, b"c"), (4, b"own"))
CONTENT = Content(0, 5, 5, ALL, ALL[:2] + ALL[3:])
SOUND = LinkHistory(
    source=logs(A, B, C, ABORT),
    target=logs(A, B, C, ABORT, OWN),
    promotions=[Promotion(3.0, ("t",))],
    written=[Written(PLACE, 4, (b"own",))],
    contents={PLACE: CONTENT},
    group_offsets={("g", PLACE): 4},
)
FORCED = {"promotions": [Promotion(3.0, ("t",), is_forced=True)], "contents": {}}
UNREAD = {"contents": {}}

WRONG = {
    "another record": ("L1", FORCED | {"target": logs(A, batch(1, b"x"), C, ABORT, OWN)}),
    "another timestamp": ("L1", {"target": logs(A, B._replace(content=b"later"), C, ABORT, OWN)}),
    "a gap": ("L1", FORCED | {"target": logs(A, C, ABORT, OWN)}),
    "the latest value is missing": ("L1", FORCED | {"target": logs(A, C, ABORT, OWN), "compacted": {"t"}}),
    "more than the source has committed": ("L1", FORCED | {"source": logs(A, B, C)}),
    "a copy after the promotion": ("L2", UNREAD | {"target": logs(A, B, C, ABORT, OWN, batch(5, b"d", state=S.PROMOTED))}),
    "a record stays behind": ("L3", {"source": logs(A, B, C, ABORT, batch(4, b"d"))}),
    "a config stays behind": ("L3", {"unlike": ["a config"]}),
    "an old offset": ("L4", {"group_offsets": {("g", PLACE): 3}}),
    "no offset": ("L4", {"group_offsets": {}}),
    "an offset beyond the end": ("L5", {"target": logs(A, B, C, ABORT, OWN, offset=6)}),
    "an open transaction": ("L6", FORCED | {"target": logs(A, B, C, OWN)}),
    "a stuck last stable offset": ("L6", {"contents": {PLACE: CONTENT._replace(last_stable_offset=2)}}),
    "a healthy topic stops": ("L7", {"stopped": {"t": "no reason"}}),
    "an aborted record is read": ("L8", {"reads": [Read(2.0, PLACE, True, ((2, b"c"),))]}),
    "a missed abort": (
        "L8",
        UNREAD | {"source": logs(A, B, C, ABORT, marker(4, 7, True)), "target": logs(A, B, C, marker(4, 7, True))}
        | {"compacted": {"t"}, "without_markers": {"t"}, "written": []},
    ),
    "a record is lost": ("L8", {"contents": {PLACE: CONTENT._replace(uncommitted=ALL[1:])}}),
    "a write counts as a duplicate": ("L9", {"written": [Written(PLACE, 1, (b"own",))]}),
    "a write is stored twice": ("L9", UNREAD | {"target": logs(A, B, C, ABORT, OWN, batch(5, b"own", state=S.PROMOTED))}),
    "a commit is not visible": (
        "L9",
        {"transactions": TxnHistory(ended=[Ended(5.0, 5.0, "x", "x", 1, Outcome.COMMITTED, ((0, b"own-x"),), None)])},
    ),
    "a producer id of the source": ("L9", {"new_producer_ids": [7]}),
    "a lag that stays": ("L10", {"behind": ["t"]}),
}  # fmt: skip
ALLOWED = {
    "nothing odd": {},
    "a compacted record": UNREAD | {"target": logs(B, C, ABORT, OWN), "compacted": {"t"}},
    "a deleted record": UNREAD | {"target": logs(B, C, ABORT, OWN), "deleted_below": {PLACE: 1}},
    "an abort by force": FORCED
    | {"source": logs(A, B, C, marker(3, 7, True)), "target": logs(A, B, C, marker(3, 7, False, S.FORCING), OWN)},
    "an offset beyond the source's end": {"source": logs(A, B, C, ABORT, offset=9)},
}


@pytest.mark.parametrize("name", WRONG)
def test_a_check_reports_its_violation(name: str) -> None:
    invariant, changes = WRONG[name]
    assert {each.split(":")[0] for each in checks.violations(replace(SOUND, **changes))} == {invariant}


@pytest.mark.parametrize("name", ALLOWED)
def test_what_a_link_may_do_is_no_violation(name: str) -> None:
    assert checks.violations(replace(SOUND, **ALLOWED[name])) == []


@pytest.mark.core
def test_a_short_run_copies_promotes_and_writes() -> None:
    outcome = scenario_of(lambda _: Plot(1, 1, Ending.HASTY)).simulate(1, faults_s=0.5, faults=("reset",))
    assert outcome.violations == []
    assert outcome.actions["records copied"]
    assert outcome.acknowledged


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_transaction_ends_although_the_source_has_deleted_its_marker(seed: int) -> None:
    plot = Plot(1, 1, Ending.HASTY, outlasts_retention=True)
    assert scenario_of(lambda _: plot).simulate(seed, faults_s=1.0, faults=("reset",)).violations == []


def test_a_deliberate_bug_is_found() -> None:
    assert "L1" in HUNTS.detect("copy_no_markers", 5).invariants


@pytest.mark.nightly
@pytest.mark.parametrize("seed", range(1, 7))
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=links SEED={seed}: {outcome.violations}"
