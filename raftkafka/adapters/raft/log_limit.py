"""Rate-limits log lines about misbehaving peers.

Layer 4. A stalled voter, or one with a different secret, is redialled several times a second. Without a limit, the
other nodes would fill their disks with the same line.
"""

from __future__ import annotations

import logging
from typing import Final

AGAIN_S: Final = 30.0
KINDS_MAX: Final = 256
"""The number of distinct messages to remember. Unauthenticated peers control the reasons, so this must be bounded."""


class LimitedLog:
    """A logger with a rate limit. `log` gets at most one line per subject and reason in AGAIN_S seconds."""

    def __init__(self, log: logging.Logger) -> None:
        self._log = log
        self._said: dict[tuple[str, str], tuple[float, int]] = {}

    def say(self, subject: str, reason: str, now: float, *, address: str | None = None) -> None:
        """`now` is the loop time in seconds. `address` is logged instead of `subject` but does not affect the limit,
        because each attempt of a peer comes from a different port.
        """
        said_at, kept_back = self._said.get((subject, reason), (float("-inf"), 0))
        if now - said_at < AGAIN_S:
            self._said[subject, reason] = (said_at, kept_back + 1)
            return
        if len(self._said) >= KINDS_MAX:
            self._said.clear()
        self._said[subject, reason] = (now, 0)
        often = f" (and {kept_back} times more since the last report)" if kept_back else ""
        self._log.warning("closing the Raft connection to %s: %s%s", address or subject, reason, often)
