"""make installs what a target needs, once. The rules run in a small checkout whose Python only records pip's work."""

from __future__ import annotations

import os
import re
import shutil
import subprocess

import pytest
import yaml

from tools.lock import ROOT

pytestmark = pytest.mark.long

BUILD_INPUTS = (
    "pyproject.toml",
    "setup.py",
    "raftkafka/__init__.py",
    "raftkafka/model/compiled/sources.py",
    "raftkafka/a/b.py",
    "raftkafka/a/b.pxd",
    "raftkafka/a/b/c/deep.h",
)
RECORDING_PYTHON = """#!/bin/sh
case "$*" in
  *download*) cat >/dev/null ;;
  *--editable*) echo raftkafka >>installed ;;
  *--requirement*) sed 's/==.*//' >>installed ;;
esac
"""


@pytest.fixture
def checkout(tmp_path):
    shutil.copytree(ROOT / "tools", tmp_path / "tools", ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("Makefile", "requirements.lock"):
        shutil.copy(ROOT / name, tmp_path)
    for name in (*BUILD_INPUTS, ".venv/bin/pip", "benchmarks/a.c", "tests/a.c"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / ".venv/bin/python").write_text(RECORDING_PYTHON)
    (tmp_path / ".venv/bin/python").chmod(0o755)
    return tmp_path


def make(checkout, *arguments, **variables):
    environment = {"PATH": os.environ["PATH"], **variables}
    return subprocess.run(["make", *arguments], cwd=checkout, env=environment, capture_output=True, text=True)


def installs(checkout, *arguments, **variables):
    (checkout / "installed").write_text("")
    done = make(checkout, *arguments, **variables)
    assert done.returncode == 0, done.stderr
    return (checkout / "installed").read_text().split()


def test_the_tests_need_no_linter_and_no_browser(checkout):
    packages = installs(checkout, "test")
    assert packages.count("raftkafka") == 1
    assert {"cython", "setuptools", "uvloop", "pytest"} <= set(packages)
    assert not {"mypy", "ruff", "playwright", "uv"} & set(packages)
    assert installs(checkout, "test") == []


@pytest.mark.parametrize(("name", "package"), [("test", "pytest"), ("dev", "mypy"), ("browser", "playwright")])
def test_a_later_set_does_not_build_again(checkout, name, package):
    assert package not in installs(checkout, "install")
    packages = installs(checkout, f".venv/.installed-{name}")
    assert package in packages
    assert "raftkafka" not in packages


@pytest.mark.parametrize("name", BUILD_INPUTS)
def test_a_changed_input_builds_again(checkout, name):
    installs(checkout, "test")
    assert installs(checkout, "test", f"--what-if={name}") == ["raftkafka"]


def test_a_changed_lock_is_installed(checkout):
    installs(checkout, "test")
    assert {"uvloop", "pytest", "raftkafka"} <= set(installs(checkout, "test", "--what-if=requirements.lock"))


def test_a_borrowed_environment_is_left_alone(checkout):
    assert installs(checkout, "test", "sim", RAFTKAFKA_INSTALL="no") == []
    assert [each.name for each in (checkout / ".venv").iterdir()] == ["bin"]


def test_a_missing_linter_fails_and_is_named(checkout):
    (checkout / "path").mkdir()
    for name in ("make", "sed", "find", "expr", "getconf"):
        (checkout / "path" / name).symlink_to(shutil.which(name))
    done = make(checkout, "lint-workflows", PATH=str(checkout / "path"))
    assert done.returncode != 0
    assert "actionlint is missing: install it" in done.stderr


def test_a_warning_of_the_compiler_fails_the_lint(checkout):
    (checkout / "tests/a.c").write_text("int one(int unused) { return 1; }\n")
    done = make(checkout, "build/lint/tests/a.s")
    assert done.returncode != 0
    assert "unused-parameter" in done.stderr


def test_the_hooks_run_every_linter():
    [targets] = re.findall(r"^LINTS := (.*)", (ROOT / "tools/lint.mk").read_text(), re.MULTILINE)
    [local] = yaml.safe_load((ROOT / ".pre-commit-config.yaml").read_text())["repos"]
    assert [hook["entry"] for hook in local["hooks"]] == [f"make {target}" for target in targets.split()]


@pytest.mark.parametrize("target", ["help", "help-checks"])
def test_the_help_fits_one_screen(target):
    lines = subprocess.check_output(["make", "--no-print-directory", target], cwd=ROOT, text=True).splitlines()
    assert 10 < len(lines) <= 24
    assert max(map(len, lines)) <= 80
