"""Reads a cluster file, and finds every mistake that shows without a cluster. Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, Final

from yaml import MappingNode, Node

from raftkafka.metadata.group_configs import GROUP_CONFIGS, why_too_large
from raftkafka.metadata.topic_configs import why_invalid, why_not_together
from raftkafka.model.quantities import plain_value
from raftkafka.model.topics import INTERNAL_TOPICS, collision_key, why_illegal
from raftkafka.operations.cluster_file.contents import (
    VERSION,
    Contents,
    Group,
    MistakesError,
    Topic,
    WrongFileError,
    belongs_to_a_move,
)
from raftkafka.operations.cluster_file.nodes import Nodes, compose, is_blank, line_of, suggestion
from raftkafka.operations.cluster_file.reading_access import read_acls, read_quotas, read_users
from raftkafka.operations.cluster_file.reading_scope import check_entries, read_scope
from raftkafka.operations.cluster_file.scope import WHOLE_CLUSTER, Scope
from raftkafka.settings.topics import TOPIC_CONFIGS, WITHOUT_EFFECT


def read(content: bytes) -> Contents:
    """Raises MistakesError."""
    nodes = Nodes()
    fields = _top_level(nodes, content)
    scope = read_scope(nodes, fields.get("scope"))
    sections = {}
    for name, section in _SECTIONS.items():
        if name in fields and is_blank(fields[name]):
            empty = "[]" if name in ("acls", "quotas") else "{}"
            nodes.refuse(fields[name], f"{name} is blank: write {empty} for none, or remove it to leave them alone")
        elif name in fields:
            sections[name] = section(nodes, fields[name])
    contents = Contents(scope=scope, **sections)
    if scope != WHOLE_CLUSTER:
        check_entries(nodes, contents)
    if nodes.mistakes:
        raise MistakesError(nodes.mistakes)
    return contents


def scope_of(content: bytes) -> Scope:
    """The scope of a file, whatever its sections list. Raises MistakesError."""
    nodes = Nodes()
    scope = read_scope(nodes, _top_level(nodes, content).get("scope"))
    if nodes.mistakes:
        raise MistakesError(nodes.mistakes)
    return scope


def _top_level(nodes: Nodes, content: bytes) -> dict[str, Node]:
    root = compose(content)
    known = ("version", "scope", *_SECTIONS)
    if not isinstance(root, MappingNode) or _has_foreign_keys(root, known):
        raise WrongFileError("this is no cluster file; rk export prints one")
    fields = nodes.fields(root, "the file", known)
    if "version" not in fields:
        # An export ends with the version, so no part of one passes for a whole file.
        last_key, _ = root.value[-1] if root.value else (root, None)
        nodes.refuse(last_key, f"the file lacks `version: {VERSION}`, so it may be cut off; if it is whole, add that")
    elif (version := nodes.text(fields["version"], "version")) not in (None, VERSION):
        nodes.refuse(fields["version"], f"this release reads version {VERSION}, not {version!r}")
    return fields


def _has_foreign_keys(root: MappingNode, known: Collection[str]) -> bool:
    """One or two unknown keys may be misspelt ones, and so may a few more beside the right ones."""
    count = len(root.value)
    names = (key.value for key, _ in root.value if isinstance(key.value, str))
    return count > 2 * len(known) or (count > 2 and not any(name in known for name in names))


def _topics(nodes: Nodes, section: Node) -> dict[str, Topic]:
    topics: dict[str, Topic] = {}
    similar: dict[str, str] = {}
    for name, (key, value) in nodes.pairs(section, "topics").items():
        if why := why_illegal(name):
            nodes.refuse(key, why)
        elif name in INTERNAL_TOPICS:
            nodes.refuse(key, f"{name} is an internal topic, which the brokers maintain")
        elif (other := similar.setdefault(collision_key(name), name)) != name:
            nodes.refuse(key, f"topic {name} collides with topic {other} in line {topics[other].line}")
        fields = nodes.fields(value, f"topic {name}", ("partitions", "replication-factor", "configs"))
        configs, lines = _configs(nodes, fields.get("configs"), (*TOPIC_CONFIGS, *WITHOUT_EFFECT), _why_not_for_topic)
        if why := why_not_together(configs):
            nodes.refuse(key, why)
        topics[name] = Topic(
            partitions=nodes.number(fields.get("partitions"), "partitions"),
            replication_factor=nodes.number(fields.get("replication-factor"), "replication-factor"),
            configs=configs,
            line=line_of(key),
            lines=lines | {each: line_of(node) for each, node in fields.items()},
        )
    return topics


def _why_not_for_topic(config: str, value: str) -> str | None:
    if belongs_to_a_move(config, value):
        return f'{config} can only be "*" here: rk reassign maintains the lists of replicas'
    return why_invalid(config, value)


def _groups(nodes: Nodes, section: Node) -> dict[str, Group]:
    groups = {}
    for name, (key, value) in nodes.pairs(section, "groups").items():
        fields = nodes.fields(value, f"group {name}", ("configs",))
        configs, _ = _configs(nodes, fields.get("configs"), GROUP_CONFIGS, _why_not_for_group)
        if why := why_too_large(name, configs) if name else "a group needs a name":
            nodes.refuse(key, why)
        groups[name] = Group(configs=configs, line=line_of(key))
    return groups


def _why_not_for_group(config: str, value: str) -> str | None:
    """The bounds are settings of the brokers, which check them later."""
    try:
        GROUP_CONFIGS[config].parse(value)
    except ValueError as error:
        return f"{config} {error}"
    return None


def _configs(
    nodes: Nodes, mapping: Node | None, known: Collection[str], why_not: Callable[[str, str], str | None]
) -> tuple[dict[str, str], dict[str, int]]:
    """The valid configs and their lines. A list stands for its values with commas between them."""
    configs, lines = {}, {}
    for name, (key, node) in nodes.pairs(mapping, "configs").items():
        before = len(nodes.mistakes)
        value = ",".join([text for _, text in nodes.texts(node, name)]).strip()
        if name not in known:
            nodes.refuse(key, f"unknown config {name!r}{suggestion(name, known)}")
            continue
        if len(nodes.mistakes) > before:
            continue
        try:
            value = plain_value(name, value)
        except ValueError as error:
            nodes.refuse(key, str(error))
            continue
        if why := why_not(name, value):
            nodes.refuse(key, why)
        else:
            configs[name], lines[name] = value, line_of(key)
    return configs, lines


_SECTIONS: Final[dict[str, Callable[[Nodes, Node], Any]]] = {
    "topics": _topics,
    "groups": _groups,
    "users": read_users,
    "acls": read_acls,
    "quotas": read_quotas,
}
