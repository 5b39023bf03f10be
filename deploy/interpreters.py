"""Installs a Python from conda-forge into `.pythons/`, for old Kafka clients and for the tests' base image."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from typing import Final

from deploy.dist import ROOT

HOME: Final = ROOT / ".pythons"


class UnavailableError(Exception):
    """An interpreter cannot be installed. This is not a fault of raftkafka."""


def install(version: str) -> Path:
    """Return the interpreter of a version such as 3.10, and install it if needed. Raises UnavailableError."""
    prefix = HOME / version / "conda"
    if (prefix / "bin" / "python").exists():
        return prefix / "bin" / "python"
    micromamba = shutil.which("micromamba")
    if micromamba is None:
        raise UnavailableError(f"Python {version} comes from conda-forge, and micromamba is not installed")
    create = [micromamba, "create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]
    # The ABI excludes the free-threaded build.
    packages = [_conda_pin(version) or f"python={version}", f"python_abi={version}=*_cp{version.replace('.', '')}"]
    if subprocess.run([*create, "--prefix", prefix, *packages], check=False).returncode:
        raise UnavailableError(f"micromamba could not install Python {version} from conda-forge")
    return prefix / "bin" / "python"


def _conda_pin(version: str) -> str | None:
    lines = (ROOT / "tools" / "conda.lock").read_text(encoding="utf-8").splitlines()
    return next((line.split()[0] for line in lines if line.endswith(f"  # {version}")), None)
