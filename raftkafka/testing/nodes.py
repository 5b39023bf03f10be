"""The interface that in-process nodes and node processes share."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from raftkafka.testing.faults.plan import FaultPlan
from raftkafka.testing.share_records import Fates
from raftkafka.testing.story import Story


class Nodes(Protocol):
    """Every call names one node. Ending a node that is down, or starting one that is up, is the caller's mistake."""

    async def launch(self, node_id: int) -> None:
        """Start a node without waiting until it is ready."""
        ...

    async def ready(self, node_id: int, *, timeout_s: float) -> None:
        """Raises ClusterError when it ended, or did not become ready in time."""
        ...

    async def stop(self, node_id: int) -> None:
        """Shut a node down cleanly: move its leaderships and sync its logs."""
        ...

    async def kill(self, node_id: int) -> None: ...

    async def advance(self, seconds: float) -> None:
        """Move the wall clock and run the tasks that became due. Raises ClusterError if the clock cannot be moved."""
        ...

    def faults(self) -> FaultPlan:
        """Raises ClusterError if the nodes cannot inject faults."""
        ...

    def fates(self) -> Fates | None:
        """How the records of share groups have ended; None if the nodes do not tell."""
        ...

    def story(self) -> Story:
        """The story, complete up to now."""
        ...

    def failures(self) -> Mapping[int, str]:
        """The nodes that have exited unexpectedly, with the reasons."""
        ...

    def logs(self) -> Mapping[int, str]:
        """The log of each node that runs in another process."""
        ...

    async def close(self) -> None:
        """Release all resources after the nodes have ended."""
        ...
