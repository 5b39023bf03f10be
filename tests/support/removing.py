"""Removing a directory that a process is writing to."""

from __future__ import annotations

import shutil
from pathlib import Path

TRIES = 1_000


def remove_in_use(directory: Path | str) -> None:
    """Like `rm -r`, but retries if a file appears meanwhile. A node soon notices and stops writing there."""
    for _ in range(TRIES):
        shutil.rmtree(directory, ignore_errors=True)
        if not Path(directory).exists():
            return
    raise AssertionError(f"{directory} comes back again and again")
