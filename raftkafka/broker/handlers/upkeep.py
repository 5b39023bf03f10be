"""AlterUpkeep, DescribeUpkeep, UnregisterBroker: accepted by any broker, carried out by the controller. Layer 3."""

from __future__ import annotations

from typing import Final, TypeVar

from raftkafka.broker.handlers.forwarding import FORWARD_TIMEOUT_MAX_S, forward
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.model.api import Request
from raftkafka.model.api.upkeep import (
    AlterUpkeep,
    AlterUpkeepResponse,
    DescribeUpkeep,
    DescribeUpkeepResponse,
    UnregisterBroker,
    UnregisterBrokerResponse,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.peer import PLANS

APPLY_WAIT_S: Final = 2.0

_Answer = TypeVar("_Answer", AlterUpkeepResponse, DescribeUpkeepResponse, UnregisterBrokerResponse)


class UpkeepHandler:
    def __init__(self, *, channel: ControllerChannel, store: MetadataStore) -> None:
        self._channel = channel
        self._store = store

    async def alter(self, context: RequestContext, request: AlterUpkeep) -> AlterUpkeepResponse:
        return await self._ask(context, request, AlterUpkeepResponse)

    async def describe(self, context: RequestContext, request: DescribeUpkeep) -> DescribeUpkeepResponse:
        return await self._ask(context, request, DescribeUpkeepResponse)

    async def unregister(self, context: RequestContext, request: UnregisterBroker) -> UnregisterBrokerResponse:
        answer = await self._ask(context, request, UnregisterBrokerResponse)
        if answer.error_code is ErrorCode.NONE:
            await self._store.wait_for(lambda image: request.broker_id not in image.members(), timeout_s=APPLY_WAIT_S)
        return answer

    async def _ask(self, context: RequestContext, request: Request, kind: type[_Answer]) -> _Answer:
        return await forward(
            self._channel,
            context,
            request,
            kind,
            timeout_ms=int(FORWARD_TIMEOUT_MAX_S * 1000),
            refused=lambda error: kind(error_code=error.code, error_message=_explained(error)),
            # A separate connection: a plan can take seconds, which must not delay topic creation.
            purpose=PLANS,
        )


def _explained(error: ApiError) -> str:
    """A controller of an earlier release names only the number of the API that it lacks."""
    if error.code is ErrorCode.UNSUPPORTED_VERSION and error.message.startswith("version "):
        return "The controller runs a release that cannot balance, drain or remove brokers. Upgrade it first."
    return error.message


def routes(services: Services) -> Routes:
    handler = UpkeepHandler(channel=services.channel, store=services.store)
    return {AlterUpkeep: handler.alter, DescribeUpkeep: handler.describe, UnregisterBroker: handler.unregister}
