"""How long copied records must outlast their copy, so that the operator can check it before the original goes."""

from __future__ import annotations

from typing import Final

KEPT_MIN_MS: Final = 3_600_000
"""A copied or restored record should not expire sooner."""


def expires_soon(age_ms: int, retention_ms: int) -> bool:
    """Whether a record of this age has less than KEPT_MIN_MS left, or less than half of a retention that is shorter."""
    return retention_ms >= 0 and retention_ms - age_ms < min(KEPT_MIN_MS, retention_ms // 2)
