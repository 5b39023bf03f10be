"""Says in sentences how the ACLs and quotas here differ from those of a source. Pure.

In each function, `noun` is "ACL" or "quota". The source chooses the names in the sentences, so their length is bounded.
"""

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


def problems(noun: str, differences: Differences[Any]) -> list[str]:
    """What the source has, but the link does not set here. May pause."""
    by_reason: dict[str, list[Right]] = {}
    for entry, reason in sliced(differences.refused):
        by_reason.setdefault(reason, []).append(entry)
    refused = list(by_reason.items())
    found = [f"{noun}s are left out ({reason[:300]}): {_listed(each)}" for reason, each in refused[:REASONS_SHOWN]]
    others = sum([len(entries) for _, entries in refused[REASONS_SHOWN:]])
    if others:
        found.append(f"{others} more {noun}s are left out")
    if differences.withheld:
        what = "removed" if noun == "ACL" else "changed or removed"
        text = f"the source still has {noun}s that were {what} here; do the same there, or set them again here"
        found.append(f"{text}: {_listed(differences.withheld)}")
    return found


def extras(noun: str, differences: Differences[Any]) -> list[str]:
    """What only this cluster has."""
    if not differences.extra:
        return []
    return [f"{noun}s that the source lacks stay in force here: {_listed(differences.extra)}"]


def removals(noun: str, differences: Differences[Any]) -> list[str]:
    """What the link removes here."""
    if not differences.removed:
        return []
    return [f"{noun}s that the source has dropped are removed here: {_listed(differences.removed)}"]


def _listed(entries: Sequence[Right]) -> str:
    # An entry may contain "and", so the count is set off by a semicolon.
    shown = "; ".join([_described(each) for each in entries[:RIGHTS_SHOWN]])
    if len(entries) > RIGHTS_SHOWN:
        return f"{shown}; and {len(entries) - RIGHTS_SHOWN} more"
    return shown


def _described(entry: Right) -> str:
    if isinstance(entry, AclBinding):
        return _described_acl(entry)
    parts = [f"{each.entity_type[:20]} {(each.entity_name or '<default>')[:100]!r}" for each in entry[:2]]
    return " and ".join(parts)


def _described_acl(acl: AclBinding) -> str:
    permission = _name(AclPermission, acl.permission_type)
    operation = _name(AclOperation, acl.operation)
    resource_type = _name(AclResourceType, acl.resource_type)
    prefix = " prefix" if acl.pattern_type == PatternType.PREFIXED else ""
    host = "" if acl.host == "*" else f" from {acl.host[:50]!r}"
    return (
        f"{permission} {acl.principal[:100]!r} {operation} on {resource_type}{prefix} {acl.resource_name[:100]!r}{host}"
    )


def _name(kind: type[IntEnum], number: int) -> str:
    if number not in tuple(kind):
        return str(number)  # A newer source may know more values.
    return kind(number).name.lower().replace("_", "-")
