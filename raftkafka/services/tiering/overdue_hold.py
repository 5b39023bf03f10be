"""Holds back the retention of uploaded records after a start, if nothing can confirm the node's clock.

A directory that serves as the object store has the clock of its host. A node that starts with that clock far ahead
cannot tell this from a long stop. In both cases its first look at a partition finds records that expired long ago, which a
running leader would have deleted. Their deletion cannot be undone, so it waits, as that of many restore points does.

Invariant: the wait is measured by the event loop's clock, and begins again with each start. The records that it keeps are
its only state.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.model.ids import TimestampMs, TopicIdPartition
from raftkafka.ports.clock import Clock
from raftkafka.services.object_store.steady_clock import WAIT_MS, SteadyClock, is_test_clock
from raftkafka.services.object_store.store_clock import Doubt
from raftkafka.settings.values import ObjectStoreSettings

OVERDUE_MS: Final = WAIT_MS
"""Only records that expired this long ago wait. So a stop for a night raises no problem, and a clock that is less far ahead
deletes records at most a day early."""
HOLD_MAX_MS: Final = 6 * 3_600_000
"""The wait is the delete delay, up to this limit. So a cluster that restarts every day gets through it."""


def hold_ms_of(settings: ObjectStoreSettings, clock: Clock) -> int:
    """The wait for this object store. One with a clock of its own needs none, and neither does a test cluster."""
    if is_test_clock(clock) or not settings.url.startswith("file:"):
        return 0
    return min(settings.delete_delay_ms, HOLD_MAX_MS)


class OverdueHold:
    """The waits of the partitions that one node leads."""

    def __init__(self, clock: SteadyClock, hold_ms: int) -> None:
        self._clock = clock
        self._hold_ms = hold_ms
        self._until_ms: dict[TopicIdPartition, int] = {}
        """The end of each partition's wait, by `SteadyClock.elapsed_ms`. A partition has an entry after its first look."""

    def release(self, key: TopicIdPartition) -> None:
        """The partition has nothing that is overdue. What expires from now on does so while this node watches."""
        if self._hold_ms:
            self._until_ms[key] = self._clock.elapsed_ms()

    def forget(self, key: TopicIdPartition) -> None:
        """This node no longer leads the partition."""
        self._until_ms.pop(key, None)

    async def doubt(
        self, key: TopicIdPartition, now_ms: TimestampMs, expires_by: Callable[[TimestampMs], Awaitable[bool]]
    ) -> Doubt | None:
        """None if the partition's records may expire by `now_ms`.

        `expires_by` tells whether the age of its records deletes any by a given time.
        """
        if not self._hold_ms:
            return None
        elapsed_ms = self._clock.elapsed_ms()
        left_ms = self._until_ms.setdefault(key, elapsed_ms + self._hold_ms) - elapsed_ms
        if left_ms <= 0:
            return None
        if not await expires_by(TimestampMs(now_ms - OVERDUE_MS)):
            self.release(key)
            return None
        return Doubt(
            TimestampMs(0),
            "by this node's clock, retention.ms is long over for uploaded records, but the node has not seen that time "
            f"pass: it was down, or its clock is ahead; they are deleted in {left_ms // 60_000 + 1} min; if the clock "
            "is wrong, correct it before then",
        )
