"""The part of a cluster that a cluster file describes. Pure.

Invariant: each item has one name, and only that name decides whether a scope holds it. So scopes that share no name
share no item, and a file deletes exactly the items that it could list.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from raftkafka.model.api.quotas import CLIENT_ID, USER, QuotaSubject
from raftkafka.model.api.scopes import SECTIONS
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclBinding, AclResourceType
from raftkafka.model.schedules import owner_of
from raftkafka.operations.access_text import subject_of

Item = str | AclBinding | QuotaSubject
"""The key of an entry in its section."""
Prefixes = Mapping[str, tuple[str, ...]]
"""The prefixes of each section."""


@frozen
class Scope:
    """The longest prefix that a name has decides. If both lists have that prefix, the name is excepted."""

    prefixes: Prefixes
    excepted: Prefixes

    def holds(self, section: str, item: Item) -> bool:
        name = _name_that_counts(section, item)
        return _longest(self.prefixes[section], name) > _longest(self.excepted[section], name)

    def inner_prefix(self, section: str, item: Item, stored: Prefixes) -> str | None:
        """The stored prefix of another file that matches the item, if it is longer than the one of this scope."""
        name = _name_that_counts(section, item)
        length = _longest(stored.get(section, ()), name)
        return name[:length] if length > _longest(self.prefixes[section], name) else None

    def takes_over(self, section: str, prefix: str) -> bool:
        """Whether the scope lists this prefix although a shorter one of its own holds the same names."""
        shorter = [each for each in self.prefixes[section] if each != prefix]
        return prefix in self.prefixes[section] and _longest(shorter, prefix) > _longest(self.excepted[section], prefix)

    def among[ItemT: Item](self, section: str, items: Iterable[ItemT]) -> list[ItemT]:
        return [each for each in items if self.holds(section, each)]


def in_all_sections(prefixes: Iterable[str]) -> Prefixes:
    return dict.fromkeys(SECTIONS, tuple(dict.fromkeys(prefixes)))


WHOLE_CLUSTER: Final = Scope(prefixes=in_all_sections([""]), excepted=in_all_sections([]))


def name_of(item: Item) -> str:
    """An ACL has the name of its resource, and a quota that of its user or else its client id. The rest have ""."""
    if isinstance(item, str):
        return item
    if isinstance(item, AclBinding):
        if item.resource_type == AclResourceType.CLUSTER:
            return ""  # or a team with the prefix `kafka-` would own the rights on the cluster
        subject = subject_of(item.resource_type, item.resource_name)
        return item.resource_name if subject is None else subject
    names = {part.entity_type: part.entity_name for part in item}
    return names.get(USER) or names.get(CLIENT_ID) or ""


def _name_that_counts(section: str, item: Item) -> str:
    return owner_of(name_of(item)) if section in ("topics", "acls") else name_of(item)


def why_not_prefix(prefix: str) -> str | None:
    """An exception with a wildcard, or a list without its brackets, would match nothing, and leave its topics to be deleted."""
    if "*" in prefix:
        return f'a prefix has no wildcard: write "{prefix.partition("*")[0]}" instead of "{prefix}"'
    if "," in prefix and "=" not in prefix:  # the user of a certificate has both
        return f'"{prefix}" would be one prefix: give each on its own, in a file as [{prefix}]'
    return None


def _longest(prefixes: Iterable[str], name: str) -> int:
    return max([len(each) for each in prefixes if name.startswith(each)], default=-1)
