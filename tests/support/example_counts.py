"""How many examples a property test draws: RAFTKAFKA_EXAMPLES=0.1, as in `make test`, draws a tenth."""

from __future__ import annotations

import os
from typing import Final

SHARE: Final = float(os.environ.get("RAFTKAFKA_EXAMPLES", "1"))


def examples(count: int) -> int:
    """The part of `count` that this run draws."""
    return max(5, round(count * SHARE))
