"""The files of the repository that the checks of pages read."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from tests.support.paths import ROOT

_TREES: Final = ("benchmarks", "deploy", "docs", "ops", "raftkafka", "tests", "tools")


def files(pattern: str) -> list[Path]:
    return sorted([*ROOT.glob(pattern), *(path for tree in _TREES for path in (ROOT / tree).rglob(pattern))])
