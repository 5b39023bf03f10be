"""Background work makes a cluster unhealthy, is told once, and never keeps a node from stopping."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.model.api.node_files import CheckNodeFilesResponse, FileProblem
from raftkafka.model.api.problems import DescribeProblemsResponse, NodeProblem
from raftkafka.model.risks import Action, Assessment, Risk, RiskKind

SOUND = Assessment(risks=(), by_node={1: (), 2: ()})
LINK = NodeProblem(
    node_id=2,
    task="link follower",
    symptom="error",
    subjects=("east",),
    count=3,
    cause="no {route}",
    age_ms=54_000,
    action="check_link",
)


def kinds(described, *known):
    found = replace(SOUND, risks=known).with_problems(described)
    assert [found.verdict(node) for node in (1, 2)] == ["safe", "safe"]
    return [each.kind for each in found.risks]


def only(problem):
    return DescribeProblemsResponse(problems=(problem,))


def test_a_problem_has_its_node_subject_age_cause_and_remedy():
    (risk,) = SOUND.with_problems(only(LINK)).risks
    assert risk.summary == "Background work fails on node 2: link follower (east and 2 more), for 54.0 s: no {route}"
    assert "rk link status" in risk.remedy


@pytest.mark.parametrize("action", [*Action, "of_a_later_release"])
def test_every_action_has_a_remedy(action):
    assert SOUND.with_problems(only(replace(LINK, action=action))).risks[0].remedy


def test_a_silent_node_is_unknown_unless_another_risk_says_why():
    silent = DescribeProblemsResponse(silent=(2,))
    down = Risk(kind=RiskKind.NODE_DOWN, action=Action.START_NODES, waits_for=(2,))
    assert kinds(silent) == kinds(None) == ["work_unchecked"]
    assert kinds(silent, down) == ["node_down"]


@pytest.mark.parametrize(
    ("kind", "action"), [(RiskKind.STORE_FAILING, Action.CHECK_STORE), (RiskKind.BACKUP_OLD, Action.CHECK_BACKUP)]
)
def test_an_error_with_a_risk_of_its_own_is_told_once(kind, action):
    known = Risk(kind=kind, action=action, waits_for=(2,))
    error = replace(LINK, action=action.value)
    assert kinds(only(error), known) == [kind]
    assert kinds(only(error)) == ["work_failing"]
    assert kinds(only(replace(error, symptom="stall")), known) == [kind, "work_stalled"]


def test_the_remedy_of_a_valid_new_file_is_a_restart():
    files = CheckNodeFilesResponse(problems=(FileProblem(node_id=2, text="why", prevents_restart=False),))
    assert SOUND.with_files(files).risks[0].remedy.startswith("Restart node 2 when")
