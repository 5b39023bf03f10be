"""Keeps repeated log lines from filling a disk. Time is an argument.

Peers and clients choose both the text of such lines and their frequency, so the lines and the memory are both bounded.
"""

from __future__ import annotations

import logging
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Final

KEYS_MAX: Final = 256
"""The number of different lines that a log remembers."""


@dataclass(slots=True)
class _Line:
    """When a line was last written, and how often it has been suppressed since."""

    written_at: float
    suppressed: int = 0


class LimitedLog:
    """A logger with two limits. A line reports how many lines were suppressed before it.

    The same line is written at most once in `again_s` seconds. All lines together get a burst of `burst`, and then one
    line every `every_s` seconds.
    """

    def __init__(self, log: logging.Logger, *, again_s: float = 60.0, burst: int = 20, every_s: float = 3.0) -> None:
        self._log = log
        self._again_s = again_s
        self._burst = burst
        self._every_s = every_s
        self._lines: dict[Hashable, _Line] = {}
        self._allowance = float(burst)
        self._refilled_at = float("-inf")
        self._beyond_burst = 0

    def write(
        self, level: int, text: str, *, now: float, key: Hashable = None, error: BaseException | None = None
    ) -> None:
        """Log `text`, with the traceback of `error`, unless a limit is reached. `now` is a monotonic time in seconds.

        Lines with the same `key` count as the same line. By default, the key is the text.
        """
        if key is None:
            key = text
        last = self._lines.get(key)
        if last is not None and now - last.written_at < self._again_s:
            last.suppressed += 1
            return
        if not self._take_allowance(now):
            self._beyond_burst += 1
            return

        if last is not None and last.suppressed:
            text += f" (and {last.suppressed} times more since the last report)"
        if self._beyond_burst:
            text += f" (and {self._beyond_burst} more lines that were not logged)"
            self._beyond_burst = 0
        if len(self._lines) >= KEYS_MAX:
            self._lines.clear()
        self._lines[key] = _Line(written_at=now)
        self._log.log(level, "%s", text, exc_info=error)

    def _take_allowance(self, now: float) -> bool:
        earned = (now - self._refilled_at) / self._every_s
        self._allowance = min(self._allowance + earned, self._burst)
        self._refilled_at = now
        if self._allowance < 1:
            return False
        self._allowance -= 1
        return True
