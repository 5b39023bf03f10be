"""Reads the node count, the voters and the registry's port from the data directory of an earlier `rk up`. Layer 5."""

from __future__ import annotations

import itertools
import re
from pathlib import Path
from typing import Final

_VOTERS: Final = re.compile(r"^controller\.quorum\.voters=(.*)$", re.MULTILINE)
_REGISTRY: Final = re.compile(r"^schema\.registry\.listener=.*:(\d+)$", re.MULTILINE)


def cluster_directory(data_dir: Path, nodes: int) -> Path:
    """The cluster's directory. Version 0.1.0 kept each multi-node cluster in a subdirectory, which stays in use."""
    separate = data_dir / f"{nodes}-nodes"
    return separate if nodes > 1 and separate.is_dir() else data_dir


def nodes_in(directory: Path) -> int:
    """The number of nodes that have run in the directory."""
    return next(number for number in itertools.count() if not _properties(directory, number + 1).exists())


def voters_in(directory: Path) -> frozenset[int]:
    """The voter ids from the settings of node 1. A single node lists no voters and is the only one."""
    found = _VOTERS.search(_properties(directory, 1).read_text(encoding="utf-8"))
    return frozenset([1] if found is None else [int(each.partition("@")[0]) for each in found[1].split(",")])


def registry_port_in(directory: Path) -> int | None:
    """The port of the schema registry in the settings of node 1. None if it has run without one, or has never run."""
    path = _properties(directory, 1)
    found = _REGISTRY.search(path.read_text(encoding="utf-8")) if path.exists() else None
    return None if found is None else int(found[1])


def _properties(directory: Path, node_id: int) -> Path:
    return directory / f"node-{node_id}.properties"
