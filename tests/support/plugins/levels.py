"""A pytest plugin for the levels of tests: `--level core,long` selects exactly these levels.

`make test` runs `core`, `.ci/run` adds `long`, and `make release-check` adds `release`. `make nightly` runs `nightly`.
A test has one level: that of its closest marker (parameter, function, class, module), or else that of its folder.

Importing test files is slow, so a file is left out if its text shows that it has no test of a selected level. A marker
must therefore be spelled `mark.LEVEL` in the test's file or in a `conftest.py` above it. Collection fails otherwise.
"""

from __future__ import annotations

import argparse
import re
from functools import cache
from pathlib import Path
from typing import Final

import pytest

LEVELS: Final = ("core", "long", "release", "nightly")
FOLDERS: Final = {
    "unit": "core",
    "conformance/histories": "long",
    "conformance": "nightly",
    "deployment/chart": "nightly",
    "deployment/containers": "nightly",
    "integration/console": "release",
    "manual/examples": "release",
    "manual/runbooks": "release",
}
"""The first folder that holds a file sets its level."""
OTHER_FOLDERS: Final = "long"

_MARKER: Final = re.compile(rf"mark\.({'|'.join(LEVELS)})\b")
_MODULE_MARKERS: Final = re.compile(r"\npytestmark = .*(?:\n .*)*")


def level_of(item: pytest.Item) -> str:
    # pytest lists the markers of a function before those of its parameters.
    of_parameters = item.callspec.marks if hasattr(item, "callspec") else ()
    if named := [mark.name for mark in of_parameters if mark.name in LEVELS]:
        return max(named, key=LEVELS.index)
    closest = next((mark.name for mark in item.iter_markers() if mark.name in LEVELS), None)
    return closest or _level_of_folder(item.path, item.config.rootpath)


@cache
def possible_levels(file: Path, root: Path) -> frozenset[str]:
    """The levels that the tests of a file can have, judged without importing it."""
    text = file.read_text(encoding="utf-8")
    levels = {*_MARKER.findall(text), *_named_in_conftests(file.parent, root)}
    if not any(_MARKER.search(each) for each in _MODULE_MARKERS.findall(text)):
        levels.add(_level_of_folder(file, root))
    return frozenset(levels)


@cache
def _level_of_folder(file: Path, root: Path) -> str:
    found = (level for name, level in FOLDERS.items() if file.is_relative_to(root / "tests" / name))
    return next(found, OTHER_FOLDERS)


@cache
def _named_in_conftests(folder: Path, root: Path) -> tuple[str, ...]:
    """The parameters of a fixture can have markers too."""
    if root not in folder.parents:
        return ()
    conftest = folder / "conftest.py"
    text = conftest.read_text(encoding="utf-8") if conftest.exists() else ""
    return (*_MARKER.findall(text), *_named_in_conftests(folder.parent, root))


def _parse(text: str) -> list[str]:
    levels = text.split(",")
    if not set(levels) <= set(LEVELS):
        raise argparse.ArgumentTypeError(f"the levels are {', '.join(LEVELS)}, not {text!r}")
    return levels


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--level", type=_parse, help=f"run only the tests of these levels: {','.join(LEVELS)}")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    selected = config.getoption("level")
    if selected is None:
        return None
    if collection_path.is_dir():
        files = collection_path.rglob("test_*.py")
    elif collection_path.match("test_*.py"):
        files = [collection_path]
    else:
        return None
    # False would overrule pytest's own reasons to ignore a path.
    return all(possible_levels(file, config.rootpath).isdisjoint(selected) for file in files) or None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    selected = config.getoption("level") or LEVELS
    kept, dropped = [], []
    for item in items:
        level = level_of(item)
        if level not in possible_levels(item.path, config.rootpath):
            raise pytest.UsageError(f"--level {level} would miss {item.nodeid}: write pytest.mark.{level} in its file")
        (kept if level in selected else dropped).append(item)
    items[:] = kept
    config.hook.pytest_deselected(items=dropped)
