"""Chooses how often the members of consumer groups and share groups send heartbeats (docs/design/coordinators.md).

A member learns of a new target only from a heartbeat, so their interval decides how long a rebalance takes.
Invariant: by default, no client gives up on a slow broker sooner than it would on Apache Kafka.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.context import NATIVE_SOFTWARE
from raftkafka.settings.values import ConsumerGroupSettings, ShareGroupSettings

INTERVAL_MIN_MS: Final = 500
INTERVAL_MAX_MS: Final = 5_000
HEARTBEATS_PER_S: Final = 1_000
"""What a node spends on short intervals."""
IDLE_INTERVAL_MAX_MS: Final = 15_000
"""The longest that Kafka's default bounds allow. A node reaches it at 10,000 members."""
PATIENT_SOFTWARE: Final = frozenset({"apache-kafka-java", "kgo", NATIVE_SOFTWARE[0]})
"""The libraries that get short intervals, because their timeouts do not depend on the interval.

librdkafka, under its many names, closes the connection if a heartbeat takes longer than one interval. Raising the
interval once the broker is slow does not help, because the member no longer reads the response.
"""


class HeartbeatPace:
    """One per node. The shards keep `members` up to date."""

    def __init__(self) -> None:
        self.members = 0

    def interval_ms(
        self, settings: ConsumerGroupSettings | ShareGroupSettings, software_name: str, *, is_idle: bool = False
    ) -> int:
        """`is_idle`: the member and its target are unchanged. Only such a member waits longer than with Kafka's default."""
        if settings.heartbeat_interval_ms is not None:
            return settings.heartbeat_interval_ms
        least_ms = INTERVAL_MIN_MS if software_name in PATIENT_SOFTWARE else INTERVAL_MAX_MS
        affordable_ms = max(least_ms, self.members * 1000 // HEARTBEATS_PER_S)
        if affordable_ms > INTERVAL_MAX_MS:
            stretched_ms = min(2 * affordable_ms - INTERVAL_MAX_MS, IDLE_INTERVAL_MAX_MS)
            affordable_ms = stretched_ms if is_idle else INTERVAL_MAX_MS
        return min(affordable_ms, max(1, settings.session_timeout_ms // 3))
