"""Asks every broker for its part of a list. Layer 3."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from random import Random
from typing import Final, TypeVar

from raftkafka.client.connection.backoff import Backoff
from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.group.coordinator import LATER
from raftkafka.model.api import Request
from raftkafka.model.api.groups import ListGroupsResponse
from raftkafka.model.api.transactions import ListTransactionsResponse
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.ids import NodeId

_BACKOFF: Final = Backoff(first_s=0.05, max_s=1.0)


_Response = TypeVar("_Response", ListGroupsResponse, ListTransactionsResponse)


async def ask_every_broker(
    router: Router, request: Request, kind: type[_Response], *, what: str, random: Random, timeout_s: float
) -> dict[NodeId, _Response]:
    """The answers by broker. A broker that leaves the cluster meanwhile is left out.

    Raises:
        ApiError: refused, or REQUEST_TIMED_OUT: broker N did not list its `what`.
    """
    if not router.view.brokers:
        await router.wait_until(lambda: bool(router.view.brokers), timeout_s=timeout_s)

    async def ask(node: NodeId) -> _Response | None:
        reason: RaftKafkaError | None = None
        failures = 0
        try:
            async with asyncio.timeout(timeout_s):
                while node in router.view.brokers:
                    try:
                        channel = await router.channel(node)
                        response = await channel.request(request, timeout_s=timeout_s)
                        if not isinstance(response, kind):
                            raise ProtocolError(f"{type(request).__name__} was answered by {type(response).__name__}")
                        if response.error_code is ErrorCode.NONE:
                            return response
                        reason = ApiError(response.error_code)
                        if response.error_code not in LATER:
                            raise reason
                    except (ApiError, ProtocolError):
                        raise
                    except RaftKafkaError as error:
                        reason = error
                        router.request_update()  # it may have left the cluster
                    failures += 1
                    await sleep(_BACKOFF.delay_s(failures, random))
        except TimeoutError:
            text = f"broker {node} did not list its {what}" + (f": {reason}" if reason else "")
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, text) from reason
        return None

    nodes = sorted(router.view.brokers)
    answers = await asyncio.gather(*(ask(node) for node in nodes))
    return {node: answer for node, answer in zip(nodes, answers, strict=True) if answer is not None}
