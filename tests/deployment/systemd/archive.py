"""The offline archive that the machines install."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from tests.support.paths import ROOT


def make_archive(scratch: Path, checkout: Path = ROOT, python: str | Path = sys.executable) -> Path:
    """Build the archive as `make dist` does."""
    command = [python, checkout / "deploy/dist.py", "--output", scratch]
    return Path(subprocess.check_output(command, text=True).strip())
