"""Frozen lists: which changes break users, which do not, and what `accept` takes."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from tests.compatibility import facts, lists
from tests.compatibility.lists import FrozenList, complaint

FIRST = {
    "rk copy": "command",
    "rk copy --to": "text",
    "rk copy --to default": "none",
    "Copier.copy": "method",
    "Copier.copy(to)": "required argument 1: str",
}


@pytest.fixture
def frozen(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FrozenList:
    """A list with the facts of `FIRST`."""
    monkeypatch.setattr(lists, "_FOLDER", tmp_path)
    monkeypatch.setattr(lists, "ROOT", tmp_path)
    found = FrozenList(name="made-up", head="Made up", effect="scripts fail", read=lambda: iter(FIRST.items()))
    assert found.accept(found.present()) == len(FIRST)
    assert complaint(found, FIRST) == ""
    return found


def test_a_removed_fact_is_reported_with_its_effect(frozen: FrozenList) -> None:
    found = complaint(frozen, {name: value for name, value in FIRST.items() if name != "rk copy --to"})
    assert "removed:  rk copy --to (text)" in found
    assert "Effect: scripts fail." in found


def test_a_changed_default_is_reported_with_both_values(frozen: FrozenList) -> None:
    found = complaint(frozen, {**FIRST, "rk copy --to default": "here"})
    assert "changed:  rk copy --to default: 'none' is now 'here'" in found


@pytest.mark.parametrize(
    ("name", "value"),
    [("rk copy --from", "required text"), ("Copier.copy(how)", "required by name: str")],
)
def test_a_new_requirement_for_existing_callers_is_a_break(frozen: FrozenList, name: str, value: str) -> None:
    present = {**FIRST, name: value}
    assert f"required: {name}" in complaint(frozen, present)
    assert frozen.accept(present) == 0
    assert f"required: {name}" in complaint(frozen, present)


def test_an_addition_is_reported_with_the_command_that_accepts_it(frozen: FrozenList) -> None:
    present = {**FIRST, "rk copy --fast": "flag", "rk move": "command", "rk move argument 1": "required text"}
    found = complaint(frozen, present)
    assert found.startswith("Nothing is broken")
    assert "rk copy --fast (flag)" in found
    assert lists.ACCEPT in found
    assert frozen.accept(present) == 3
    assert complaint(frozen, present) == ""
    assert "removed:  rk copy --fast" in complaint(frozen, FIRST)


def test_only_promised_facts_are_added_and_every_frozen_one_is_checked(frozen: FrozenList) -> None:
    frozen = replace(frozen, promised=lambda *_: {"rk move"})
    present = {**FIRST, "rk move": "command", "rk inner": "command"}
    assert frozen.accept(present) == 1
    assert facts.read(frozen.path) == {**FIRST, "rk move": "command"}
    assert complaint(frozen, present) == ""
    assert "removed:  rk copy (command)" in complaint(frozen, {"rk move": "command"})


def test_accept_adds_and_never_removes_or_changes(frozen: FrozenList) -> None:
    present = {**FIRST, "rk copy --to": "integer", "rk move": "command"}
    del present["rk copy --to default"]
    assert frozen.accept(present) == 1
    assert facts.read(frozen.path) == {**FIRST, "rk move": "command"}
    assert "changed:  rk copy --to: 'text' is now 'integer'" in complaint(frozen, present)


def test_lines_that_git_has_merged_are_read_in_any_order(frozen: FrozenList) -> None:
    lines = frozen.path.read_text().splitlines()
    frozen.path.write_text("\n".join([*reversed(lines), lines[-1]]) + "\n")
    assert complaint(frozen, FIRST) == ""
    frozen.path.write_text("\n".join([*lines, "rk copy = group"]) + "\n")
    with pytest.raises(AssertionError, match="two values"):
        complaint(frozen, FIRST)
