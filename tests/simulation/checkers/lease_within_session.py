"""I19: when a broker is fenced because its session has expired, its lease has ended."""

from __future__ import annotations

from collections.abc import Iterator

from tests.simulation.history import History


def check(history: History) -> Iterator[str]:
    for each in history.expired:
        if each.has_lease:
            yield f"I19: {each.node} still has its lease at {each.at:.3f}, when it is fenced for its silence"
