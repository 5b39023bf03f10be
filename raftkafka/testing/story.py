"""What happened in a cluster, as lines for the report of a failed test.

The cluster's thread writes and any thread reads. Invariant: memory is bounded, and a client that repeats itself takes one line.
"""

from __future__ import annotations

from collections import deque
from dataclasses import asdict, dataclass
from itertools import islice
from typing import Any, Final, Self

from raftkafka.testing.clock import real_time_s

LINES_MAX: Final = 5_000
_FOLDED_WITHIN: Final = 6
"""An event is folded into an equal one among this many lines: clients repeat short cycles of requests."""


@dataclass(slots=True, kw_only=True)
class _Line:
    first_s: float
    last_s: float
    subject: str
    action: str
    detail: str
    count: int = 1

    def __str__(self) -> str:
        if self.count == 1:
            return f"{self.subject} {self.action}{self.detail}"
        return f"{self.subject} {self.action}{self.detail} ({self.count} times)"


class Story:
    TEST: Final = "the test"

    def __init__(self) -> None:
        self._began_s = real_time_s()
        self._lines: deque[_Line] = deque(maxlen=LINES_MAX)

    def plain(self) -> tuple[float, list[dict[str, Any]]]:
        """The arguments of `of_plain`, for a copy in another process."""
        return self._began_s, [asdict(each) for each in self._lines.copy()]

    @classmethod
    def of_plain(cls, began_s: float, lines: list[dict[str, Any]]) -> Self:
        story = cls()
        story._began_s = began_s
        story._lines.extend(_Line(**each) for each in lines)
        return story

    def tell(self, subject: str, action: str, detail: str = "", *, ago_s: float = 0) -> None:
        """Events that differ only in `detail` share a line, which shows the newest detail."""
        at_s = real_time_s() - ago_s
        for line in islice(reversed(self._lines), _FOLDED_WITHIN):
            if self.TEST in (subject, line.subject):
                break  # the reader has to see what came before a fault and what came after it
            if (line.subject, line.action) == (subject, action):
                line.count, line.last_s, line.detail = line.count + 1, at_s, detail
                return
        self._lines.append(_Line(first_s=at_s, last_s=at_s, subject=subject, action=action, detail=detail))

    def text(self, since_s: float = 0) -> str:
        """The events from `since_s` (seconds since the epoch) on, each with its distance from that time."""
        since_s = max(since_s, self._began_s)
        lines = sorted([each for each in self._lines.copy() if each.last_s >= since_s], key=lambda each: each.first_s)
        return "\n".join([f"{max(0, each.first_s - since_s):7.3f} s  {each}" for each in lines])
