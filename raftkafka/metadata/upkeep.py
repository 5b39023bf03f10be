"""The goals that the controller pursues by itself. They are part of the image, so they survive a failover.

Pure. The image holds goals and no plans: each controller computes the moves from the current state.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId


@frozen
class ReturningVoter:
    """A voter with a new disk, between the removal of its old vote and the addition of its new one."""

    node_id: NodeId
    host: str
    port: int


@frozen
class Upkeep:
    """The ids in each field are sorted."""

    draining: tuple[NodeId, ...] = ()
    removing: tuple[NodeId, ...] = ()
    balancing: bool = False
    sharing: tuple[NodeId, ...] = ()
    """The brokers that have got their share from a balance. Automatic balancing starts when another one appears."""
    throttled_rate: int = 0
    """Bytes per second that a broker may fetch for the replicas that it is adding; 0 while the controller moves none."""
    returning: tuple[ReturningVoter, ...] = ()

    @property
    def leaving(self) -> frozenset[NodeId]:
        """The brokers that must give up their replicas and get no new ones."""
        return frozenset(self.draining + self.removing)


NO_UPKEEP: Final = Upkeep()
