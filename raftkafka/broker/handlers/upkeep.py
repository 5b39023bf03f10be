"""AlterUpkeep, DescribeUpkeep, UnregisterBroker: accepted by any broker, carried out by the controller. Layer 3."""

from __future__ import annotations

from functools import partial
from typing import Final

from raftkafka.broker.handlers.forwarding import forward_extension
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.model.api.upkeep import AlterUpkeep, DescribeUpkeep, UnregisterBroker, UnregisterBrokerResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.ports.peer import PLANS

APPLY_WAIT_S: Final = 2.0
_TOO_OLD: Final = "The controller runs a release that cannot balance, drain or remove brokers. Upgrade it first."


def routes(services: Services) -> Routes:
    # A separate connection: a plan can take seconds, which must not delay topic creation.
    forward = partial(forward_extension, services.channel, purpose=PLANS, too_old=_TOO_OLD)

    async def unregister(context: RequestContext, request: UnregisterBroker) -> UnregisterBrokerResponse:
        answer: UnregisterBrokerResponse = await forward(context, request)
        if answer.error_code is ErrorCode.NONE:
            await services.store.wait_for(
                lambda image: request.broker_id not in image.members(), timeout_s=APPLY_WAIT_S
            )
        return answer

    return {AlterUpkeep: forward, DescribeUpkeep: forward, UnregisterBroker: unregister}
