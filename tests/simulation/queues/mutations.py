"""Deliberate bugs in the retention of a queue."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from raftkafka.coordinators.shares import holds
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.cleanup.log_cleanup import LogCleanup
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.queues.scenario import LEFTOVERS, SCENARIO


def retain_for_the_quickest_group() -> Bug:
    """Retention deletes what any one group has finished."""
    return _with_limit(max)


def pass_a_group_without_a_start_offset() -> Bug:
    """A group that has not begun, or does not respond, holds nothing."""
    return _with_limit(lambda starts: min(filter(None, starts), default=0))


def _with_limit(limit: Callable[[Iterable[int]], int]) -> Bug:
    def retention_limit(self: LogCleanup) -> int:
        groups = self._state.config.holding_groups
        return limit(map(self.finished_below, groups)) if groups else INT64_MAX

    return _replaced(LogCleanup, "retention_limit", lambda _: retention_limit)


def hold_only_on_the_leader() -> Bug:
    """A follower applies its topic's retention alone."""

    def make(original: Any) -> Any:
        return lambda self: INT64_MAX if self._state.leader is None else original(self)

    return _replaced(LogCleanup, "retention_limit", make)


def delete_what_was_delivered() -> Bug:
    """The hold is lifted up to the next offset to deliver."""

    def make(original: Any) -> Any:
        return lambda shares: {each: each.stored.deliveries.next_offset for each in original(shares)}

    return _replaced(holds, "_starts_to_store", make)


def never_lift_the_hold() -> Bug:
    """No leader asks its groups."""
    return _replaced(holds, "waits_for_groups", lambda _: lambda partition: False)


HUNTS = Hunts(
    SCENARIO,
    Hunt(retain_for_the_quickest_group, "S10"),
    Hunt(pass_a_group_without_a_start_offset, "S10"),
    Hunt(hold_only_on_the_leader, "S10"),
    Hunt(delete_what_was_delivered, "S10"),
    Hunt(never_lift_the_hold, LEFTOVERS),
    seeds_max=20,
)
