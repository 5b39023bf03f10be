"""How many examples a property test draws: `make test` draws a part of them, `make test-all` every one."""

from __future__ import annotations

import os
from typing import Final

SHARE: Final = float(os.environ.get("RAFTKAFKA_EXAMPLES", "1"))


def examples(count: int) -> int:
    """The part of `count` that this run draws."""
    return max(5, round(count * SHARE))
