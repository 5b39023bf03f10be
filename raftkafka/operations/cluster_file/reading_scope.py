"""Reads the scope of a cluster file, and finds the entries outside of it. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from yaml import MappingNode, Node

from raftkafka.model.api.scopes import SECTIONS
from raftkafka.model.rights import ANY_NAME
from raftkafka.operations.access_text import entity_text, resource_text
from raftkafka.operations.cluster_file.contents import Contents
from raftkafka.operations.cluster_file.nodes import Nodes
from raftkafka.operations.cluster_file.scope import (
    WHOLE_CLUSTER,
    Item,
    Prefixes,
    Scope,
    in_all_sections,
    name_of,
    why_not_prefix,
)


def read_scope(nodes: Nodes, node: Node | None) -> Scope:
    """After a mistake the result is the whole cluster, so that the entries are not reported too."""
    if node is None:
        return WHOLE_CLUSTER
    before = len(nodes.mistakes)
    fields = nodes.fields(node, "scope", ("prefixes", "except"))
    prefixes, excepted = [_prefixes(nodes, fields.get(key), key) for key in ("prefixes", "except")]
    if len(nodes.mistakes) == before and not any(prefixes.values()):
        nodes.refuse(node, 'scope needs prefixes, such as `prefixes: [shop.]`; the prefix "" matches everything')
    return Scope(prefixes=prefixes, excepted=excepted) if len(nodes.mistakes) == before else WHOLE_CLUSTER


def _prefixes(nodes: Nodes, node: Node | None, what: str) -> Prefixes:
    """One list for all sections, or a list for each of some sections."""
    if not isinstance(node, MappingNode):
        return in_all_sections(_list(nodes, node, what))
    fields = nodes.fields(node, what, SECTIONS)
    return {section: _list(nodes, fields.get(section), section) for section in SECTIONS}


def _list(nodes: Nodes, node: Node | None, what: str) -> tuple[str, ...]:
    found = [] if node is None else nodes.texts(node, what)
    for place, prefix in found:
        if why := why_not_prefix(prefix):
            nodes.refuse(place, why)
    return tuple([prefix for _, prefix in found])


def check_entries(nodes: Nodes, contents: Contents) -> None:
    """An entry outside the scope would be created, and never deleted."""
    # One entry has an ACL for each of its operations.
    outside = {
        (line, text): name_of(item)
        for section, item, line, text in _entries(contents)
        if not contents.scope.holds(section, item)
    }
    for (line, text), name in outside.items():
        hint = ': only the prefix "" holds it' if name in ("", ANY_NAME) else ""
        nodes.refuse_line(line, f"{text} is outside the scope of this file{hint}")


def _entries(contents: Contents) -> Iterator[tuple[str, Item, int, str]]:
    for name, topic in (contents.topics or {}).items():
        yield "topics", name, topic.line, f"topic {name}"
    for name, group in (contents.groups or {}).items():
        yield "groups", name, group.line, f"group {name}"
    for name, user in (contents.users or {}).items():
        yield "users", name, user.line, f"user {name}"
    for acl, line in (contents.acls or {}).items():
        yield "acls", acl, line, f"an ACL belongs to its resource, and {resource_text(acl)}"
    for subject, quota in (contents.quotas or {}).items():
        yield "quotas", subject, quota.line, f"the quota of {entity_text(subject)}"
