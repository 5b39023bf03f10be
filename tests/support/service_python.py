"""The interpreter with which tests install a service."""

import sys
from pathlib import Path
from typing import Final

PYTHON: Final = Path(sys.executable).resolve()
"""The one behind the tests' virtual environment."""


def why_no_python() -> str | None:
    """Why a service cannot use `PYTHON`, or None if it can."""
    if str(PYTHON).startswith(("/home/", "/root/", "/tmp/")):
        return f"needs a Python that services can see, not {PYTHON}"
    return None
