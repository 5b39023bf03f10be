"""A few seeds of the scenario `standby`, and for each of its checks a history that breaks the rule and a bug."""

from __future__ import annotations

from dataclasses import replace

import pytest

from tests.simulation.detection import Hunts
from tests.simulation.standby import checks
from tests.simulation.standby.history import (
    Agreement,
    Alarm,
    Change,
    Comparison,
    Loss,
    Request,
    Sight,
    StandbyHistory,
)
from tests.simulation.standby.mutations import HUNTS
from tests.simulation.standby.scenario import SCENARIO, scenario_of, with_standstill
from tests.simulation.standby.sites import Plot
from tests.simulation.standby.standstills import ANYWHERE, AT_THE_SOURCE, AT_THE_TARGET

# The east grants a right, the west copies it, and the east revokes it.
GRANT, REVOCATION = Request(1, "east", "r", 1, 2), Request(10, "east", "r", None, 11)
GRANTED = [Change(2, "east", "r", 1), Change(5, "west", "r", 1)]
REVOKED = [*GRANTED, Change(11, "east", "r", None)]
BACK = Change(20, "east", "r", 1)
SOUND = StandbyHistory(requests=[GRANT, REVOCATION], changes=REVOKED, agreements=[Agreement(6, "r", 1)])
UNLIKE = Comparison("once everything is calm", "west", "r", wanted=None, found=1)
STILL = Sight(100, "link", ("t", 0), missing_s=60, still_s=60, lag=5, reason=None)

WRONG = {
    "a step that does not end": ("L10", {"behind": ["a planned switch"]}),
    "a revoked right returns": ("L11", {"changes": [*REVOKED, BACK]}),
    "it returns for a moment": ("L11", {"changes": [*REVOKED, BACK, Change(21, "east", "r", None)]}),
    "it returns before the next grant": ("L11", {"changes": [*REVOKED, BACK], "requests": [GRANT, REVOCATION, Request(30, "east", "r", 1)]}),
    "a revocation has no effect": ("L11", {"changes": GRANTED}),
    "a right is lost": ("L12", {"requests": [GRANT]}),
    "a quota that was never set": ("L12", {"changes": [*REVOKED, Change(12, "west", "q", 5_000)]}),
    "the standby gets a right again that both had dropped": (
        "L12",
        {"changes": [*REVOKED, Change(12, "west", "r", None), Change(20, "west", "r", 1)], "agreements": [Agreement(15, "r", None)]},
    ),
    "the sites differ": ("L13", {"comparisons": [UNLIKE]}),
    "a name excuses only what a failover has lost": ("L13", {"comparisons": [UNLIKE._replace(is_named=True)]}),
    "a dispute without a name": ("L13", {"comparisons": [UNLIKE._replace(is_disputed=True)]}),
    "a loss without a name": ("L14", {"losses": [Loss("r", None, 1, is_named=False)]}),
    "a standstill without a reason": ("L15", {"sights": [STILL]}),
    "an unknown lag is no reason": ("L15", {"sights": [STILL._replace(lag=-1)]}),
    "no lag, and missing records": ("L16", {"sights": [STILL._replace(still_s=0, lag=0)]}),
    "a false alarm": ("L17", {"alarms": [Alarm(100, "link", 30, "a problem")]}),
    "a promoted topic is mirrored again": ("L18", {"retaken": ["t"]}),
}  # fmt: skip
ALLOWED = {
    "nothing odd": {},
    "a new grant": {"changes": [*REVOKED, BACK], "requests": [GRANT, REVOCATION, Request(19, "east", "r", 1)]},
    "a revocation without a response": {"changes": GRANTED, "requests": [GRANT, REVOCATION._replace(acknowledged_at=None)]},
    "a late copy": {"changes": [GRANTED[0], REVOKED[2], Change(12, "west", "r", 1)], "agreements": []},
    "a named dispute": {"comparisons": [UNLIKE._replace(is_disputed=True, is_named=True)]},
    "a named loss": {"losses": [Loss("r", None, 1, is_named=True)]},
    "a standstill with a reason": {"sights": [STILL._replace(lag=0, reason="the link is paused")]},
    "a slow copy": {"sights": [STILL._replace(still_s=10)]},
    "a record of a moment ago": {"sights": [STILL._replace(missing_s=2, still_s=2, lag=0)]},
    "a problem just after a fault": {"alarms": [Alarm(100, "link", 5, "a problem")]},
}  # fmt: skip
PLOTS = {
    "hide_the_copies": Plot(),
    "remove_what_the_source_lacks": Plot(),
    "hide_the_inheritance": Plot(switches=(True,)),
    "skip_the_last_rights": Plot(switches=(False,)),
    "name_no_extra_rights": Plot(switches=(True,)),
    "give_no_reasons": Plot(switches=(False,), standstill="hung_fetch"),
    "show_no_lag": Plot(switches=(False,), standstill="throttle"),
    "take_rest_for_a_standstill": Plot(switches=(False,)),
    "forget_deleted_topics": Plot(switches=(False,), hands_over_a_topic=True),
}
"""A plot in which each bug soon shows."""


@pytest.mark.parametrize("name", WRONG)
def test_a_check_reports_its_violation(name: str) -> None:
    invariant, changes = WRONG[name]
    assert {each.split(":")[0] for each in checks.violations(replace(SOUND, **changes))} == {invariant}


@pytest.mark.parametrize("name", ALLOWED)
def test_what_a_link_may_do_is_no_violation(name: str) -> None:
    assert checks.violations(replace(SOUND, **ALLOWED[name])) == []


@pytest.mark.core
def test_a_short_run_fails_over_and_switches_back() -> None:
    outcome = scenario_of(lambda _: Plot(switches=(True, False))).simulate(1, faults_s=2.0, faults=("reset",))
    assert outcome.violations == []
    assert outcome.actions["forced failovers"] == outcome.actions["planned switches"] == 1
    assert outcome.actions["revocations"]


@pytest.mark.parametrize("seed", [1, 2])
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=standby SEED={seed}: {outcome.violations}"


@pytest.mark.release
@pytest.mark.parametrize("cause", [*ANYWHERE, *AT_THE_TARGET, *AT_THE_SOURCE])
def test_each_cause_makes_a_link_stand_still_with_a_reason(cause: str) -> None:
    plot = with_standstill(Plot(switches=(False,)), cause)
    outcome = scenario_of(lambda _: plot).simulate(1, faults_s=1.0, faults=("reset",))
    assert outcome.violations == []
    assert outcome.actions[f"standstills by {cause}"]


@pytest.mark.parametrize(
    "name", [pytest.param(each, marks=[] if each == "hide_the_copies" else [pytest.mark.nightly]) for each in PLOTS]
)
def test_a_deliberate_bug_is_found(name: str) -> None:
    hunt = HUNTS.by_name[name]
    assert hunt.invariant in Hunts(scenario_of(lambda _: PLOTS[name]), hunt).detect(name, 20).invariants
