"""Sends requests to the controller: by a local call, or over the network to the Raft leader.

Invariant: on a node with an authorizer, no part of a client's request reaches the controller's decision
without a check of the client's rights.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import cache, partial
from typing import Any, Final, Protocol, cast

from raftkafka.broker.controller.controller import Controller
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.turns import in_slices
from raftkafka.model.api import Request, Response
from raftkafka.model.api.envelope import EnvelopeResponse, Metering
from raftkafka.model.context import MeteredClient, RequestContext
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.shape import Shape
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import Consensus
from raftkafka.ports.envelopes import Envelopes
from raftkafka.ports.peer import Peers, PeerUnavailableError

FORWARDED_BYTES_MAX: Final = (1 << 20) - 4_096
"""The limit of a header in the native protocol, less the room for an envelope."""

_shape_of: Final[Callable[[type], Shape[Any]]] = cache(Shape)


class _Send(Protocol):
    """A way to send a request to the controller."""

    def __call__[Reply: Response](self, request: Request[Reply], /) -> Awaitable[Reply]: ...


def _check_forwardable(request: Request) -> None:
    """Kafka's protocol carries values that the native one does not. The controller would close the connection, and so fail
    the requests of all other clients on it. May pause. Raises ApiError.
    """
    shape = _shape_of(type(request))
    fields = shape.encode(request)
    if sum(map(len, cbor.encode_in_pieces(fields))) > FORWARDED_BYTES_MAX:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"The request has more than {FORWARDED_BYTES_MAX} bytes. Split it.")
    try:
        shape.decode(fields)
    except ProtocolError as error:
        raise ApiError(
            ErrorCode.INVALID_REQUEST, f"A number is out of range or a text is too long ({error})."
        ) from error


class ControllerChannel:
    """Makes one attempt per call. The caller retries, because only it knows whether that is safe."""

    def __init__(self, *, consensus: Consensus, controller: Controller, peers: Peers, envelopes: Envelopes) -> None:
        self.envelopes = envelopes
        self._consensus = consensus
        self._controller = controller
        self._peers = peers

    async def ask[Reply: Response](
        self,
        request: Request[Reply],
        *,
        timeout_s: float,
        caller: RequestContext | None = None,
        metered: MeteredClient | None = None,
        purpose: str = "control",
    ) -> Reply:
        """Return the controller's response.

        `caller` is the connection that sent the request, or None for this node's own. A request from another node is
        not forwarded again, or two nodes with stale leader information would bounce it between them. Client requests
        use a separate `purpose`, so that they do not delay heartbeats. `metered` is the caller, if its quota applies.

        Raises:
            ApiError: NOT_CONTROLLER if there is no leader or it timed out; after a timeout, the outcome of a change is
                unknown. CLUSTER_AUTHORIZATION_FAILED if the caller lacks a right to the cluster.
        """
        if caller is not None and caller.is_node:
            return await self._controller.handle(request)
        if self._controller.answers:
            return await self._controller.handle(request, caller, metered)
        leader = self._consensus.leader_id
        if leader is None or leader == self._consensus.node_id:
            raise ApiError(ErrorCode.NOT_CONTROLLER, "this node knows no controller at the moment")
        if caller is not None and (caller.kafka_version >= 0 or metered is not None):
            await in_slices(_check_forwardable, request)
        send = partial(self._send, leader, timeout_s=timeout_s, purpose=purpose)
        if caller is not None and await in_slices(self._controller.protects, request):
            return await self._checked_here(caller, request, partial(self._forward, caller, metered, send))
        return await self._forward(caller, metered, send, request)

    async def _forward[Reply: Response](
        self, caller: RequestContext | None, metered: MeteredClient | None, send: _Send, request: Request[Reply]
    ) -> Reply:
        if caller is None:
            return await send(request)
        send_permitted = partial(self._send_permitted, caller, metered, send)
        if self._controller.guard is None:
            return await send_permitted(request)
        try:
            envelope = await self._send_enclosed(caller, metered, send, request, skips_rights=False)
        except ApiError as error:
            if error.code is not ErrorCode.SECURITY_DISABLED:
                raise
            # The controller has no authorizer.
            # This node's image may lag. A rule passes on no row for being unknown, so a newer topic is safe.
            return await self._checked_here(caller, request, send_permitted)
        return await self._opened(request, envelope)

    async def _send_permitted[Reply: Response](
        self, caller: RequestContext, metered: MeteredClient | None, send: _Send, request: Request[Reply]
    ) -> Reply:
        """Send a request whose rights the controller does not check. Only a quota needs the client's name."""
        if metered is None:
            return await send(request)
        return await self._opened(request, await self._send_enclosed(caller, metered, send, request, skips_rights=True))

    async def _send_enclosed(
        self,
        caller: RequestContext,
        metered: MeteredClient | None,
        send: _Send,
        request: Request,
        *,
        skips_rights: bool,
    ) -> EnvelopeResponse:
        envelope = await in_slices(self.envelopes.enclose_request, caller, request)
        if metered is not None:
            metering = Metering.STRICT if metered.is_strict else Metering.PERMISSIVE
            envelope = replace(envelope, metering=metering, client_id=metered.client_id, skips_rights=skips_rights)
        return await send(envelope)

    async def _opened[Reply: Response](self, request: Request[Reply], envelope: EnvelopeResponse) -> Reply:
        # The request's own codec decodes the response.
        return cast(Reply, await in_slices(self.envelopes.enclosed_response, request, envelope))

    async def _checked_here[Reply: Response](
        self, caller: RequestContext, request: Request[Reply], send: _Send
    ) -> Reply:
        outcome: Reply | Pending[Reply] = self._controller.check_here(
            caller, request, lambda left: Pending.of(send(left), is_pure=True)
        )
        return await outcome if isinstance(outcome, Pending) else outcome

    async def _send[Reply: Response](
        self, leader: NodeId, request: Request[Reply], *, timeout_s: float, purpose: str
    ) -> Reply:
        try:
            return await self._peers.request(leader, request, timeout_s=timeout_s, purpose=purpose)
        except PeerUnavailableError as error:
            raise ApiError(
                ErrorCode.NOT_CONTROLLER, f"the controller (node {leader}) did not answer: {error}"
            ) from error
