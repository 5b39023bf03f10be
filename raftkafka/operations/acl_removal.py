"""Finds the removals of ACLs that would give access by accident. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import asdict, replace
from typing import Final

from raftkafka.model.rights import ANY_NAME, EVERYBODY, AclBinding, AclFilter, AclOperation, AclPermission, PatternType
from raftkafka.security.acls import STRANGER, Rights

OPEN_SETTING: Final = "allow.everyone.if.no.acl.found"

_IMPLIED = (AclOperation.DESCRIBE, AclOperation.DESCRIBE_CONFIGS)


def lifted_denial(removed: Sequence[AclBinding], kept: Sequence[AclBinding]) -> AclBinding | None:
    """A denial that goes along with allowing entries, although it may restrict an entry that stays.

    The operator most likely wants to withdraw access, and would grant some.
    """
    if all(each.permission_type == AclPermission.DENY for each in removed):
        return None
    return next(iter(needed_denials(removed, kept, is_open=False)), None)


def needed_denials(matching: Sequence[AclBinding], kept: Sequence[AclBinding], *, is_open: bool) -> list[AclBinding]:
    """The matching denials that may restrict an entry that stays or, if `is_open`, keep a resource closed."""
    denials = [each for each in matching if each.permission_type == AclPermission.DENY]
    grants = [each for each in kept if each.permission_type == AclPermission.ALLOW]
    last = left_without_acls(denials, kept) if is_open else set()
    return [denial for denial in denials if denial in last or any(_may_restrict(denial, grant) for grant in grants)]


def left_without_acls(removed: Iterable[AclBinding], kept: Collection[AclBinding]) -> set[AclBinding]:
    """The removed entries with a resource that no kept entry covers. `OPEN_SETTING` opens it to all users."""
    when_open, when_closed = Rights(kept, allow_without_acls=True), Rights(kept)
    return {each for each in removed if _lets_strangers(when_open, each) and not _lets_strangers(when_closed, each)}


def sparing(
    filters: Sequence[AclFilter], matching: Iterable[AclBinding], denials: Sequence[AclBinding]
) -> list[AclFilter]:
    """Filters for the same allowing entries, and for the matching denials other than these."""
    others = [each for each in matching if each.permission_type == AclPermission.DENY and each not in denials]
    grants = [replace(each, permission_type=AclPermission.ALLOW) for each in filters]
    return [*grants, *[AclFilter(**asdict(each)) for each in others]]


def _lets_strangers(rights: Rights, acl: AclBinding) -> bool:
    """Whether any user may do this on some resource of the ACL's pattern."""
    is_for_many = acl.pattern_type == PatternType.PREFIXED or acl.resource_name == ANY_NAME
    name = acl.resource_name + ("\0" if is_for_many else "")
    return rights.allows(STRANGER, acl.operation, acl.resource_type, name)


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
