"""UnregisterBroker: accepted by any broker, carried out by the controller."""

from __future__ import annotations

from typing import Final

from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.upkeep import UnregisterBroker, UnregisterBrokerResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode

APPLY_WAIT_S: Final = 2.0


def routes(services: Services) -> Routes:
    async def unregister(context: RequestContext, request: UnregisterBroker) -> UnregisterBrokerResponse:
        answer = await forward(services.channel, context, request)
        if answer.error_code is ErrorCode.NONE:
            await services.store.wait_for(
                lambda image: request.broker_id not in image.members(), timeout_s=APPLY_WAIT_S
            )
        return answer

    return {UnregisterBroker: unregister}
