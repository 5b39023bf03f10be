"""The ACLs of a cluster, with the indexes that rights and filters need.

The indexes are part of the value, so a change of one ACL rebuilds nothing: a copy shares every inner map that it does
not change. Invariant: a table that is in an image is never changed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import chain, product
from typing import Any, Final

from raftkafka.model.hosts import Network, address_of, network_of
from raftkafka.model.rights import ANY_NAME, OPERATIONS_OF, AclBinding, AclFilter, AclResourceType, PatternType
from raftkafka.model.slices import sliced

Host = Network | str
Pattern = tuple[int, int, str]
"""Resource type, pattern type and resource name."""
ByCaller = dict[tuple[str, Host], tuple[AclBinding, ...]]
"""ACLs by principal and host."""

_STORED: Final = (PatternType.LITERAL, PatternType.PREFIXED)


class AclTable(Mapping[AclBinding, None]):
    """ACLs in the order in which they were added. Building a large table may pause."""

    def __init__(self, acls: Iterable[AclBinding] = ()) -> None:
        self.by_pattern: dict[Pattern, ByCaller] = {}
        self.by_principal: dict[str, dict[tuple[int, Host], dict[AclBinding, None]]] = {}
        """The inner key is resource type and host."""
        self.prefix_lengths: Counter[int] = Counter()
        self.host_bits: Counter[tuple[int, int]] = Counter()
        """The IP versions and sizes of the networks in use."""
        self._places: dict[AclBinding, int] = {}
        self._added = 0
        self._unshared: set[int] = set()
        for acl in sliced(acls):
            self.add(acl)

    @staticmethod
    def of(acls: Iterable[AclBinding]) -> AclTable:
        """`acls` itself if it is a table."""
        return acls if isinstance(acls, AclTable) else AclTable(acls)

    def __len__(self) -> int:
        return len(self._places)

    def __iter__(self) -> Iterator[AclBinding]:
        return iter(self._places)

    def __contains__(self, acl: object) -> bool:
        return acl in self._places

    def __getitem__(self, acl: AclBinding) -> None:
        if acl not in self._places:
            raise KeyError(acl)

    def copy(self) -> AclTable:
        made = AclTable()
        made.by_pattern, made.by_principal = self.by_pattern.copy(), self.by_principal.copy()
        made.prefix_lengths, made.host_bits = self.prefix_lengths.copy(), self.host_bits.copy()
        made._places, made._added = self._places.copy(), self._added
        self._unshared = set()
        return made

    def add(self, acl: AclBinding) -> None:
        if self._places.setdefault(acl, self._added) != self._added:
            return
        self._added += 1
        host = _indexed(acl.host)
        callers = self._own(self.by_pattern, (acl.resource_type, acl.pattern_type, acl.resource_name))
        callers[acl.principal, host] = (*callers.get((acl.principal, host), ()), acl)
        self._own(self._own(self.by_principal, acl.principal), (acl.resource_type, host))[acl] = None
        self._count(acl, host, 1)

    def remove(self, acl: AclBinding) -> None:
        """Remove an existing ACL."""
        del self._places[acl]
        host, pattern = _indexed(acl.host), (acl.resource_type, acl.pattern_type, acl.resource_name)
        callers = self._own(self.by_pattern, pattern)
        callers[acl.principal, host] = tuple([each for each in callers[acl.principal, host] if each != acl])
        _prune(callers, (acl.principal, host))
        _prune(self.by_pattern, pattern)
        kinds = self._own(self.by_principal, acl.principal)
        del self._own(kinds, (acl.resource_type, host))[acl]
        _prune(kinds, (acl.resource_type, host))
        _prune(self.by_principal, acl.principal)
        self._count(acl, host, -1)

    def _own(self, outer: dict[Any, Any], key: object) -> dict[Any, Any]:
        """The inner map under `key`, copied first if another table has it too."""
        inner: dict[Any, Any] | None = outer.get(key)
        if inner is None or id(inner) not in self._unshared:
            inner = outer[key] = {} if inner is None else inner.copy()
            self._unshared.add(id(inner))
        return inner

    def _count(self, acl: AclBinding, host: Host, step: int) -> None:
        if acl.pattern_type != PatternType.LITERAL:
            self.prefix_lengths[len(acl.resource_name)] += step
            _prune(self.prefix_lengths, len(acl.resource_name))
        if isinstance(host, Network):
            self.host_bits[host.version, host.host_bits] += step
            _prune(self.host_bits, (host.version, host.host_bits))

    def matching(self, filters: Iterable[AclFilter]) -> dict[AclFilter, tuple[AclBinding, ...]]:
        """The ACLs of each filter, in the table's order. Only filters without name, principal and host scan. May pause."""
        found: dict[AclFilter, tuple[AclBinding, ...]] = {}
        by_host: dict[str, list[AclBinding]] = {}
        for wanted in sliced(filters):
            if wanted in found:
                continue
            if wanted.resource_name is not None or wanted.principal is not None:
                places = {self._places[acl]: acl for acl in sliced(self._candidates(wanted)) if wanted.matches(acl)}
                found[wanted] = tuple([places[at] for at in sorted(places)])
                continue
            if wanted.host is not None and not by_host:
                for acl in sliced(self):
                    by_host.setdefault(acl.host, []).append(acl)
            candidates = self if wanted.host is None else by_host.get(wanted.host, ())
            found[wanted] = tuple([acl for acl in sliced(candidates) if wanted.matches(acl)])
        return found

    def _candidates(self, wanted: AclFilter) -> Iterable[AclBinding]:
        """A superset of the filter's ACLs, from the index that has fewer."""
        own: Collection[Collection[AclBinding]] = self.by_principal.get(wanted.principal or "", {}).values()
        if wanted.resource_name is None:
            return chain.from_iterable(own)
        patterns = [self.by_pattern[each] for each in self._patterns(wanted) if each in self.by_pattern]
        if wanted.principal is not None and wanted.host is not None:
            caller = (wanted.principal, _indexed(wanted.host))
            return [acl for each in patterns for acl in each.get(caller, ())]
        callers = sum(map(len, patterns))
        if wanted.principal is not None and len(own) < callers and sum(map(len, own)) < callers:
            return chain.from_iterable(own)
        return (acl for each in patterns for acls in each.values() for acl in acls)

    def _patterns(self, wanted: AclFilter) -> Iterator[Pattern]:
        name = wanted.resource_name or ""
        names: list[tuple[int, str]] = [(each, name) for each in _STORED]
        if wanted.pattern_type == PatternType.MATCH:
            names.append((PatternType.LITERAL, ANY_NAME))
            names += [(PatternType.PREFIXED, name[:length]) for length in self.prefix_lengths if length < len(name)]
        kinds = OPERATIONS_OF if wanted.resource_type == AclResourceType.ANY else (wanted.resource_type,)
        return ((kind, *each) for kind, each in product(kinds, names))


def _prune(outer: dict[Any, Any], key: object) -> None:
    if not outer[key]:
        del outer[key]


def _indexed(host: str) -> Host:
    """An address is a network without host bits. Other text can only match as it is."""
    address = address_of(host)
    return network_of(host) or host if address is None else Network(address.ip.version, int(address.ip), 0)
