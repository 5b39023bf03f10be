"""Decides when a partition that the application requests does not exist. Pure: time is an argument.

A newly added partition may be missing from the view because the queried node lags. A partition is therefore rejected
only if it is still missing after further refreshes.
"""

from __future__ import annotations

from typing import Final

from raftkafka.client.connection.cluster_view import ClusterView
from raftkafka.model.errors import ApiError, ErrorCode

PATIENCE_S: Final = 1.0
REFRESHES: Final = 2


class MissingPartitions:
    """`refreshes` counts the metadata responses applied to the view."""

    def __init__(self, view: ClusterView) -> None:
        self.refreshes = 0
        self._view = view
        self._since: dict[tuple[str, int], tuple[float, int]] = {}

    def refusal(self, topic: str, partition: int, now: float) -> ApiError | None:
        """Return the error for a missing partition; None while it may still appear. Call again after each refresh."""
        known = self._view.topic(topic)
        if known is None or not known.partitions or partition < len(known.partitions):
            self._since.pop((topic, partition), None)
            return None
        since, refreshes = self._since.setdefault((topic, partition), (now, self.refreshes))
        if now - since < PATIENCE_S or self.refreshes - refreshes < REFRESHES:
            return None
        del self._since[topic, partition]
        count = len(known.partitions)
        return ApiError(
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            f"topic {topic!r} has {count} partition{'s' * (count > 1)}, counted from 0: there is no partition {partition}",
        )
