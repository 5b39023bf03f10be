"""`make test-floors`: runs the tests with the lowest version that pyproject.toml allows of each dependency of users.

The lowest Cython compiles the modules. Indirect dependencies and the tools of the tests keep their locked versions where those fit.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

from deploy.dist import ROOT, DistError
from deploy.steps import WHEELS_ONLY, create_environment, step
from tools.lock import LOCK, Project, read_project, requirement_sets

BEYOND_CORE: Final = (
    # HTTP and metrics.
    "tests/unit/listeners/http",
    "tests/unit/console",
    "tests/integration/http_api/test_http.py",
    # TLS, keystores and logins.
    "tests/unit/security",
    "tests/unit/adapters/test_tls.py",
    "tests/unit/adapters/test_oauth.py",
    "tests/integration/security/test_logins.py",
    # Compression, the command line and object stores.
    "tests/unit/record",
    "tests/unit/cli",
    "tests/unit/operations",
    "tests/unit/operations/kafka_scripts",
    "tests/unit/operations/text_formats",
    "tests/unit/operations/client_properties",
    "tests/unit/operations/terminal",
    "tests/integration/stores/test_failures.py",
    # The extras.
    "tests/unit/services/registry",
    "tests/integration/zookeeper/test_zookeeper.py",
)
"""The code that depends most on these libraries. Its tests of the level `long` run too."""
TRACING: Final = (
    "tests/unit/adapters/test_tracing.py",
    "tests/unit/handlers/requests/test_tracing.py",
    "tests/unit/client/test_tracing.py",
    "tests/integration/metrics/test_tracing.py",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Environment:
    lowest: tuple[str, ...]
    """The sets of requirements that are installed at their floors."""
    without: tuple[str, ...] = ()
    """The sets that are not installed."""
    tests: dict[str, tuple[str, ...]]
    """The paths for each level. No paths stand for all tests."""


ENVIRONMENTS: Final = (
    Environment(
        lowest=("runtime", "registry", "zookeeper"),
        tests={"core": (), "long": BEYOND_CORE, "release": ("tests/unit/services/registry/test_formats.py",)},
    ),
    # The lowest OpenTelemetry needs an older protobuf than the registry does.
    Environment(lowest=("runtime", "otel"), without=("registry",), tests={"core,long": TRACING}),
)


def main() -> int:
    parser = argparse.ArgumentParser(prog="make test-floors", description=__doc__)
    parser.parse_args()
    try:
        for each in ENVIRONMENTS:
            _run(each)
    except DistError as error:
        parser.exit(1, f"make test-floors: {error}\n")
    return 0


def floors(project: Project, names: Iterable[str]) -> dict[str, Version]:
    """The lowest allowed version of each package. Raises ValueError if a requirement has no single lower bound."""
    sets = requirement_sets(project)
    found = {}
    for each in (Requirement(text) for name in names for text in sets[name]):
        bounds = [bound.version for bound in each.specifier if bound.operator in (">=", "==")]
        if len(bounds) != 1:
            raise ValueError(f"{each} needs exactly one >= or ==")
        found[canonicalize_name(each.name)] = Version(bounds[0])
    return found


def _run(environment: Environment) -> None:
    project = read_project()
    lowest, sets = floors(project, environment.lowest), requirement_sets(project)
    lowest["cython"] = floors(project, ["build"])["cython"]
    tools = sorted(set(sets["test"]).difference(*[sets[name] for name in environment.without]))
    with tempfile.TemporaryDirectory(prefix="raftkafka-floors-") as directory:
        scratch = Path(directory)
        # A copy keeps this environment's build out of the checkout.
        source = _copy_checkout(scratch / "source")
        python = create_environment(scratch / "environment")
        pins = _resolve(python, scratch, lowest, tools)
        pip = [python, "-m", "pip", "--disable-pip-version-check", "--quiet", "install", "--no-deps", "--no-compile"]
        step("installing the floors", *pip, "--use-pep517", "--requirement", pins)
        step("building raftkafka", *pip, "--no-build-isolation", "--editable", source, RAFTKAFKA_STRICT_BUILD="1")
        _check_installed(python, lowest)
        path = os.pathsep.join([str(python.parent), *os.get_exec_path()])
        for level, tests in environment.tests.items():
            pytest = [python, "-m", "pytest", "-q", "-rfEs", "-n", "2", "--level", level, *tests]
            fewer = {"RAFTKAFKA_EXAMPLES": "0.1", "RAFTKAFKA_RAFT_SEEDS": "2"}
            step(f"the tests of the level {level}", *pytest, cwd=source, PATH=path, **fewer)


def _copy_checkout(source: Path) -> Path:
    """Tests read the documentation and the history, so they need more than the sources of the package."""
    step("cloning the checkout", "git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, source)
    step("reading the index", "git", "reset", "--quiet", cwd=source)
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0"):
        if (ROOT / name).is_file():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, source / name)
    return source


def _resolve(python: Path, scratch: Path, lowest: dict[str, Version], tools: list[str]) -> Path:
    """Return a file with the pins of the whole environment."""
    exact, wanted, pins = scratch / "floors.txt", scratch / "tools.txt", scratch / "pins.txt"
    exact.write_text("".join(f"{name}=={version}\n" for name, version in lowest.items()), encoding="utf-8")
    wanted.write_text("\n".join(tools), encoding="utf-8")
    uv = [sys.executable, "-m", "uv", "pip", "compile", "--quiet", "--python", python, "--output-file", pins, exact]
    step("resolving the floors, which must have wheels and fit each other", *uv, *WHEELS_ONLY)
    shutil.copy(LOCK, pins)  # uv prefers the pins in its output file
    # A Kafka client of the tests may ask for more than a floor. Users do not install it.
    step("resolving the tools of the tests", *uv, wanted, "--overrides", exact)
    return pins


def _check_installed(python: Path, lowest: dict[str, Version]) -> None:
    listing = subprocess.check_output([python, "-m", "pip", "--disable-pip-version-check", "list", "--format=json"])
    installed = {canonicalize_name(each["name"]): Version(each["version"]) for each in json.loads(listing)}
    if others := [name for name, floor in lowest.items() if installed.get(name) != floor]:
        raise DistError(f"not installed at the floor: {', '.join(others)}")
    print("installed:", *[f"{name}=={installed[name]}" for name in lowest], flush=True)


if __name__ == "__main__":
    sys.exit(main())
