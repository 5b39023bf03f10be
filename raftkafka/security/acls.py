"""Evaluates Kafka's access control lists. Layer 1, pure.

The order of evaluation is that of Kafka's standard authorizer: super users, then any DENY that matches, then any ALLOW,
then `allow.everyone.if.no.acl.found` for resources without a matching ACL. A decision reads only the ACLs that name the
caller's principal and host, or a wildcard for them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import product
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.hosts import Network, address_of, network_of
from raftkafka.model.rights import ANY_NAME, ANYWHERE, EVERYBODY, AclBinding, AclOperation, AclPermission, PatternType

_ALL: Final = AclOperation.ALL
_INCLUDED_IN: Final[dict[int, frozenset[int]]] = {
    AclOperation.DESCRIBE: frozenset({AclOperation.READ, AclOperation.WRITE, AclOperation.DELETE, AclOperation.ALTER}),
    AclOperation.DESCRIBE_CONFIGS: frozenset({AclOperation.ALTER_CONFIGS}),
}
"""An ALLOW of one of these includes the operation; a DENY does not."""


_UNHEARD_OF: Final = "\0"
"""A name that no resource has."""

_Host = Network | str
_ByCaller = dict[tuple[str, _Host], list[AclBinding]]
"""ACLs by principal and host."""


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
        self._literal: dict[tuple[int, str], _ByCaller] = {}
        self._prefixed: dict[tuple[int, str], _ByCaller] = {}
        self._of_type: dict[int, _ByCaller] = {}
        self._host_bits: set[tuple[int, int]] = set()
        for acl in acls:
            host = _indexed(acl.host)
            if isinstance(host, Network):
                self._host_bits.add((host.version, host.host_bits))
            key = (acl.principal, host)
            places = self._literal if acl.pattern_type == PatternType.LITERAL else self._prefixed
            places.setdefault((acl.resource_type, acl.resource_name), {}).setdefault(key, []).append(acl)
            self._of_type.setdefault(acl.resource_type, {}).setdefault(key, []).append(acl)
        self._prefix_lengths = sorted({len(name) for _, name in self._prefixed})

    def is_super_user(self, caller: Caller) -> bool:
        return caller.principal in self._super_users or not self._super_users.isdisjoint(caller.aliases)

    def allows(self, caller: Caller, operation: int, resource_type: int, name: str) -> bool:
        if self.is_super_user(caller):
            return True
        patterns = [each for each in self._of(resource_type, name) if each is not None]
        if not patterns:
            return self._allow_without_acls
        mine = list(self._concerning(caller, patterns))
        if any(acl.permission_type == AclPermission.DENY and acl.operation in (operation, _ALL) for acl in mine):
            return False
        enough = {operation, _ALL, *_INCLUDED_IN.get(operation, ())}
        return any(acl.permission_type == AclPermission.ALLOW and acl.operation in enough for acl in mine)

    def _of(self, resource_type: int, name: str) -> Iterator[_ByCaller | None]:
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
        for acl in self._concerning(caller, [self._of_type.get(resource_type, {})]):
            if acl.operation in (operation, _ALL):
                patterns = denied if acl.permission_type == AclPermission.DENY else allowed
                patterns.add((acl.pattern_type, acl.resource_name))
        if (PatternType.LITERAL, ANY_NAME) in denied:
            return False
        return any(
            not any((PatternType.PREFIXED, name[:length]) in denied for length in self._prefix_lengths)
            for _, name in allowed - denied
        )

    def _concerning(self, caller: Caller, patterns: Sequence[_ByCaller]) -> Iterator[AclBinding]:
        """The ACLs of these patterns that name the caller's principal and host."""
        address = address_of(caller.host)
        hosts: list[_Host] = [ANYWHERE, caller.host]
        if address is not None and self._host_bits:
            version, number = address.ip.version, int(address.ip)
            hosts += [Network(version, number >> bits, bits) for each, bits in self._host_bits if each == version]
        for acls in patterns:
            for key in product((caller.principal, *caller.aliases, EVERYBODY), hosts):
                for acl in acls.get(key, ()):
                    if "%" not in acl.host or address is None or _is_in_zone(address.zone, acl):
                        yield acl


def _indexed(host: str) -> _Host:
    """An address is a network without host bits. Other text can only match as it is."""
    address = address_of(host)
    return network_of(host) or host if address is None else Network(address.ip.version, int(address.ip), 0)


def _is_in_zone(zone: str, acl: AclBinding) -> bool:
    named = address_of(acl.host)
    # The HTTP port does not know the zone of a client. A client must not escape a DENY there.
    return named is None or named.zone == zone or (not zone and acl.permission_type == AclPermission.DENY)
