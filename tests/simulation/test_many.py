"""Runs of many seeds: failures in any process are reported at once and counted."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.simulation import many
from tests.simulation.__main__ import main
from tests.simulation.many import Plan, run_many
from tests.simulation.run import Outcome
from tests.simulation.scenarios import SCENARIOS

SOUND = Outcome(
    seed=0,
    violations=[],
    hash=7,
    story=[],
    faults={"kill": 2},
    acknowledged=10,
    unacknowledged=1,
    read=20,
    stranded=False,
    virtual_s=50.0,
    real_s=0.1,
)


def pretend(plan: Plan, seed: int) -> Outcome:
    if seed == 5:
        raise AssertionError("the world stands still")
    violations = ["I1: lost"] if seed == 3 else []
    return replace(SOUND, seed=seed, violations=violations)


@pytest.mark.parametrize("jobs", [1, 2])
def test_the_report_counts_all_and_names_the_failed(tmp_path, capfd, monkeypatch, jobs):
    monkeypatch.setattr(many, "simulate", pretend)
    plan = Plan(seeds=range(1, 41), jobs=jobs, faults_s=12.0, faults=("kill", "cut"))
    path = tmp_path / "report.json"
    assert run_many(plan, report_to=path) == 1
    report = json.loads(path.read_text())
    assert report["seeds"] == 40
    assert report["records_acknowledged"] == 390
    assert report["records_read"] == 780
    assert report["virtual_seconds"] == 39 * 50
    assert report["faults_injected"] == {"kill": 78}
    assert [each["seed"] for each in report["failures"]] == [3, 5]
    assert (
        report["failures"][0]["replay"]
        == "python -m tests.simulation --scenario cluster --seed 3 --seconds 12 --faults kill,cut"
    )
    assert "the world stands still" in report["failures"][1]["violations"][0]
    told = capfd.readouterr().out
    assert "seed 3: 1 violations" in told
    assert "--seed 5 --seconds 12" in told


def test_without_a_failure_the_exit_status_is_0(capfd, monkeypatch):
    monkeypatch.setattr(many, "simulate", pretend)
    assert run_many(Plan(seeds=range(10, 20))) == 0
    assert "10 seeds, 0 failed" in capfd.readouterr().out


def test_a_seed_that_never_ends_is_a_failure(monkeypatch):
    def spin(plan: Plan, seed: int) -> Outcome:
        while True:
            pass

    monkeypatch.setattr(many, "simulate", spin)
    monkeypatch.setattr(many, "PROCESSOR_S_MAX", 0.1)
    outcome = many._guarded(Plan(seeds=range(0)), 9)
    assert "more than 0.1 s" in outcome.violations[0]


def test_all_runs_every_scenario_although_one_fails(tmp_path, monkeypatch):
    monkeypatch.setattr(many, "simulate", lambda plan, seed: pretend(plan, 3 if plan.scenario == "groups" else seed))
    assert main(["--scenario", "all", "--seeds", "1", "--report", str(tmp_path / "of.json")]) == 1
    reports = [json.loads((tmp_path / f"of-{name}.json").read_text()) for name in SCENARIOS]
    assert [each["replay"] for report in reports for each in report["failures"]] == [
        "python -m tests.simulation --scenario groups --seed 3"
    ]


def test_every_scenario_is_listed():
    defined = [each for each in Path(__file__).parent.rglob("*.py") if "\nSCENARIO = " in each.read_text()]
    assert len(defined) == len(SCENARIOS)
