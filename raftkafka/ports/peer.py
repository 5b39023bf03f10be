"""Requests from this node to other nodes: replica fetches, and everything meant for the controller."""

from __future__ import annotations

from typing import Final, Protocol

from raftkafka.model.api import Request, Response
from raftkafka.model.api.purposes import LINK_CHANGES, LINK_STATES, PLANS
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import NodeId

SIZES: Final = "sizes"
MIRRORS: Final = "mirrors"
CUTS: Final = "cuts"
SAVES: Final = "saves"
MERGES: Final = "merges"
FILLS: Final = "fills"
STARTS: Final = "starts"
FETCH: Final = "fetch"
"""The purposes of replication begin with this word."""
LISTS_PARTITIONS: Final = frozenset(
    {SIZES, PLANS, MIRRORS, LINK_STATES, LINK_CHANGES, CUTS, SAVES, MERGES, FILLS, STARTS}
)
"""The purposes whose responses may list every partition. They are decoded in slices (docs/design/event-loop.md)."""


class PeerUnavailableError(RaftKafkaError):
    """The peer was unreachable, failed authentication, disconnected or timed out. It may have executed the request."""


class Peers(Protocol):
    async def request[Reply: Response](
        self, node_id: NodeId, request: Request[Reply], *, timeout_s: float, purpose: str = "control"
    ) -> Reply:
        """Send `request` to the inter-broker listener of `node_id` over an authenticated connection.

        Requests on one `purpose` share a connection, so a long poll (`purpose="fetch"`) does not hold up the controller's.

        Raises:
            PeerUnavailableError: there is no answer.
        """
        ...

    async def probe(self, node_id: NodeId, *, timeout_s: float, checks_identity: bool = False) -> bool:
        """True when the node's inter-broker listener accepts a new connection in time.

        Any broker at that address counts, unless `checks_identity` is set. The check costs a login.
        """
        ...

    async def close(self) -> None: ...
