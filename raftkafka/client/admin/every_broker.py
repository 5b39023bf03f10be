"""Asks every broker for its part of a list.

Invariant: a list is whole, or the caller is told. A broker that leaves hands its part to others, which may have answered
already. So the answers count only if all brokers that any of them knows have answered in the same round.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from random import Random
from typing import Final

from raftkafka.client.connection.router import METADATA_TIMEOUT_S, Router
from raftkafka.client.consumer.group.coordinator import LATER
from raftkafka.model.api import Request
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.groups import ListGroupsResponse
from raftkafka.model.api.transactions import ListTransactionsResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.ids import NodeId

_BACKOFF: Final = Backoff(first_s=0.05, max_s=1.0)


OnOffline = Callable[[ApiError], object]
"""Is told that a list lacks the entries of a coordinator's partition without a leader."""


async def ask_every_broker[Response: (ListGroupsResponse, ListTransactionsResponse)](
    router: Router,
    request: Request[Response],
    *,
    what: str,
    random: Random,
    timeout_s: float,
    on_offline: OnOffline | None = None,
) -> dict[NodeId, Response]:
    """The answers by broker. With `on_offline`, they may lack the `what` whose coordinator's partition has no leader.

    Raises:
        ApiError: refused, BROKER_NOT_AVAILABLE, COORDINATOR_NOT_AVAILABLE, or REQUEST_TIMED_OUT.
    """
    accepted = (ErrorCode.NONE, ErrorCode.COORDINATOR_NOT_AVAILABLE) if on_offline else (ErrorCode.NONE,)
    awaited: dict[NodeId, RaftKafkaError | None] = {}
    named: set[NodeId] = set()

    async def ask_once(node: NodeId) -> Response:
        channel = await router.channel(node)
        known = await channel.request(Metadata(topics=()), timeout_s=METADATA_TIMEOUT_S)
        response = await channel.request(request, timeout_s=timeout_s)
        if response.error_code not in accepted:
            raise ApiError(response.error_code)
        named.update(each.node_id for each in known.brokers)
        return response

    async def ask(node: NodeId) -> Response | None:
        awaited[node], failures = None, 0
        response = None
        while response is None and node in router.view.brokers:
            try:
                response = await ask_once(node)
            except RaftKafkaError as error:
                if isinstance(error, ProtocolError) or (isinstance(error, ApiError) and error.code not in LATER):
                    raise
                awaited[node], failures = error, failures + 1
                router.request_update()  # it may have left the cluster
                await sleep(_BACKOFF.delay_s(failures, random))
        del awaited[node]
        return response

    try:
        async with asyncio.timeout(timeout_s):
            while True:
                named.clear()
                nodes: list[NodeId] = sorted(router.view.brokers)
                found = zip(nodes, await asyncio.gather(*map(ask, nodes)), strict=True)
                answers = {node: answer for node, answer in found if answer is not None}
                if answers and answers.keys() >= {*nodes, *named}:
                    if on_offline and any(each.error_code for each in answers.values()):
                        on_offline(_offline(what))
                    return answers
                await router.updated()  # includes the backoff
    except TimeoutError:
        if not router.view.brokers:
            raise router.unanswered(timeout_s) from None
        raise _incomplete(what, awaited) from None


def _incomplete(what: str, awaited: dict[NodeId, RaftKafkaError | None]) -> ApiError:
    for node, reason in awaited.items():
        if not isinstance(reason, ApiError) or reason.code is not ErrorCode.COORDINATOR_NOT_AVAILABLE:
            text = f"broker {node} did not list its {what}" + (f": {reason}" if reason else "")
            return ApiError(ErrorCode.REQUEST_TIMED_OUT, text)
    if awaited:
        return _offline(what)
    return ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the {what} cannot be listed while brokers join or leave")


def _offline(what: str) -> ApiError:
    text = f"some {what} cannot be listed: their coordinator's partition has no leader; see `rk cluster status`"
    return ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text)


async def whole_or_known[T](listing: Callable[[OnOffline | None], Awaitable[T]]) -> tuple[T, ApiError | None]:
    """Wait for a whole list. If a partition stays without a leader, return the rest with the error that says so."""
    try:
        return await listing(None), None
    except ApiError as error:
        if error.code is not ErrorCode.COORDINATOR_NOT_AVAILABLE:
            raise
    gaps: list[ApiError] = []
    return await listing(gaps.append), next(iter(gaps), None)
