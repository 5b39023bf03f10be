"""The files that `rk deploy` takes from outside the package's sources.

A wheel has copies of them beside this module. setup.py runs this file to make these, so it imports nothing of the package.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

KIT_PATTERNS: Final = (
    "*.sh",
    "*.service",
    "*.target",
    "*.conf",
    "*.properties",
    "README.md",
    "agent.py",
    "bundle/*.py",
)
"""The files of deploy/ that a host needs."""
LOCK: Final = "requirements.lock"
WITHOUT_WHEELS: Final = ("pysyncobj", "avro")
"""The libraries that are published only as sources. They are pure Python."""


def rules() -> dict[str, bytes]:
    """Prometheus's rules by name. Raises FileNotFoundError."""
    return _read("rules", "ops/prometheus/rules", ("*.yml",))


def kit() -> dict[str, bytes]:
    """The installer and the units by name. Raises FileNotFoundError."""
    return _read("kit", "deploy", KIT_PATTERNS)


def lock() -> bytes:
    """The versions of the libraries. Raises FileNotFoundError."""
    return _read(".", ".", (LOCK,))[LOCK]


def _read(in_wheel: str, in_checkout: str, patterns: tuple[str, ...]) -> dict[str, bytes]:
    here = Path(__file__)
    for directory in (here.parent / in_wheel, here.parents[3] / in_checkout):
        paths = sorted([path for pattern in patterns for path in directory.glob(pattern)])
        if paths:
            return {path.relative_to(directory).as_posix(): path.read_bytes() for path in paths}
    raise FileNotFoundError(
        f"this build lacks {Path(in_checkout, patterns[0])}: use an rk that pip or install.sh installed"
    )
