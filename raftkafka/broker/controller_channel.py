"""Sends requests to the controller: by a local call, or over the network to the Raft leader.

Layer 3.
"""

from __future__ import annotations

from raftkafka.broker.controller import Controller
from raftkafka.model.api import Request, Response
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.consensus import Consensus
from raftkafka.ports.peer import Peers, PeerUnavailableError


class ControllerChannel:
    """Makes one attempt per call. The caller retries, because only it knows whether that is safe."""

    def __init__(self, *, consensus: Consensus, controller: Controller, peers: Peers) -> None:
        self._consensus = consensus
        self._controller = controller
        self._peers = peers

    async def ask(
        self, request: Request, *, timeout_s: float, forward: bool = True, purpose: str = "control"
    ) -> Response:
        """Return the controller's response.

        Pass `forward=False` for a request that was already forwarded, or two nodes with stale leader information would
        bounce it between them. Client requests use a separate `purpose`, so that they do not delay heartbeats.

        Raises:
            ApiError: NOT_CONTROLLER if there is no leader or it timed out; after a timeout, the outcome of a change is
                unknown.
        """
        if self._controller.active or not forward:
            return await self._controller.handle(request)
        leader = self._consensus.leader_id
        if leader is None or leader == self._consensus.node_id:
            raise ApiError(ErrorCode.NOT_CONTROLLER, "no controller is elected at the moment")
        try:
            return await self._peers.request(leader, request, timeout_s=timeout_s, purpose=purpose)
        except PeerUnavailableError as error:
            raise ApiError(
                ErrorCode.NOT_CONTROLLER, f"the controller (node {leader}) did not answer: {error}"
            ) from error
