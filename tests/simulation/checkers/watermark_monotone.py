"""I7: the high watermark shown to a consumer never goes back, except a Kafka client's from an end that was not committed.

Until a new leader's high watermark has reached the start of its epoch, it refuses native fetches, and tells Kafka's
clients at least the log end with which it took over from another node. They see a lower one only if it loses the lead
before that end is committed.
"""

from __future__ import annotations

from collections.abc import Iterator

from tests.simulation.history import History


def check(history: History) -> Iterator[str]:
    if len(history.lossy) >= history.min_insync_replicas:
        return
    abandoned = _abandoned_ends(history)
    highest: dict[object, tuple[int, float]] = {}
    for event in history.watermarks:
        if event.partition[0] in history.deleted:
            continue
        key = event.reader, event.partition
        known, at = highest.get(key, (0, 0.0))
        if event.high_watermark < known:
            yield (
                f"I7: {event.partition}: {event.reader} was shown {known} at {at:.3f} "
                f"and {event.high_watermark} at {event.at:.3f}"
            )
        elif not (event.speaks_kafka and (event.partition[1], event.high_watermark) in abandoned):
            highest[key] = event.high_watermark, event.at


def _abandoned_ends(history: History) -> set[tuple[int, int]]:
    """The partition numbers and the ends that a leader has inherited, and has not committed in its epoch."""
    reached = {(each.partition, each.leader_epoch): each.high_watermark for each in history.counted}
    return {
        (each.partition[1], end)
        for each in history.led
        if (end := each.uncommitted_end) is not None and reached.get((each.partition, each.leader_epoch), 0) < end
    }
