"""The scenario `schedules` and its stories, and for each of its checks a history that breaks the rule."""

from __future__ import annotations

import pytest

from tests.simulation.schedules import checks, stories
from tests.simulation.schedules.history import Append, Cancellation, Fate, ScheduleHistory, Sent
from tests.simulation.schedules.mutations import HUNTS
from tests.simulation.schedules.scenario import SCENARIO

TARGET_ID, DELETED_ID = b"t" * 16, b"d" * 16
NEVER = {"appends": [], "copies": []}


@pytest.mark.parametrize(
    ("changes", "found"),
    [
        ({}, set()),
        ({"fate": Fate.UNCOMMITTED}, {"D1"}),
        ({"fate": Fate.UNCOMMITTED, **NEVER}, set()),
        ({"copies": [b"value"] * 2, "fate": Fate.UNKNOWN}, {"D2"}),
        ({"copies": [b"another"]}, {"D2"}),
        ({"copies": []}, {"D2"}),
        ({"copies": [], "appends": [Append(DELETED_ID, 100)]}, set()),
        ({"fate": Fate.UNKNOWN, **NEVER}, set()),
        ({"cancellation": Cancellation.CONFIRMED}, {"D3"}),
        ({"cancellation": Cancellation.UNKNOWN, **NEVER}, set()),
        ({"denied_ms": 99}, {"D3"}),
        ({"denied_ms": 100}, set()),
        ({"deleted": ("node1", 99)}, {"D4"}),
        ({"deleted": ("node1", 101)}, set()),
        ({"fate": Fate.FORBIDDEN, **NEVER}, {"D5"}),
        ({"fate": Fate.FORBIDDEN, "offset": None}, {"D5"}),
        ({"fate": Fate.MALFORMED, **NEVER}, {"D6"}),
        ({"fate": Fate.MALFORMED, "offset": None, **NEVER}, set()),
        ({"due_ms": 101}, {"D7"}),
        ({"appends": [Append(TARGET_ID, 100, is_from_closed_schedule=True)]}, {"D8"}),
        ({"is_dropped": True}, {"D9"}),
        ({"is_dropped": True, **NEVER}, set()),
    ],
)
def test_a_history_is_judged(changes: dict, found: set[str]) -> None:
    sound = {"key": b"key", "value": b"value", "due_ms": 100, "fate": Fate.ACKNOWLEDGED, "offset": 0}
    sent = Sent(**sound | {"appends": [Append(TARGET_ID, 100)], "copies": [b"value"]} | changes)
    history = ScheduleHistory(sent={sent.key: sent}, deleted_targets={DELETED_ID}, is_complete=True)
    assert {each.split(":")[0] for each in checks.violations(history)} == found


def test_a_note_in_the_target_is_a_violation() -> None:
    assert checks.violations(ScheduleHistory(strangers=[b"taken"])) == ["D2: the target has the unknown key b'taken'"]


@pytest.mark.parametrize("seed", [1, *[pytest.param(each, marks=pytest.mark.nightly) for each in range(5, 9)]])
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=schedules SEED={seed}: {outcome.violations}"
    assert outcome.read
    assert outcome.actions["records past retention"]


@pytest.mark.parametrize("name", ["STANDBY", "UNFINISHED_RESTORE", "DELIVERY_WITHIN_CUT"])
def test_the_record_of_a_story_arrives_once(name: str) -> None:
    outcome = getattr(stories, name).simulate(1)
    assert (outcome.violations, outcome.read) == ([], 1)


@pytest.mark.timeout(1_200)  # many seeds, on a machine that may be busy
@pytest.mark.parametrize(
    "name",
    ["retain_only_on_the_leader", "deliver_on_a_standby", "deliver_during_a_restore", "cut_a_schedule_with_its_target"],
)
def test_a_deliberate_bug_is_found(name: str) -> None:
    assert HUNTS.detect(name, 10).seeds is not None
