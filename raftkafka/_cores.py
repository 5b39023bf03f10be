"""The number of processor cores that this process may use. The broker and adapters share it."""

from __future__ import annotations

import os


def usable_cores() -> int:
    """Linux reports the cores to which the process is bound. Other systems report all of them."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1
