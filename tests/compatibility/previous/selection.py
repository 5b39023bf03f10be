"""Which tests of a release use only what that release offered to users.

A test is kept unless it needs an internal name of the package: in its own body, or through a function, a fixture or a
value of a test file. Patching a name counts as importing it. The shared modules of the tests are scaffolding, and may use any name.
"""

from __future__ import annotations

import ast
import importlib
import re
import tomllib
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Final

from tests.compatibility import facts

PACKAGE: Final = "raftkafka"
VOCABULARY: Final = tuple(f"{PACKAGE}.{each}." for each in ("model", "record", "wire"))
"""These packages are not offered, but tests need them to speak to a node over the wire."""

IsUsable = Callable[[str, str], bool]
"""Whether a kept test may import a name from a module."""


def usable_in(tree: Path) -> IsUsable:
    """The names in the release's own list, its scripts, and those constants and messages that still exist."""
    listed = facts.read(tree / "tests" / "compatibility" / "lists" / "imports.txt")
    offered = {(module, name) for _, module, _, name in map(str.split, listed)}
    assert offered, f"{tree} has no list of public names"
    scripts = tomllib.loads((tree / "pyproject.toml").read_text(encoding="utf-8"))["project"]["scripts"]
    # A test calls `main`, which returns the exit code with which the script's `run` exits.
    offered |= {(target.partition(":")[0], name) for target in scripts.values() for name in ("main", "run")}
    offered |= {(PACKAGE, "client"), (PACKAGE, "testing")}

    def is_usable(module: str, name: str) -> bool:
        is_vocabulary = name.isupper() or f"{module}.".startswith(VOCABULARY)
        return (module, name) in offered or (is_vocabulary and _exists(module, name))

    return is_usable


def _exists(module: str, name: str) -> bool:
    try:
        return hasattr(importlib.import_module(module), name) or bool(importlib.import_module(f"{module}.{name}"))
    except ImportError:
        return False


class Selection:
    """The test files of a tree, each without the statements that need an internal name."""

    def __init__(self, tree: Path, is_usable: IsUsable) -> None:
        self._tree = tree
        self._is_usable = is_usable
        self._pruned = cache(self._prune)

    def text_of(self, file: Path) -> str:
        """The kept lines have their old numbers, so that a traceback fits the release's own file."""
        return self._pruned(file)[0]

    def _prune(self, file: Path) -> tuple[str, frozenset[str]]:
        """The remaining text of a file, and the names that it no longer defines."""
        text = file.read_text(encoding="utf-8")
        lines = text.split("\n")
        statements = ast.parse(text).body
        imports = [each for each in statements if isinstance(each, ast.Import | ast.ImportFrom)]
        lost: set[str] = set()
        for statement in imports:
            if internal := list(self._internal_imports(statement)):
                lost |= {_bound_by(alias) for alias in internal}
                statement.names = [alias for alias in statement.names if alias not in internal]
                _replace(lines, statement, ast.unparse(statement) if statement.names else "")

        kept = [each for each in statements if each not in imports]
        while dropped := [each for each in kept if _used_by(each) & lost or self._reaches_inside(each)]:
            if any(map(_applies_to_every_test, dropped)):
                dropped = kept
            for statement in dropped:
                lost |= _defined_by(statement)
                _replace(lines, statement, "")
            kept = [each for each in kept if each not in dropped]
        return "\n".join(lines), frozenset(lost)

    def _reaches_inside(self, statement: ast.stmt) -> bool:
        patched = (target.rpartition(".") for target in _patched_by(statement))
        return any(self._internal_imports(statement)) or any(self._is_internal(each[0], each[2]) for each in patched)

    def _internal_imports(self, statement: ast.stmt) -> Iterator[ast.alias]:
        for node in ast.walk(statement):
            if isinstance(node, ast.ImportFrom):
                yield from (alias for alias in node.names if self._is_internal(node.module or "", alias.name))
            elif isinstance(node, ast.Import):
                for alias in node.names:
                    parent, _, last = alias.name.rpartition(".")
                    if self._is_internal(parent, last):
                        yield alias

    def _is_internal(self, module: str, name: str) -> bool:
        if module.partition(".")[0] == PACKAGE:
            return not self._is_usable(module, name)
        other = self._tree / f"{module.replace('.', '/')}.py"
        return other.match("test_*.py") and other.exists() and name in self._pruned(other)[1]


def has_tests(text: str) -> bool:
    return re.search(r"^ *(async )?def test_", text, re.MULTILINE) is not None


def _bound_by(alias: ast.alias) -> str:
    return alias.asname or alias.name.partition(".")[0]


def _used_by(statement: ast.stmt) -> set[str]:
    """A test names its fixtures as arguments, or in a marker."""
    used = set()
    for node in ast.walk(statement):
        if isinstance(node, ast.Name):
            used.add(node.id)
        elif isinstance(node, ast.arg):
            used.add(node.arg)
        elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith(".usefixtures"):
            used |= {each.value for each in node.args if isinstance(each, ast.Constant)}
    return used


def _patched_by(statement: ast.stmt) -> Iterator[str]:
    """The dotted names in calls such as `monkeypatch.setattr("package.module.name", value)`."""
    for node in ast.walk(statement):
        if isinstance(node, ast.Call) and ast.unparse(node.func).endswith((".setattr", "patch")) and node.args:
            target = node.args[0]
            if isinstance(target, ast.Constant) and isinstance(target.value, str):
                yield target.value


def _defined_by(statement: ast.stmt) -> set[str]:
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return {statement.name}
    return {node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}


def _applies_to_every_test(statement: ast.stmt) -> bool:
    is_automatic = any("autouse=True" in ast.unparse(each) for each in getattr(statement, "decorator_list", ()))
    return is_automatic or "pytestmark" in _defined_by(statement)


def _replace(lines: list[str], statement: ast.stmt, line: str) -> None:
    first = min(node.lineno for node in [statement, *getattr(statement, "decorator_list", ())])
    lines[first - 1 : statement.end_lineno] = [line] + [""] * (statement.end_lineno - first)
