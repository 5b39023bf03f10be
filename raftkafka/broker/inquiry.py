"""Asks other nodes questions that they may leave unanswered.

Invariant: a node that is down or slow raises nothing here. The caller decides what its silence means.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from raftkafka.model.api import Request, Response
from raftkafka.model.errors import ApiError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.ports.peer import Peers, PeerUnavailableError


@frozen
class NoResponse:
    """The outcome of a request that a node has refused as a whole, or has not answered in time."""

    cause: PeerUnavailableError | ApiError | TimeoutError


@frozen
class Answers[Reply: Response = Response]:
    """The outcome of a request to several nodes. Each node is in exactly one field, in the order of the ids."""

    responses: dict[NodeId, Reply]
    silent: tuple[NodeId, ...]
    """The nodes that are unreachable or slow, or have refused the request."""


async def ask_nodes[Reply: Response](
    peers: Peers, node_ids: Iterable[NodeId], request: Request[Reply], *, timeout_s: float, purpose: str
) -> Answers[Reply]:
    """Send `request` to all these nodes at once, and wait at most `timeout_s` for them."""
    asked = sorted(node_ids)
    outcomes = await asyncio.gather(
        *[ask_node(peers, each, request, timeout_s=timeout_s, purpose=purpose) for each in asked]
    )

    responses: dict[NodeId, Reply] = {}
    silent: list[NodeId] = []
    for node_id, outcome in zip(asked, outcomes, strict=True):
        if isinstance(outcome, NoResponse):
            silent.append(node_id)
        else:
            responses[node_id] = outcome
    return Answers(responses=responses, silent=tuple(silent))


async def ask_node[Reply: Response](
    peers: Peers,
    node_id: NodeId,
    request: Request[Reply],
    *,
    timeout_s: float,
    purpose: str,
    extends_timeout: bool = False,
) -> Reply | NoResponse:
    """Send `request` to one node, on the connection for `purpose`.

    The timeout between nodes grows while they stall (docs/design/raft.md), but that of a waiting client does not. So
    the wait ends after `timeout_s`, unless the caller allows more with `extends_timeout`.
    """
    try:
        async with asyncio.timeout(None if extends_timeout else timeout_s):
            return await peers.request(node_id, request, timeout_s=timeout_s, purpose=purpose)
    except (PeerUnavailableError, ApiError, TimeoutError) as error:
        return NoResponse(cause=error)
