"""Assignors, which the group leader runs to distribute partitions among the members. Pure.

Their names and behaviour match Kafka's, so this client can share a group with Kafka's clients.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from raftkafka.client.consumer.group.assignors.cooperative import CooperativeStickyAssignor
from raftkafka.client.consumer.group.assignors.range import RangeAssignor
from raftkafka.client.consumer.group.assignors.round_robin import RoundRobinAssignor
from raftkafka.client.consumer.group.assignors.sticky import StickyAssignor
from raftkafka.client.consumer.group.assignors.values import Assignor, Member, Spread
from raftkafka.model.errors import ConfigurationError

ASSIGNORS: Final[Mapping[str, Callable[[], Assignor]]] = {
    RangeAssignor.name: RangeAssignor,
    RoundRobinAssignor.name: RoundRobinAssignor,
    StickyAssignor.name: StickyAssignor,
    CooperativeStickyAssignor.name: CooperativeStickyAssignor,
}

__all__ = ["ASSIGNORS", "Assignor", "Member", "Spread", "assignors_of"]


def assignors_of(strategy: Iterable[str | Assignor]) -> tuple[Assignor, ...]:
    """Build the assignors of `partition.assignment.strategy` in order of preference. Custom ones are allowed.

    Raises:
        ConfigurationError: an assignor is unknown or listed twice, or the list is empty.
    """
    found: dict[str, Assignor] = {}
    for each in (strategy,) if isinstance(strategy, str) else strategy:
        if isinstance(each, str) and each not in ASSIGNORS:
            known = ", ".join(ASSIGNORS)
            raise ConfigurationError(f"partition_assignment_strategy: there is no assignor {each!r}, only {known}")
        assignor = ASSIGNORS[each]() if isinstance(each, str) else each
        if assignor.name in found:
            raise ConfigurationError(f"partition_assignment_strategy names {assignor.name!r} twice")
        found[assignor.name] = assignor
    if not found:
        raise ConfigurationError("partition_assignment_strategy names no assignor")
    return tuple(found.values())
