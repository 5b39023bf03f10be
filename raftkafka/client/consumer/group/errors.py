"""Errors caused by changes of group membership."""

from __future__ import annotations

from raftkafka.model.errors import ApiError


class CommitFailedError(ApiError):
    """The group has rebalanced without this consumer, and other members may own its partitions.

    The next poll rejoins. The records since the last commit will be read again, by this consumer or another.

    If this recurs, raise `max_poll_interval_ms` or lower `max_poll_records`.
    """


class RebalanceInProgressError(ApiError):
    """A rebalance prevented the commit. The consumer still owns its partitions: poll to rejoin, then commit again."""


class FencedInstanceIdError(ApiError):
    """Another consumer joined with the same `group_instance_id` (KIP-345). This one is fenced for good, so stop it."""
