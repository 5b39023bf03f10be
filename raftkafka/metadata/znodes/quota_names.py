"""Renames quota znodes to Kafka's names when the feature level reaches the one that uses them.

Pure, total. Below that level, the quotas of the user "a~b" are in /config/users/a~b, where Kafka's tools do
not look. Content that a tool wrote to /config/users/a%7Eb (such as credentials) is kept, but its possibly stale quotas
are replaced.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from raftkafka.metadata.quotas import CONSUMER_BYTE_RATE, PRODUCER_BYTE_RATE, REQUEST_PERCENTAGE
from raftkafka.metadata.znodes import formats
from raftkafka.metadata.znodes.kafka_znodes import QUOTA_NAMES_LEVEL
from raftkafka.metadata.znodes.tree import Znode, path_of
from raftkafka.model.zookeeper import paths
from raftkafka.model.zookeeper.acl import OPEN_ACL
from raftkafka.model.zookeeper.errors import ZkError

if TYPE_CHECKING:
    from raftkafka.metadata.applying.draft import Draft

_DIRECTORIES: Final = ("/config/clients/", "/config/users/")
_QUOTAS: Final = (PRODUCER_BYTE_RATE, CONSUMER_BYTE_RATE, REQUEST_PERCENTAGE)
"""The quotas of that level. Later ones must not change how an old entry of the journal applies."""


def level_raised(draft: Draft, before: int) -> None:
    """The feature level has risen from `before` to the draft's."""
    if not before < QUOTA_NAMES_LEVEL <= draft.feature_level:
        return
    tree = draft.znodes
    every = [path for path in map(path_of, tree.nodes) if "~" in path and path.startswith(_DIRECTORIES)]
    every.sort(key=paths.depth)
    for path in every:  # parents before their children
        _copy(draft, path, path.replace("~", "%7E"))
    for path in reversed(every):
        node = tree.get(path)
        if node is not None:
            tree.delete(path, node, draft.index)


def _copy(draft: Draft, path: str, named: str) -> None:
    tree, now, index = draft.znodes, draft.time_ms, draft.index
    node, there = tree.get(path), tree.get(named)
    assert node is not None, f"{path} is in the tree"
    if there is None:
        made = Znode(data=node.data, acl=node.acl, czxid=index, mzxid=index, pzxid=index, ctime_ms=now, mtime_ms=now)
        tree.create(named, made)
        return
    if node.acl != OPEN_ACL:  # keep a restrictive ACL
        tree.set_acl(named, there, replace(there, acl=node.acl))
    configs = {key: value for key, value in _configs(there).items() if key not in _QUOTAS} | _configs(node)
    tree.write(named, formats.configs(configs), index, now)


def _configs(node: Znode) -> dict[str, str]:
    try:
        return formats.parsed_configs(node.data)
    except ZkError:
        return {}
