"""Runs the tests of each example project with the versions in its `requirements.txt`.

Each gets its own virtual environment. `pytest tests/manual/examples` runs them all, and `-k flask` selects one.
"""

from __future__ import annotations

import os
import shutil
import site
import subprocess
import venv
from pathlib import Path

import pytest

from deploy import interpreters
from raftkafka.testing import BlockingCluster
from tests.support.paths import ROOT

HERE = Path(__file__).parent
PROJECTS = sorted(each.parent.name for each in HERE.glob("*/pytest.ini"))
OLDER = [each for each in PROJECTS if (HERE / each / ".python-version").exists()]
"""Their libraries have no build for our Python yet."""
COMMAND_TIMEOUT_S = 300


def run(directory: Path, python: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    return subprocess.run(
        [python, "-m", *arguments],
        cwd=directory,
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=COMMAND_TIMEOUT_S,
        check=False,
    )


def new_environment(directory: Path) -> Path:
    """The interpreter of a virtual environment that falls back on this checkout and on our packages.

    pip installs only the pins that we lack or have in another version, and leaves our environment unchanged.
    """
    venv.create(directory, symlinks=True)
    [packages] = directory.glob("lib/python*/site-packages")
    (packages / "parent.pth").write_text("\n".join([str(ROOT), *site.getsitepackages()]), encoding="utf-8")
    return directory / "bin" / "python"


def copy_of(name: str, tmp_path: Path) -> Path:
    return shutil.copytree(HERE / name, tmp_path / "project", ignore=shutil.ignore_patterns(".*", "__pycache__"))


def check_project(project: Path, python: Path, tmp_path: Path) -> None:
    installed = run(project, python, "pip", "install", "--no-compile", "-r", "requirements.txt")
    if installed.returncode and run(tmp_path, python, "pip", "download", "--no-deps", "pytest").returncode:
        pytest.skip("needs the pinned packages from a registry, which does not answer")
    assert installed.returncode == 0, installed.stdout

    tested = run(project, python, "pytest", "--timeout=120", f"--basetemp={tmp_path / 'temporary'}")
    assert tested.returncode == 0, tested.stdout
    assert "skipped" not in tested.stdout.splitlines()[-1]


@pytest.mark.release
@pytest.mark.timeout(3 * COMMAND_TIMEOUT_S)
@pytest.mark.parametrize("name", [each for each in PROJECTS if each not in OLDER])
def test_the_project_passes_its_tests(name: str, tmp_path: Path) -> None:
    check_project(copy_of(name, tmp_path), new_environment(tmp_path / "venv"), tmp_path)


@pytest.mark.release
@pytest.mark.timeout(3 * COMMAND_TIMEOUT_S)
@pytest.mark.parametrize("name", OLDER)
def test_the_project_passes_on_its_own_python(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    version = (HERE / name / ".python-version").read_text(encoding="utf-8").strip()
    subprocess.run([interpreters.install(version), "-m", "venv", tmp_path / "venv"], check=True)
    python = tmp_path / "venv/bin/python"
    with BlockingCluster() as cluster:
        monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
        check_project(copy_of(name, tmp_path), python, tmp_path)


@pytest.mark.release
@pytest.mark.timeout(3 * COMMAND_TIMEOUT_S)
def test_the_django_project_passes_with_the_backport_of_tasks(tmp_path: Path) -> None:
    project = copy_of("django", tmp_path)
    (project / "requirements.txt").write_text("django==5.2.20\ndjango-tasks==0.12.0\n", encoding="utf-8")
    tasks = project / "shop/tasks.py"
    tasks.write_text(tasks.read_text(encoding="utf-8").replace("django.tasks", "django_tasks"), encoding="utf-8")
    check_project(project, new_environment(tmp_path / "venv"), tmp_path)


@pytest.mark.core
def test_the_guide_shows_the_flask_project() -> None:
    guide = (ROOT / "docs/guides/frameworks.md").read_text(encoding="utf-8")
    assert (HERE / "flask/shop.py").read_text(encoding="utf-8") in guide
