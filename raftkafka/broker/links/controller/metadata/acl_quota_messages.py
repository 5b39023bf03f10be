"""Says in sentences how the ACLs and quotas here differ from those of a source. Layer 3, pure."""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum
from typing import Any, Final

from raftkafka.metadata.decide.link_rights import Differences
from raftkafka.metadata.links import Right
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType, PatternType
from raftkafka.model.slices import sliced

RIGHTS_SHOWN: Final = 50
REASONS_SHOWN: Final = 5


def problems(noun: str, told: Differences[Any]) -> list[str]:
    """`noun` is ACL or quota. May pause."""
    by_reason: dict[str, list[Right]] = {}
    for right, reason in sliced(told.refused):
        by_reason.setdefault(reason, []).append(right)
    found = [
        f"{noun}s are left out ({why[:300]}): {_listed(each)}" for why, each in [*by_reason.items()][:REASONS_SHOWN]
    ]
    if others := sum(map(len, [*by_reason.values()][REASONS_SHOWN:])):
        found.append(f"{others} more {noun}s are left out")
    if told.withheld:
        what = "removed" if noun == "ACL" else "changed or removed"
        text = f"the source still has {noun}s that were {what} here; do the same there, or set them again here"
        found.append(f"{text}: {_listed(told.withheld)}")
    return found


def extras(noun: str, told: Differences[Any]) -> list[str]:
    return [f"{noun}s that the source lacks stay in force here: {_listed(told.extra)}"] if told.extra else []


def removals(noun: str, told: Differences[Any]) -> list[str]:
    text = f"{noun}s that the source has dropped are removed here"
    return [f"{text}: {_listed(told.removed)}"] if told.removed else []


def _listed(rights: Sequence[Right]) -> str:
    more = f"; and {len(rights) - RIGHTS_SHOWN} more" if len(rights) > RIGHTS_SHOWN else ""
    return "; ".join(map(_worded, rights[:RIGHTS_SHOWN])) + more


def _worded(right: Right) -> str:
    if not isinstance(right, AclBinding):
        return " and ".join(
            [f"{each.entity_type[:20]} {(each.entity_name or '<default>')[:100]!r}" for each in right[:2]]
        )
    prefix = " prefix" if right.pattern_type == PatternType.PREFIXED else ""
    host = "" if right.host == "*" else f" from {right.host[:50]!r}"
    return (
        f"{_name(AclPermission, right.permission_type)} {right.principal[:100]!r} {_name(AclOperation, right.operation)} on "
        f"{_name(AclResourceType, right.resource_type)}{prefix} {right.resource_name[:100]!r}{host}"
    )


def _name(kind: type[IntEnum], number: int) -> str:
    return kind(number).name.lower().replace("_", "-") if number in tuple(kind) else str(number)
