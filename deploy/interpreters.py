"""Finds or installs the interpreters for `make test-pythons` and `make wheels`, and runs a task on each.

An interpreter is named by its version, with a `t` for a free-threaded build: 3.12, 3.14t. Interpreters come from the PATH
and from pyenv. Missing ones are installed from conda-forge into `.pythons/` if micromamba is available.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final

from deploy.dist import LOCKED, ROOT

HOME: Final = ROOT / ".pythons"
EXPECTED: Final = ("3.11", "3.12", "3.13", "3.14", "3.14t", "3.15", "3.15t")
"""Each of these is tested or reported as untested. Other interpreters from 3.11 on are tested if they are found."""

_NAME: Final = re.compile(r"3\.(1[1-9]|[2-9]\d)t?")
_PRINT_NAME: Final = """
import ensurepip, os, ssl, sys, sysconfig
assert sys.implementation.name == "cpython"
os.stat(sysconfig.get_path("include") + "/Python.h")
print("%d.%d" % sys.version_info[:2] + ("t" if "t" in sys.abiflags else ""))
"""
"""Fails on an interpreter that cannot create environments or compile modules."""


class UnavailableError(Exception):
    """An interpreter, or a dependency for it, is not available. This is not a fault of raftkafka."""


class StepError(Exception):
    """A build, an installation or a test has failed."""


Task = Callable[[str, Path], str]
"""Takes the name and the path of an interpreter, and returns its line in the summary."""


def interpreter_name(text: str) -> str:
    """Validate a command-line argument."""
    if not _NAME.fullmatch(text):
        raise argparse.ArgumentTypeError(f"{text!r} is not a Python version from 3.11 on, such as 3.12 or 3.14t")
    return text


def run_on_each(task: Task, requested: Sequence[str]) -> int:
    """Run `task` on the requested interpreters (by default on all), print a summary and return the exit code.

    An unavailable interpreter fails the run only if it was requested by name, or if no interpreter is available.
    """
    found = find()
    summary: dict[str, str] = {}
    passed = failed = False
    for name in requested or sorted({*EXPECTED, *found}):
        print(f"--- Python {name}", flush=True)
        began = time.monotonic()
        try:
            summary[name] = f"{task(name, found.get(name) or install(name))} ({time.monotonic() - began:.0f} s)"
            passed = True
        except UnavailableError as error:
            summary[name] = f"UNTESTED: {error}"
            failed = failed or bool(requested)
        except StepError as error:
            summary[name] = f"FAILED: {error}"
            failed = True
    print("", *[f"Python {name:<6} {line}" for name, line in summary.items()], sep="\n")
    return 0 if passed and not failed else 1


def find() -> dict[str, Path]:
    """Return the first usable interpreter of each name."""
    found: dict[str, Path] = {}
    for path in dict.fromkeys(each.resolve() for each in _candidates()):
        try:
            name = subprocess.run([path, "-c", _PRINT_NAME], capture_output=True, text=True, check=True).stdout.strip()
        except OSError, subprocess.CalledProcessError:
            continue
        if _NAME.fullmatch(name):
            found.setdefault(name, path)
    return found


def _candidates() -> Iterator[Path]:
    yield Path(sys.executable)
    pyenv = Path(os.environ.get("PYENV_ROOT") or Path.home() / ".pyenv")
    # A shim of pyenv chooses its interpreter by the working directory.
    on_path = [Path(each) for each in os.get_exec_path() if Path(each) != pyenv / "shims"]
    for directory in (*on_path, *sorted(pyenv.glob("versions/*/bin")), *sorted(HOME.glob("*/conda/bin"))):
        yield from (each for each in directory.glob("python3.*") if _NAME.fullmatch(each.name.removeprefix("python")))


def install(name: str) -> Path:
    """Install an interpreter from conda-forge, unless that was done before. Raises UnavailableError."""
    micromamba = shutil.which("micromamba")
    if micromamba is None:
        raise UnavailableError("not found with its headers on the PATH or in pyenv, and micromamba is not installed")
    prefix, version = HOME / name / "conda", name.removesuffix("t")
    if (prefix / "bin" / "python").exists():
        return prefix / "bin" / "python"
    create = [micromamba, "create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]
    packages = [_conda_pin(name) or f"python={version}", f"python_abi={version}=*_cp{name.replace('.', '')}"]
    if subprocess.run([*create, "--prefix", prefix, *packages], check=False).returncode:
        raise UnavailableError("not found, and micromamba could not install it from conda-forge")
    return prefix / "bin" / "python"


def _conda_pin(name: str) -> str | None:
    lines = (ROOT / "tools" / "conda.lock").read_text(encoding="utf-8").splitlines()
    return next((line.split()[0] for line in lines if line.endswith(f"  # {name}")), None)


def create_environment(interpreter: Path, directory: Path) -> Path:
    """Create a virtual environment and return its Python."""
    step("creating the environment", interpreter, "-m", "venv", directory)
    return directory / "bin" / "python"


def pip_install(python: Path, *arguments: str | Path) -> None:
    """Install the locked versions. Dependencies must come as wheels: building them needs Rust and C libraries."""
    pip = [python, "-m", "pip", "--disable-pip-version-check", "install", "--no-compile", "--use-pep517"]
    wheels_only = ["--only-binary", ":all:", "--no-binary", "pysyncobj"]  # pure Python, published without a wheel
    done = subprocess.run(
        [*pip, *wheels_only, *arguments],
        env={**os.environ, **LOCKED},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    if done.returncode == 0:
        return
    # The pins agree with each other, so pip reports a conflict with one only if it finds no file for it.
    if missing := re.search(
        r"(?:No matching distribution found for|The user requested \(constraint\)) (\S+)", done.stdout
    ):
        raise UnavailableError(f"pip found no wheel of {missing[1]}")
    sys.stderr.write(done.stdout)
    raise StepError("pip install (see above)")


def step(what: str, *command: str | Path, cwd: Path | None = None, **variables: str) -> None:
    """Run a command with additional environment variables. Raises StepError if it fails."""
    if subprocess.run(command, cwd=cwd, env={**os.environ, **variables}, check=False).returncode:
        raise StepError(f"{what} (see above)")
