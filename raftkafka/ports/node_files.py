"""The interface to the files from which a node starts, implemented by `node.start_files.StartFiles`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from raftkafka.model.api.node_files import FileProblem, NodeTrust
from raftkafka.model.ids import NodeId


class NodeFiles(Protocol):
    def problems(self) -> tuple[FileProblem, ...]:
        """Read the files that have changed or were unreadable, and say which cannot be used."""
        ...

    def trust(self) -> NodeTrust: ...

    def compare_with(self, peers: Mapping[NodeId, NodeTrust]) -> None:
        """Judge the files by what these nodes trust, from now on."""
        ...

    @property
    def has_tls_between_nodes(self) -> bool: ...

    @property
    def depends_on_peers(self) -> bool:
        """Whether a file differs from what the node uses, and the other nodes decide if it is right."""
        ...
