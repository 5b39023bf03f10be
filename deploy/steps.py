"""The steps of the targets that install raftkafka into new environments, such as `make wheels`."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path
from typing import Final

from deploy.dist import DistError
from raftkafka.operations.deploy.packaged import WITHOUT_WHEELS

WHEELS_ONLY: Final = ("--only-binary=:all:", *(f"--no-binary={each}" for each in WITHOUT_WHEELS))
"""Options of pip: users must not need Rust or C libraries."""


def create_environment(directory: Path) -> Path:
    """Create a virtual environment of this interpreter, and return its Python."""
    step("creating the environment", sys.executable, "-m", "venv", directory)
    return directory / "bin" / "python"


def step(what: str, *command: str | Path, cwd: Path | None = None, **variables: str) -> None:
    """Run a command with additional environment variables. Raises DistError if it fails."""
    if subprocess.run(command, cwd=cwd, env={**os.environ, **variables}, check=False).returncode:
        raise DistError(f"failed: {what} (see above)")
