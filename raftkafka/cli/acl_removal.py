"""Finds the removals of ACLs that would give access by accident. Layer 5, pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import asdict, replace

from raftkafka.model.rights import ANY_NAME, EVERYBODY, AclBinding, AclFilter, AclOperation, AclPermission, PatternType

_IMPLIED = (AclOperation.DESCRIBE, AclOperation.DESCRIBE_CONFIGS)


def lifted_denial(removed: Sequence[AclBinding], kept: Sequence[AclBinding]) -> AclBinding | None:
    """A denial that goes along with allowing entries, although it may restrict an entry that stays.

    The operator most likely wants to withdraw access, and would grant some.
    """
    if all(each.permission_type == AclPermission.DENY for each in removed):
        return None
    return next(iter(needed_denials(removed, kept)), None)


def needed_denials(matching: Sequence[AclBinding], kept: Sequence[AclBinding]) -> list[AclBinding]:
    """The matching denials that may restrict an entry that stays."""
    denials = [each for each in matching if each.permission_type == AclPermission.DENY]
    grants = [each for each in kept if each.permission_type == AclPermission.ALLOW]
    return [denial for denial in denials if any(_may_restrict(denial, grant) for grant in grants)]


def sparing(
    filters: Sequence[AclFilter], matching: Iterable[AclBinding], denials: Sequence[AclBinding]
) -> list[AclFilter]:
    """Filters for the same allowing entries, and for the matching denials other than these."""
    others = [each for each in matching if each.permission_type == AclPermission.DENY and each not in denials]
    grants = [replace(each, permission_type=AclPermission.ALLOW) for each in filters]
    return [*grants, *[AclFilter(**asdict(each)) for each in others]]


def _may_restrict(denial: AclBinding, grant: AclBinding) -> bool:
    """Errs towards True: hosts are not compared, and every operation counts as implying the right to describe."""
    return (
        denial.resource_type == grant.resource_type
        and (denial.principal == grant.principal or EVERYBODY in (denial.principal, grant.principal))
        and (denial.operation in (grant.operation, AclOperation.ALL, *_IMPLIED) or grant.operation == AclOperation.ALL)
        and (_covers(denial, grant.resource_name) or _covers(grant, denial.resource_name))
    )


def _covers(acl: AclBinding, name: str) -> bool:
    if acl.pattern_type == PatternType.PREFIXED:
        return name.startswith(acl.resource_name)
    return acl.resource_name in (name, ANY_NAME)
