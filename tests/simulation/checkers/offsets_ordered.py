"""I13: log start <= high watermark <= log end always holds on every replica; log start is monotone per incarnation."""

from __future__ import annotations

from collections.abc import Iterator

from tests.simulation.history import History, Seen


def check(history: History) -> Iterator[str]:
    last: dict[object, Seen] = {}
    for event in history.seen:
        where = f"{event.partition[0].hex()[:8]}-{event.partition[1]} on {event.node} at {event.at:.3f}"
        if not event.log_start <= event.high_watermark <= event.log_end:
            yield f"I13: {where}: start {event.log_start}, HW {event.high_watermark}, end {event.log_end}"
        key = event.node, event.life, event.partition, event.opening
        before = last.get(key, event)
        if event.log_start < before.log_start and not _has_begun_with_batch(before, event):
            yield f"I13: {where}: the log start goes back from {before.log_start} to {event.log_start}"
        last[key] = event


def _has_begun_with_batch(before: Seen, after: Seen) -> bool:
    """An empty follower copies the whole batch that its start splits. A new leader may not know that start yet."""
    was_empty = before.log_start == before.log_end
    return was_empty and not before.is_leader and not after.is_leader and after.log_end > before.log_end
