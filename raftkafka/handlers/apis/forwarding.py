"""Forwards client requests from any broker to the controller.

An API that the controller serves needs no handler: `default_route` follows from its facts. A handler writes an
audit line, or waits until this broker's image shows the change (`APPLY_WAIT_S`), so that the client can read its own write.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.controller.controller import Controller
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.handlers.requests.services import Handler, Services
from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import SentBy
from raftkafka.model.context import MeteredClient, RequestContext
from raftkafka.model.errors import ApiError, ErrorCode

FORWARD_TIMEOUT_MAX_S: Final = 30.0
_TIMEOUT_MAX_MS: Final = int(FORWARD_TIMEOUT_MAX_S * 1000)
ELECTION_WAIT_S: Final = 15.0
"""How long a Kafka client's request waits for a new controller. Clients allow 30 s for a response."""
ELECTION_POLL_S: Final = 0.05


async def forward[Reply: Response](
    channel: ControllerChannel,
    context: RequestContext,
    request: Request[Reply],
    *,
    timeout_ms: int = _TIMEOUT_MAX_MS,
    refused: Callable[[ApiError], Reply] | None = None,
    metered: MeteredClient | None = None,
) -> Reply:
    """The controller's response, or on failure a refusal, which `refused` may build from the error.

    An Apache Kafka broker hides the election of a controller from its clients, and librdkafka does not retry after
    NOT_CONTROLLER. So the request of a Kafka client is sent again. The native client retries by itself.

    A Kafka client that does not want to wait sends a timeout of 0 or -1. It gets the outcome all the same, because it would
    take anything else for a failure.

    Raises:
        ApiError: CLUSTER_AUTHORIZATION_FAILED, which refuses the request as a whole.
    """
    refused = refused or partial(_refusal, request)
    if context.kafka_version >= 0 and getattr(request, "timeout_ms", 1) <= 0:
        timeout_ms = _TIMEOUT_MAX_MS
        request = replace(request, timeout_ms=timeout_ms)  # type: ignore[type-var]
    now, timeout_s = asyncio.get_running_loop().time, patience_s(timeout_ms)
    retry_until = now() + (ELECTION_WAIT_S if context.kafka_version >= 0 else 0.0)
    while True:
        began = now()
        try:
            return await channel.ask(
                request, timeout_s=timeout_s, caller=context, metered=metered, purpose=request.facts.purpose
            )
        except ApiError as error:
            if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise
            # After a timeout, the controller may still be working on the request.
            if error.code is not ErrorCode.NOT_CONTROLLER or now() >= min(retry_until, began + timeout_s):
                return refused(error)
            await sleep(ELECTION_POLL_S)


def _refusal[Reply: Response](request: Request[Reply], error: ApiError) -> Reply:
    """A controller of an earlier release names only the number of an API that it lacks."""
    message = error.message
    if error.code is ErrorCode.UNSUPPORTED_VERSION and message.startswith("version "):
        message = f"The controller runs a release that lacks {type(request).__name__}. Upgrade it first."
    return request.refusal(error.code, message)


def default_route(services: Services, kind: type[Request]) -> Handler:
    """The handler of a request that the controller serves, and that needs no work on this node."""
    if kind.facts.sent_by is SentBy.ANYONE:
        return partial(forward, services.channel)
    return partial(_decide_here, services.controller)


async def _decide_here(controller: Controller, context: RequestContext, request: Request) -> Response:
    """A node sends its request to the controller itself, so it is never forwarded."""
    try:
        return await controller.handle(request)
    except ApiError as error:
        return request.refusal(error.code, error.message)


def patience_s(timeout_ms: int) -> float:
    """How long to wait for the controller: the client's timeout, within bounds."""
    return min(FORWARD_TIMEOUT_MAX_S, max(0.1, timeout_ms / 1000))
