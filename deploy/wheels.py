"""`make wheels`: builds a manylinux wheel for the processor of this machine.

auditwheel checks the compiled modules against the manylinux policy and tags the wheel. The wheel reaches the output
directory only after it has been installed in a new environment and has passed `smoke_test.py`.
"""

from __future__ import annotations

import argparse
import os
import shutil
import sys
import tempfile
from pathlib import Path

from deploy.dist import EPOCH, LOCKED, ROOT, DistError, make_wheels, version_of
from deploy.steps import WHEELS_ONLY, create_environment, step


def main() -> int:
    parser = argparse.ArgumentParser(prog="make wheels", description="Build and test a manylinux wheel.")
    parser.add_argument("--output", type=Path, default=ROOT / "dist" / "wheels", help="default: dist/wheels")
    options = parser.parse_args()
    if sys.platform != "linux":
        parser.exit(1, "make wheels: manylinux wheels can only be built on Linux\n")
    try:
        print(build(options.output))
    except DistError as error:
        parser.exit(1, f"make wheels: {error}\n")
    return 0


def build(output: Path) -> str:
    """Build and test the wheel, and return its path."""
    with tempfile.TemporaryDirectory(prefix="raftkafka-wheel-") as directory:
        scratch = Path(directory)
        make_wheels(scratch / "source", scratch / "built", "--no-deps")
        version_of(scratch / "built")
        [built] = (scratch / "built").glob("*.whl")
        wheel = _audit(built, scratch / "audited")
        python = create_environment(scratch / "environment")
        pip = [python, "-m", "pip", "--disable-pip-version-check", "--quiet", "install", "--no-compile", "--use-pep517"]
        step("installing the wheel", *pip, *WHEELS_ONLY, wheel, **LOCKED)
        step("the smoke test", python, "-I", ROOT / "deploy" / "smoke_test.py", cwd=scratch)
        output.mkdir(parents=True, exist_ok=True)
        return os.path.relpath(shutil.copy(wheel, output))


def _audit(wheel: Path, output: Path) -> Path:
    command = [sys.executable, "-m", "auditwheel", "repair", "--wheel-dir", output, wheel]
    with_patchelf = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    step("auditwheel", *command, PATH=with_patchelf, SOURCE_DATE_EPOCH=str(EPOCH))
    [audited] = output.glob("*.whl")
    return audited


if __name__ == "__main__":
    sys.exit(main())
