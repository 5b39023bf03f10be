"""The runner of CI, the nightly searches and the release check: nothing is left out, and nothing red looks green."""

import os
import subprocess
import sys
from collections import Counter
from dataclasses import replace

import pytest

from tests.simulation.scenarios import SELECTIONS
from tests.support.plugins.levels import possible_levels
from tools.checks import ci, nightly, release
from tools.checks.__main__ import main
from tools.checks.part import ROOT, Part
from tools.checks.record import files_in
from tools.checks.runner import Runner

pytestmark = pytest.mark.long


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Runs three parts in a new repository. Returns the exit code and the seed of each part that ran."""
    git = ["git", "-C", tmp_path, "-c", "user.name=test", "-c", "user.email=", "-c", "commit.gpgsign=false"]
    (tmp_path / ".gitignore").write_text("build/\n")
    for arguments in (["init"], ["add", "."], ["commit", "-m", "Begin"]):
        subprocess.run([*git, *arguments], check=True, capture_output=True)
    (tmp_path / "build").mkdir()
    parts = [
        Part(name, commands=(f"echo {name} $RAFTKAFKA_SEED >>build/ran", f"test ! -e build/break-{name} | cat", "true"))
        for name in "abc"
    ]
    for level in (ci, nightly, release):
        monkeypatch.setattr(level, "PARTS", parts)

    def check(*arguments):
        (ran := tmp_path / "build/ran").write_text("")
        return main(arguments, tmp_path), dict(map(str.split, ran.read_text().splitlines()))

    return check


def test_ci_runs_every_part_with_the_same_seed_each_time(check, monkeypatch):
    monkeypatch.setenv("RAFTKAFKA_SEED", "77")
    assert check("ci") == check("ci") == (0, {"a": "1", "b": "1", "c": "1"})


@pytest.mark.parametrize("level", ["nightly", "release"])
def test_a_failure_fails_the_run_and_only_its_part_is_repeated(check, tmp_path, capsys, level):
    (tmp_path / "build/break-b").touch()
    code, seeds = check(level)
    assert (code, set(seeds)) == (1, set("abc"))
    assert "exit code 1: test ! -e build/break-b" in capsys.readouterr().out
    (tmp_path / "build/break-b").unlink()
    assert check(level) == (0, {"b": seeds["b"]})
    row = next(line.split() for line in capsys.readouterr().out.splitlines() if line.startswith("b "))
    assert (row[1], row[-1]) == ("passed", "1")


def test_a_change_outdates_the_passes_of_a_release_check(check, tmp_path):
    assert check("release", "a") == (0, {"a": "1"})
    (tmp_path / "new.py").touch()
    assert check("release", "--keep", "a", "b") == (0, {"b": "1"})
    assert check("release") == (0, {"a": "1", "c": "1"})
    assert check("release") == (0, {})


def test_a_search_resumes_with_its_seeds_after_a_change(check, tmp_path):
    seed = check("nightly", "a")[1]["a"]
    (tmp_path / "new.py").touch()
    assert check("nightly") == (0, {"b": seed, "c": seed})


def test_a_named_search_runs_again_after_a_change(check, tmp_path):
    seed = check("nightly", "a")[1]["a"]
    assert check("nightly", "a") == (0, {})
    (tmp_path / "new.py").touch()
    (tmp_path / "build/break-a").touch()
    assert check("nightly", "a") == (1, {"a": seed})


def test_a_pass_does_not_count_if_the_source_was_edited_during_the_run(check, tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(release, "PARTS", [Part("a", commands=("touch mended.py",))])
        assert check("release")[0] == 1
    (tmp_path / "mended.py").unlink()
    assert "a" in check("release")[1]


def test_each_search_gets_new_seeds(check, monkeypatch):
    draws = iter(range(3))
    monkeypatch.setattr("secrets.randbelow", lambda _: next(draws))
    runs = [check("nightly"), check("nightly", "a"), check("nightly", "--fresh")]
    assert len({seeds["a"] for _, seeds in runs}) == 3


@pytest.fixture
def source(check, tmp_path, monkeypatch):
    """The only input of the part `b`, which has passed with it."""
    monkeypatch.setattr(ci, "PARTS", [replace(each, inputs="source" * (each.name == "b")) for each in ci.PARTS])
    (tmp_path / "source").mkdir()
    (tmp_path / "source/one.py").write_text("1")
    assert set(check("ci")[1]) == set("abc")
    return tmp_path / "source/one.py"


def test_ci_leaves_out_a_part_with_unchanged_inputs_unless_it_is_named(check, source, tmp_path):
    (tmp_path / "other.py").touch()
    assert check("ci") == (0, {"a": "1", "c": "1"})
    assert check("ci", "b") == (0, {"b": "1"})


CHANGES = {
    "edited": lambda source: source.write_text("2"),
    "added": lambda source: source.with_name("two.py").touch(),
    "renamed": lambda source: source.rename(source.with_name("two.py")),
    "removed": lambda source: source.unlink(),
    "command": lambda _: ci.PARTS.append(replace(part := ci.PARTS.pop(1), commands=(*part.commands, "true"))),
}


@pytest.mark.parametrize("change", CHANGES)
def test_ci_runs_a_part_once_after_a_change_of_its_inputs(check, source, change):
    CHANGES[change](source)
    assert ["b" in check("ci")[1] for _ in range(2)] == [True, False]


def test_ci_never_leaves_out_a_part_that_has_failed(check, source, tmp_path):
    (tmp_path / "build/break-b").touch()
    assert [check("ci", "b")[0], check("ci")[0], check("ci")[0]] == [1, 1, 1]


def test_ci_records_no_pass_for_inputs_that_were_edited_during_the_run(check, source, tmp_path):
    commands = ("test ! -e build/fix || echo fixed >source/one.py", "grep fixed source/one.py")
    ci.PARTS[1] = replace(ci.PARTS[1], commands=commands)
    (tmp_path / "build/fix").touch()
    assert check("ci")[0] == 0
    (tmp_path / "build/fix").unlink()
    source.write_text("1")
    assert check("ci")[0] == 1


def test_ci_leaves_out_a_part_that_the_release_check_has_run_with_the_same_inputs(check, source, monkeypatch):
    monkeypatch.setattr(release, "PARTS", [replace(part, name=ci.PREFIX + part.name) for part in ci.PARTS])
    assert "b" in check("release")[1]
    assert "b" not in check("ci")[1]
    source.write_text("2")
    assert check("release", "--keep") == (0, {})
    assert "b" in check("ci")[1]


def test_a_release_check_does_not_outdate_itself_by_recording_inputs(check, source, monkeypatch):
    monkeypatch.setattr(release, "PARTS", [replace(part, name=ci.PREFIX + part.name) for part in ci.PARTS])
    source.write_text("2")
    assert "b" in check("release")[1]
    assert check("release") == (0, {})


def test_ci_runs_a_part_that_has_failed_at_night(check, source, tmp_path, monkeypatch):
    monkeypatch.setattr(nightly, "PARTS", [replace(part, name=ci.PREFIX + part.name) for part in ci.PARTS])
    (tmp_path / "build/break-b").touch()
    assert [check("nightly")[0], check("ci")[0]] == [1, 1]


def test_every_input_exists():
    assert [each for part in ci.PARTS for each in part.inputs.split() if not files_in(ROOT, "--", each)] == []


def test_what_ci_may_leave_out_runs_every_night():
    assert {part.commands for part in ci.PARTS if part.inputs} <= {part.commands for part in nightly.PARTS}


def test_every_scenario_is_searched_every_night():
    assert set(nightly.SEEDS) == set(SELECTIONS["all"])


def test_the_release_check_has_all_of_ci():
    assert {("make test",), *(part.commands for part in ci.PARTS)} <= {part.commands for part in release.PARTS}


@pytest.mark.parametrize("level", [ci, nightly, release], ids=["ci", "nightly", "release"])
def test_no_two_parts_share_a_name(level):
    assert len({part.name for part in level.PARTS}) == len(level.PARTS)


def test_a_part_has_the_processor_time_of_its_children(tmp_path):
    runner = Runner(logs=tmp_path, environment=os.environ, jobs=1, limit_s=600, root=tmp_path)
    busy = f"{sys.executable} -c 'import time\nwhile time.process_time() < 0.1: pass' | cat"
    [outcome] = runner.run([Part("busy", commands=(busy, busy))])
    assert outcome.processor_s >= 0.2


def test_an_unknown_part_is_refused(check, capsys):
    with pytest.raises(SystemExit, match="2"):
        check("ci", "d")
    assert "there is no part 'd'. The parts are: a b c" in capsys.readouterr().err


def test_a_hang_or_a_missing_need_fails_its_part(tmp_path):
    runner = Runner(logs=tmp_path, environment=os.environ, jobs=2, limit_s=0.5, root=tmp_path)
    parts = [Part("hang", commands=("sleep 600",)), Part("need", commands=("touch ran",), needs="nothing")]
    assert [each.has_passed for each in runner.run(parts)] == [False, False]
    assert "not done after 0.5 s" in runner.log_of("hang").read_text()
    assert not (tmp_path / "ran").exists()


def files_of(part):
    def below(path):
        return {ROOT / path} if str(path).endswith(".py") else set((ROOT / path).rglob("test_*.py"))

    ignored = [word.removeprefix("--ignore=") for word in part.commands[0].split() if word.startswith("--ignore=")]
    return set().union(*map(below, part.paths())).difference(*map(below, ignored))


@pytest.mark.parametrize("parts", [ci.PARTS, release.OWN_PARTS, nightly.TESTS], ids=["ci", "release", "nightly"])
def test_every_test_file_belongs_to_exactly_one_part(parts):
    found = Counter(file for part in parts for file in files_of(part))
    assert found == Counter((ROOT / "tests").rglob("test_*.py"))


def test_ci_has_a_test_in_every_place_that_it_names():
    for part in ci.PARTS:
        for pattern in part.tests.split():
            places = replace(part, tests=pattern).paths()
            own = [file for file in files_of(part) if any(file.is_relative_to(ROOT / each) for each in places)]
            assert any("long" in possible_levels(file, ROOT) for file in own), pattern
