"""Checks each cell of docs/operations/durability.md: guaranteed records survive, and the other cases really lose records.

The second check detects a documented guarantee that could be stronger.
"""

from __future__ import annotations

import re

import pytest

from raftkafka.settings.load import load
from raftkafka.settings.values import FlushPolicy, LogSettings
from tests.simulation.durability import BLOWS, Case, lost_records
from tests.support.paths import ROOT

PAGE = ROOT / "docs" / "operations" / "durability.md"
SEEDS = (1, 2, 3)
seeds = pytest.mark.parametrize(
    "seed", [SEEDS[0], *[pytest.param(seed, marks=pytest.mark.release) for seed in SEEDS[1:]]]
)
"""A guarantee must hold for every seed; a case without one must lose records for at least one seed."""
EVERYTHING = frozenset(BLOWS)
COLUMNS = {
    "leader killed": "kill_one",
    "all killed": "kill_all",
    "one loses power": "power_one",
    "two lose power": "power_two",
    "all lose power": "power_three",
    "leader's copy corrupted": "bit_flip",
}
"""The page's name for each failure."""

KEPT: dict[tuple[str, FlushPolicy], frozenset[str]] = {
    **{(acks, policy): frozenset() for acks in ("0", "1") for policy in FlushPolicy},
    ("all", FlushPolicy.GROUP): EVERYTHING,
    ("all", FlushPolicy.OS): EVERYTHING - {"power_two", "power_three"},
    ("all", FlushPolicy.INTERVAL): EVERYTHING - {"power_two", "power_three"},
}
"""Three replicas, min.insync.replicas=2."""

KEPT_ALONE: dict[tuple[str, FlushPolicy], frozenset[str]] = {
    **{(acks, policy): frozenset({"kill_one"}) for acks in ("0", "1", "all") for policy in FlushPolicy},
    ("all", FlushPolicy.GROUP): frozenset({"kill_one", "power_one"}),
}
"""One replica. With acks=0, this covers only the records that the node has received."""

CELLS = [(acks, policy, blow) for acks, policy in KEPT for blow in BLOWS]
CELLS_ALONE = [(acks, policy, blow) for acks, policy in KEPT_ALONE for blow in ("kill_one", "power_one")]


def named(cells: list[tuple[str, FlushPolicy, str]], kept: dict[tuple[str, FlushPolicy], frozenset[str]], yes: bool):  # type: ignore[no-untyped-def]
    chosen = [cell for cell in cells if (cell[2] in kept[cell[0], cell[1]]) is yes]
    return pytest.mark.parametrize(
        ("acks", "policy", "blow"), chosen, ids=[f"{acks}-{policy.value}-{blow}" for acks, policy, blow in chosen]
    )


@named(CELLS, KEPT, True)
@pytest.mark.parametrize("arrangement", ["full", "pair"])
@seeds
def test_kept(acks: str, policy: FlushPolicy, blow: str, arrangement: str, seed: int) -> None:
    assert lost_records(Case(acks=acks, policy=policy, blow=blow, arrangement=arrangement), seed) == []


@pytest.mark.core
def test_by_default_acks_all_survives_a_power_failure_of_every_replica() -> None:
    policy = load("node.id=1\nlog.dirs=data\n", source="test").settings.log.flush_policy
    assert lost_records(Case(acks="all", policy=policy, blow="power_three", arrangement="full"), SEEDS[0]) == []


@named(CELLS, KEPT, False)
@pytest.mark.release
def test_may_be_lost(acks: str, policy: FlushPolicy, blow: str) -> None:
    arrangement = "pair" if acks == "all" else "lonely"
    case = Case(acks=acks, policy=policy, blow=blow, arrangement=arrangement)
    assert any(lost_records(case, seed) for seed in SEEDS), case


@pytest.mark.core
@named(CELLS_ALONE, KEPT_ALONE, True)
@seeds
def test_one_replica_kept(acks: str, policy: FlushPolicy, blow: str, seed: int) -> None:
    assert lost_records(Case(acks=acks, policy=policy, blow=blow, arrangement="full", nodes=1), seed) == []


@named(CELLS_ALONE, KEPT_ALONE, False)
def test_one_replica_may_lose(acks: str, policy: FlushPolicy, blow: str) -> None:
    case = Case(acks=acks, policy=policy, blow=blow, arrangement="full", nodes=1)
    assert any(lost_records(case, seed) for seed in SEEDS), case


@pytest.mark.parametrize("policy", [FlushPolicy.INTERVAL, FlushPolicy.OS], ids=lambda policy: policy.value)
def test_an_interval_later_everything_is_synced(policy: FlushPolicy) -> None:
    pause_s = 1.5 * LogSettings().flush_interval_ms / 1000
    case = Case(acks="all", policy=policy, blow="power_one", arrangement="full", nodes=1, pause_s=pause_s)
    lost = [lost_records(case, seed) for seed in SEEDS]
    if policy is FlushPolicy.INTERVAL:
        assert not any(lost)
    else:
        assert any(lost), "without the interval nothing else syncs them in time"


@pytest.mark.core
@pytest.mark.parametrize(("replicas", "kept"), [("three replicas", KEPT), ("one replica", KEPT_ALONE)])
def test_the_page_says_what_is_tested(replicas: str, kept: dict[tuple[str, FlushPolicy], frozenset[str]]) -> None:
    _, _, section = PAGE.read_text(encoding="utf-8").partition(f"## Which failures lose records with {replicas}?\n")
    lines = [line for line in section.partition("\n## ")[0].splitlines() if line.startswith("|")]
    header, _, *rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]
    blows = [COLUMNS[cell] for cell in header[2:]]
    said = [
        ((acks, policy), frozenset(blow for blow, cell in zip(blows, row[2:], strict=True) if cell == "kept"))
        for row in rows
        for acks in re.findall(r"\w+", row[0])
        for policy in (FlushPolicy if row[1] == "any" else map(FlushPolicy, re.findall(r"\w+", row[1])))
    ]
    assert len(said) == len(kept)
    assert dict(said) == kept
