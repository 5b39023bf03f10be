"""`make wheels`: builds a manylinux wheel for each interpreter, for the processor of this machine.

auditwheel checks the compiled modules against the manylinux policy and tags the wheel. A wheel reaches the output
directory only after it has been installed in a new environment and has passed `smoke_test.py`. An interpreter that cannot
use the compiled modules gets the pure Python wheel.
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from deploy.dist import EPOCH, ROOT, DistError, make_wheels, version_of
from deploy.interpreters import StepError, create_environment, interpreter_name, pip_install, run_on_each, step


def main() -> int:
    parser = argparse.ArgumentParser(prog="make wheels", description="Build and test manylinux wheels.")
    parser.add_argument("pythons", nargs="*", type=interpreter_name, help="for example 3.12 3.14t (default: all)")
    parser.add_argument("--output", type=Path, default=ROOT / "dist" / "wheels", help="default: dist/wheels")
    options = parser.parse_args()
    if sys.platform != "linux":
        parser.exit(1, "make wheels: manylinux wheels can only be built on Linux\n")
    return run_on_each(partial(build, output=options.output), options.pythons)


def build(name: str, interpreter: Path, *, output: Path) -> str:
    """Build and test the wheel for one interpreter, and return its path."""
    with tempfile.TemporaryDirectory(prefix=f"raftkafka-{name}-") as directory:
        scratch = Path(directory)
        python = create_environment(interpreter, scratch / "environment")
        compiled = _suits_interpreter(python)
        try:
            make_wheels(scratch / "source", scratch / "built", "--no-deps", python=python)
            version_of(scratch / "built", compiled=compiled)
        except DistError as error:
            raise StepError(error) from error
        [wheel] = (scratch / "built").glob("*.whl")
        if compiled:
            wheel = _audit(wheel, scratch / "audited")
        pip_install(python, wheel)
        step("the smoke test", python, "-I", ROOT / "deploy" / "smoke_test.py", cwd=scratch)
        output.mkdir(parents=True, exist_ok=True)
        return os.path.relpath(shutil.copy(wheel, output))


def _suits_interpreter(python: Path) -> bool:
    program = "import runpy, sys; print(runpy.run_path(sys.argv[1])['suits_interpreter']())"
    rule = ROOT / "raftkafka" / "compiled" / "__init__.py"
    return subprocess.check_output([python, "-c", program, rule], text=True).strip() == "True"


def _audit(wheel: Path, output: Path) -> Path:
    command = [sys.executable, "-m", "auditwheel", "repair", "--wheel-dir", output, wheel]
    with_patchelf = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    step("auditwheel", *command, PATH=with_patchelf, SOURCE_DATE_EPOCH=str(EPOCH))
    [audited] = output.glob("*.whl")
    return audited


if __name__ == "__main__":
    sys.exit(main())
