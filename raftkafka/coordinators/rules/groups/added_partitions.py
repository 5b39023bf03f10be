"""Decides which partitions were added to a topic after a group had offsets in it.

Pure. The group must get all records of such a partition, so it has a *start* there until it commits. Each offset
stores how many partitions its group knows. Invariant: a commit keeps that number, and it rises only behind the starts in
the log. Any coordinator therefore finds the starts that are missing, and none brings back an offset that was deleted.

Commit times decide only for offsets without that number: a running group commits after the growth, and clocks differ.

A start is offset 0 with a flag. OffsetFetch asks the leader for the earliest offset instead, because a consumer that is
out of range may jump to the end. Any commit replaces a start, also a negative one. Until then, it counts for the
lag, expires and can be deleted like any other offset.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from raftkafka.coordinators.rules.groups.records import CommittedOffset
from raftkafka.model.ids import Offset, TimestampMs, TopicId


class Growth(NamedTuple):
    """A topic that has gained partitions. `steps` has the time of each increase and the count before it, oldest first."""

    topic_id: TopicId
    partition_count: int
    steps: Sequence[tuple[TimestampMs, int]]

    def known_to(self, value: CommittedOffset) -> int:
        """The number of partitions that one offset accounts for. If it does not store one, its commit time decides."""
        later = (count for time_ms, count in self.steps if value.commit_timestamp_ms < time_ms)
        return value.known_partitions or next(later, self.partition_count)

    def known(self, offsets: Iterable[CommittedOffset]) -> int:
        """The number of partitions that a group with these offsets knows. Without offsets, it has missed none."""
        most = 0
        for value in offsets:
            if (most := max(most, self.known_to(value))) >= self.partition_count:
                break
        return most or self.partition_count

    def start(self, offsets: Sequence[CommittedOffset]) -> CommittedOffset:
        """The start in each partition that these offsets do not know. It expires with the last of them."""
        return CommittedOffset(
            offset=Offset(0),
            commit_timestamp_ms=max([each.commit_timestamp_ms for each in offsets]),
            expire_timestamp_ms=max([each.expire_timestamp_ms for each in offsets]),
            topic_id=self.topic_id,
            known_partitions=self.known(offsets),
            is_start=True,
        )
