"""I4: every ISR and ELR member holds all committed records at all times, unless its disk lost data."""

from __future__ import annotations

from collections.abc import Iterator

from tests.simulation.history import History


def check(history: History) -> Iterator[str]:
    if len(history.lossy) >= history.min_insync_replicas:
        return
    for event in history.members:
        if event.log_end < event.committed and event.node not in history.lossy:
            yield (
                f"I4: {event.partition[0].hex()[:8]}-{event.partition[1]}: {event.node} is in the {event.role} at "
                f"{event.at:.3f} and ends at {event.log_end}, {event.committed} is committed"
            )
