"""Evaluates Kafka's access control lists. Layer 1, pure.

The order of evaluation is that of Kafka's standard authorizer: super users, then any DENY that matches, then any ALLOW,
then `allow.everyone.if.no.acl.found` for resources without a matching ACL. A decision reads only the ACLs that name the
caller or every user.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.hosts import address_of, network_of
from raftkafka.model.rights import ANY_NAME, ANYWHERE, EVERYBODY, AclBinding, AclOperation, AclPermission, PatternType

_ALL: Final = AclOperation.ALL
_INCLUDED_IN: Final[dict[int, frozenset[int]]] = {
    AclOperation.DESCRIBE: frozenset({AclOperation.READ, AclOperation.WRITE, AclOperation.DELETE, AclOperation.ALTER}),
    AclOperation.DESCRIBE_CONFIGS: frozenset({AclOperation.ALTER_CONFIGS}),
}
"""An ALLOW of one of these includes the operation; a DENY does not."""


_UNHEARD_OF: Final = "\0"
"""A name that no resource has."""

_ByPrincipal = dict[str, list[AclBinding]]


@frozen
class Caller:
    """`principal` is `User:name`. `aliases` are its other spellings, in the same form (see `model.users`)."""

    principal: str
    host: str
    aliases: tuple[str, ...] = ()


class Rights:
    """All ACLs of a cluster, indexed for per-request checks."""

    def __init__(
        self, acls: Iterable[AclBinding] = (), *, super_users: Collection[str] = (), allow_without_acls: bool = False
    ) -> None:
        self._super_users = frozenset(super_users)
        self._allow_without_acls = allow_without_acls
        self._literal: dict[tuple[int, str], _ByPrincipal] = {}
        self._prefixed: dict[tuple[int, str], _ByPrincipal] = {}
        self._of_type: dict[int, _ByPrincipal] = {}
        for acl in acls:
            places = self._literal if acl.pattern_type == PatternType.LITERAL else self._prefixed
            places.setdefault((acl.resource_type, acl.resource_name), {}).setdefault(acl.principal, []).append(acl)
            self._of_type.setdefault(acl.resource_type, {}).setdefault(acl.principal, []).append(acl)
        self._prefix_lengths = sorted({len(name) for _, name in self._prefixed})

    def is_super_user(self, caller: Caller) -> bool:
        return caller.principal in self._super_users or not self._super_users.isdisjoint(caller.aliases)

    def allows(self, caller: Caller, operation: int, resource_type: int, name: str) -> bool:
        if self.is_super_user(caller):
            return True
        patterns = [each for each in self._of(resource_type, name) if each is not None]
        if not patterns:
            return self._allow_without_acls
        mine = [acl for each in patterns for acl in _concerning(caller, each)]
        if any(acl.permission_type == AclPermission.DENY and acl.operation in (operation, _ALL) for acl in mine):
            return False
        enough = {operation, _ALL, *_INCLUDED_IN.get(operation, ())}
        return any(acl.permission_type == AclPermission.ALLOW and acl.operation in enough for acl in mine)

    def _of(self, resource_type: int, name: str) -> Iterator[_ByPrincipal | None]:
        """For each pattern that matches the resource, its ACLs or None."""
        yield self._literal.get((resource_type, name))
        if name != ANY_NAME:
            yield self._literal.get((resource_type, ANY_NAME))
        for length in self._prefix_lengths:
            if length > len(name):
                break
            yield self._prefixed.get((resource_type, name[:length]))

    def allows_on_any(self, caller: Caller, operation: int, resource_type: int) -> bool:
        """Whether there can be a resource of this type on which the caller may do this (KIP-679): one that no ACL names
        yet, or one with an ALLOW that no DENY covers.
        """
        if self.allows(caller, operation, resource_type, _UNHEARD_OF):
            return True
        denied: set[tuple[int, str]] = set()
        allowed: set[tuple[int, str]] = set()
        for acl in _concerning(caller, self._of_type.get(resource_type, {})):
            if acl.operation in (operation, _ALL):
                patterns = denied if acl.permission_type == AclPermission.DENY else allowed
                patterns.add((acl.pattern_type, acl.resource_name))
        if (PatternType.LITERAL, ANY_NAME) in denied:
            return False
        return any(
            not any((PatternType.PREFIXED, name[:length]) in denied for length in self._prefix_lengths)
            for _, name in allowed - denied
        )


def _concerning(caller: Caller, acls: _ByPrincipal) -> Iterator[AclBinding]:
    for principal in (caller.principal, *caller.aliases, EVERYBODY):
        for acl in acls.get(principal, ()):
            if acl.host in (ANYWHERE, caller.host) or _has_host(acl, caller.host):
                yield acl


def _has_host(acl: AclBinding, host: str) -> bool:
    address = address_of(host)
    if address is None:
        return False
    if (network := network_of(acl.host)) is not None:
        return network.contains(address)
    named = address_of(acl.host)
    if named is None or named.ip != address.ip:
        return False
    # The HTTP port does not know the zone of a client. A client must not escape a DENY there.
    return named.zone in ("", address.zone) or (not address.zone and acl.permission_type == AclPermission.DENY)
