"""Rate-limits log lines about bad connections.

Layer 4. Clients control both the reason and the frequency, so the limit applies to all lines together.
"""

from __future__ import annotations

import logging
from typing import Final

LINES_MAX: Final = 20
"""The burst size. After a burst, one line is allowed every EVERY_S seconds."""
EVERY_S: Final = 3.0


class LimitedLog:
    """Logs a burst of LINES_MAX lines, then one per EVERY_S seconds. Each line reports how many were suppressed."""

    def __init__(self, log: logging.Logger) -> None:
        self._log = log
        self._left = float(LINES_MAX)
        self._at = float("-inf")
        self._kept_back = 0

    def say(self, level: int, message: str, *, now: float) -> None:
        """`now` is the loop's clock, in seconds."""
        self._left = min(float(LINES_MAX), self._left + (now - self._at) / EVERY_S)
        self._at = now
        if self._left < 1:
            self._kept_back += 1
            return
        self._left -= 1
        more = f" (and {self._kept_back} more connections that were not logged)" if self._kept_back else ""
        self._kept_back = 0
        self._log.log(level, "%s%s", message, more)
