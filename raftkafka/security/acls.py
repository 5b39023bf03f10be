"""Evaluates Kafka's access control lists. Layer 1, pure.

The order of evaluation is that of Kafka's standard authorizer: super users, then any DENY that matches, then any ALLOW,
then `allow.everyone.if.no.acl.found` for resources without a matching ACL.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.rights import ANY_NAME, ANYWHERE, EVERYBODY, AclBinding, AclOperation, AclPermission, PatternType

_ALL: Final = AclOperation.ALL
_INCLUDED_IN: Final[dict[int, frozenset[int]]] = {
    AclOperation.DESCRIBE: frozenset({AclOperation.READ, AclOperation.WRITE, AclOperation.DELETE, AclOperation.ALTER}),
    AclOperation.DESCRIBE_CONFIGS: frozenset({AclOperation.ALTER_CONFIGS}),
}
"""An ALLOW of one of these includes the operation; a DENY does not."""


_UNHEARD_OF: Final = "\0"
"""A name that no resource has."""


@frozen
class Caller:
    """`principal` is `User:name`."""

    principal: str
    host: str


class Rights:
    """All ACLs of a cluster, indexed for per-request checks."""

    def __init__(
        self, acls: Iterable[AclBinding] = (), *, super_users: Collection[str] = (), allow_without_acls: bool = False
    ) -> None:
        self._super_users = frozenset(super_users)
        self._allow_without_acls = allow_without_acls
        self._literal: dict[tuple[int, str], list[AclBinding]] = {}
        self._prefixed: dict[tuple[int, str], list[AclBinding]] = {}
        for acl in acls:
            places = self._literal if acl.pattern_type == PatternType.LITERAL else self._prefixed
            places.setdefault((acl.resource_type, acl.resource_name), []).append(acl)
        self._prefix_lengths = sorted({len(name) for _, name in self._prefixed})

    def allows(self, caller: Caller, operation: int, resource_type: int, name: str) -> bool:
        if caller.principal in self._super_users:
            return True
        acls = list(self._of(resource_type, name))
        if not acls:
            return self._allow_without_acls
        mine = [acl for acl in acls if _concerns(acl, caller)]
        if any(acl.permission_type == AclPermission.DENY and acl.operation in (operation, _ALL) for acl in mine):
            return False
        enough = {operation, _ALL, *_INCLUDED_IN.get(operation, ())}
        return any(acl.permission_type == AclPermission.ALLOW and acl.operation in enough for acl in mine)

    def _of(self, resource_type: int, name: str) -> Iterator[AclBinding]:
        """The ACLs whose pattern matches the resource."""
        yield from self._literal.get((resource_type, name), ())
        if name != ANY_NAME:
            yield from self._literal.get((resource_type, ANY_NAME), ())
        for length in self._prefix_lengths:
            if length > len(name):
                break
            yield from self._prefixed.get((resource_type, name[:length]), ())

    def allows_on_any(self, caller: Caller, operation: int, resource_type: int) -> bool:
        """Whether there can be a resource of this type on which the caller may do this (KIP-679): one ALLOW that no DENY covers."""
        if caller.principal in self._super_users:
            return True
        denied: list[AclBinding] = []
        allowed: list[AclBinding] = []
        for acl in self._all(resource_type):
            if _concerns(acl, caller):
                if acl.permission_type == AclPermission.DENY and acl.operation in (operation, _ALL):
                    denied.append(acl)
                elif acl.permission_type == AclPermission.ALLOW and acl.operation in (operation, _ALL):
                    allowed.append(acl)
        if any(acl.resource_name == ANY_NAME and acl.pattern_type == PatternType.LITERAL for acl in denied):
            return False
        if any(not any(_covers(deny, acl) for deny in denied) for acl in allowed):
            return True
        # A resource without any ACL could still be created.
        return self._allow_without_acls and self.allows(caller, operation, resource_type, _UNHEARD_OF)

    def _all(self, resource_type: int) -> Iterator[AclBinding]:
        for places in (self._literal, self._prefixed):
            for (kind, _), acls in places.items():
                if kind == resource_type:
                    yield from acls


def _concerns(acl: AclBinding, caller: Caller) -> bool:
    return acl.principal in (caller.principal, EVERYBODY) and acl.host in (caller.host, ANYWHERE)


def _covers(deny: AclBinding, allow: AclBinding) -> bool:
    """Whether every resource of `allow` is denied by `deny`."""
    every = allow.pattern_type == PatternType.LITERAL and allow.resource_name == ANY_NAME
    if deny.pattern_type == PatternType.PREFIXED:
        return allow.resource_name.startswith(deny.resource_name) and not every
    return allow.pattern_type == PatternType.LITERAL and allow.resource_name == deny.resource_name
