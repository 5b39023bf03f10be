"""Builds the library that a node preloads so that a test can inject faults into its system calls."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Final

FAULTS: Final = Path(__file__).with_name("faults.c")


def build_faults(library: Path) -> None:
    command = ["cc", "-std=gnu23", "-shared", "-fPIC", "-O2", "-Wall", "-o", str(library), str(FAULTS), "-ldl"]
    subprocess.run(command, check=True, timeout=60)
