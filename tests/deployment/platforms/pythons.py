"""`make test-pythons`: runs a core of the tests on every available interpreter, each in a new environment."""

from __future__ import annotations

import argparse
import re
import sys
import tempfile
import tomllib
from functools import partial
from pathlib import Path
from typing import Final

from deploy.dist import ROOT, SOURCES, copy_sources
from deploy.interpreters import create_environment, interpreter_name, pip_install, run_on_each, step

CORE: Final = (
    # Object layout and the compiled modules.
    "tests/unit/model/test_frozen.py",
    "tests/unit/test_compiled_modules.py",
    "tests/unit/record",
    "tests/unit/client/producer",
    # Frames and tasks.
    "tests/unit/client/consumer/group/test_endings.py",
    "tests/unit/client/consumer/group/test_run.py",
    # Codecs that are derived from annotations.
    "tests/compatibility/test_golden.py",
    # Threads, forks, TLS and asyncio.
    "tests/unit/adapters/test_disk.py",
    "tests/unit/adapters/test_sync_threads.py",
    "tests/unit/adapters/test_tls.py",
    "tests/unit/listeners",
    # A cluster of processes. The scenario `fail_over` covers in-process clusters.
    "tests/integration/transactions/test_native_transactions.py",
    "tests/deployment/platforms/test_this_python.py",
)
"""The code that depends most on the interpreter. Tests of the level `release` are left out."""

_NEEDED: Final = re.compile(r"pytest|hypothesis|setuptools|kafka-python")
"""Clients with compiled code are left out: their wheels for a new interpreter appear late."""
_REFERENCE_CODEC: Final = ("--no-binary", "lz4", "lz4")
"""The tests of `record` write lz4 frames with it. It has no wheel for new interpreters, but needs only a compiler."""


def main() -> int:
    parser = argparse.ArgumentParser(prog="make test-pythons", description=__doc__)
    parser.add_argument("pythons", nargs="*", type=interpreter_name, help="for example 3.12 3.14t (default: all)")
    parser.add_argument("--short", action="store_true", help="of the unit tests, run only those of the level `core`")
    options = parser.parse_args()
    return run_on_each(partial(run_core, short=options.short), options.pythons)


def run_core(name: str, interpreter: Path, *, short: bool = False) -> str:
    with tempfile.TemporaryDirectory(prefix=f"raftkafka-{name}-") as directory:
        # A copy keeps this interpreter's compiled modules out of the checkout.
        source = Path(directory, "source")
        copy_sources(source, (*SOURCES, "tests", "benchmarks", "tools"))
        python = create_environment(interpreter, Path(directory, "environment"))
        pip_install(python, "--editable", f"{source}[otel,zookeeper]", *_requirements(), *_REFERENCE_CODEC)
        unit = [each for each in CORE if each.startswith("tests/unit/")]
        others = [each for each in CORE if each not in unit]
        for levels, tests in (("core" if short else "core,long", unit), ("core,long", others)):
            pytest = [python, "-m", "pytest", "-q", "-rfE", "--level", levels, *tests]
            # Free-threaded builds skip the tests of the compiled modules; `test_this_python` checks that they load.
            step("the tests", *pytest, cwd=source, RAFTKAFKA_EXAMPLES="0.1", RAFTKAFKA_SKIPS="")
        for scenario in ("import_every_module", "fail_over"):
            step(f"the scenario {scenario}", python, "-m", "tests.deployment.platforms.scenarios", scenario, cwd=source)
    return "passed"


def _requirements() -> list[str]:
    """The entries of the extra `test` that the core needs, without their own extras."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    return [re.sub(r"\[.*]", "", each) for each in project["optional-dependencies"]["test"] if _NEEDED.match(each)]


if __name__ == "__main__":
    sys.exit(main())
