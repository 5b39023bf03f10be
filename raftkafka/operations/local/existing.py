"""Reads the nodes, the voters and the registry's port from the data directory of an earlier `rk up`."""

from __future__ import annotations

import itertools
import re
from pathlib import Path

from raftkafka.operations.local.edits import NodeFile


def cluster_directory(data_dir: Path, nodes: int) -> Path:
    """The cluster's directory. Version 0.1.0 kept each multi-node cluster in a subdirectory, which stays in use."""
    separate = data_dir / f"{nodes}-nodes"
    return separate if nodes > 1 and separate.is_dir() else data_dir


def nodes_in(directory: Path) -> int:
    """The number of nodes that have run in the directory."""
    return next(number for number in itertools.count() if not _properties(directory, number + 1).exists())


def running_in(directory: Path) -> int | None:
    """The id of a node whose process holds its log directory, if there is one."""
    for node_id in range(1, nodes_in(directory) + 1):
        # Imported here, because a first start does not need these large modules.
        from raftkafka.operations.offline.kafka_files import is_locked
        from raftkafka.storage.directory.log_directory import LOCK_FILE

        if is_locked(f"{directory}/node-{node_id}/{LOCK_FILE}"):
            return node_id
    return None


def voters_in(directory: Path) -> frozenset[int]:
    """The voter ids from the first file in which they are not edited. A single node lists none and is the only one."""
    for node_id in range(1, nodes_in(directory) + 1):
        if voters := NodeFile(_properties(directory, node_id)).generated_value("controller.quorum.voters"):
            return frozenset(map(int, re.findall(r"(\d+)@", voters)))
    return frozenset([1])


def registry_port_in(directory: Path) -> int | None:
    """The port of the schema registry in the settings of node 1. None if it has run without one, or has never run."""
    found = re.search(r":(\d+)$", NodeFile(_properties(directory, 1)).generated_value("schema.registry.listener") or "")
    return None if found is None else int(found[1])


def _properties(directory: Path, node_id: int) -> Path:
    return directory / f"node-{node_id}.properties"
