"""The runbooks that the console serves, so that a remedy's link works without the internet.

A wheel has copies of ops/runbooks/ beside this module. setup.py and deploy/Containerfile make them.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

IN_PACKAGE: Final = "raftkafka/console/runbook_copies"
IN_CHECKOUT: Final = "ops/runbooks"
"""Also their path on the HTTP listener, so the console's address completes an alert's `runbook_url`."""


def runbooks() -> dict[str, bytes]:
    """The Markdown files by name. Empty if the build lacks them: a node must start without."""
    root = Path(__file__).parents[2]
    paths = [*(root / IN_PACKAGE).glob("*.md")] or [*(root / IN_CHECKOUT).glob("*.md")]
    return {path.name: path.read_bytes() for path in sorted(paths)}
