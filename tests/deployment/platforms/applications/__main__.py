"""`make test-applications`: installs the wheel beside applications' frameworks, and runs their tests with our fixtures.

pip resolves freely, as it does for a user: the lock is not used.
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

from deploy.dist import DistError, make_wheels
from deploy.steps import create_environment, step

HERE: Final = Path(__file__).parent
_OF_ITS_TIME: Final = (
    "starlette==0.38.6 uvicorn==0.30.6 click==8.1.7 cryptography==43.0.1 rich==13.8.1 PyJWT==2.9.0 "
    "prometheus-client==0.21.0 httpx==0.27.2"
)
"""What an application pinned when FastAPI 0.115.0 was new, as far as it runs on Python 3.15."""
APPLICATIONS: Final = {
    "fastapi-0.115.0": ("with_fastapi.py", f"fastapi==0.115.0 {_OF_ITS_TIME}"),
    "fastapi-0.115": ("with_fastapi.py", "fastapi[standard]==0.115.*"),
    "fastapi": ("with_fastapi.py", "fastapi[standard]"),
    "django": ("with_django.py", "django"),
    "gevent": ("with_gevent.py", "gevent confluent-kafka"),
}
"""The tests and the requirements of each. A name without a version stands for its newest release."""


def main() -> int:
    parser = argparse.ArgumentParser(prog="make test-applications", description=__doc__)
    parser.add_argument("names", nargs="*", help=f"of {', '.join(APPLICATIONS)} (default: all)")
    options = parser.parse_args()
    if unknown := set(options.names) - set(APPLICATIONS):
        parser.error(f"there is no application {min(unknown)!r}")
    try:
        run_all(options.names or list(APPLICATIONS))
    except DistError as error:
        parser.exit(1, f"make test-applications: {error}\n")
    return 0


def run_all(names: list[str]) -> None:
    with tempfile.TemporaryDirectory(prefix="raftkafka-applications-") as directory:
        scratch = Path(directory)
        make_wheels(scratch / "source", scratch / "built", "--no-deps")
        [wheel] = (scratch / "built").glob("*.whl")
        for name in names:
            print(f"--- {name}", flush=True)
            _run(name, create_environment(scratch / name), wheel)


def _run(name: str, python: Path, wheel: Path) -> None:
    tests, requirements = APPLICATIONS[name]
    pip = [python, "-m", "pip", "--disable-pip-version-check"]
    install = [*pip, "install", "--quiet", "--no-compile", "--use-pep517"]
    wanted = requirements.split()
    # The framework comes first, and is then held: pip would otherwise solve a conflict by taking an older release.
    step(f"installing {name}", *install, "--no-deps", "--ignore-requires-python", wanted[0])
    held = _installed(python)
    step(f"installing the wheel beside {held}", *install, wheel, "pytest", held, *wanted)
    step(f"pip check beside {held}", *pip, "check")
    print(f"raftkafka is installed beside {held}", flush=True)
    # A copy keeps the checkout's package and its configuration of pytest out of the tests.
    project = shutil.copytree(HERE, python.parents[1] / "project")
    step(f"the tests beside {held}", python, "-m", "pytest", "-q", tests, "node_over_http.py", cwd=project)


def _installed(python: Path) -> str:
    """The pin of the only package in an environment."""
    [pin] = subprocess.check_output([python, "-m", "pip", "freeze"], text=True).split()
    return pin


if __name__ == "__main__":
    sys.exit(main())
