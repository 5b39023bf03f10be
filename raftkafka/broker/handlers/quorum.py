"""AddRaftVoter, RemoveRaftVoter, UpdateFeatures: accepted by any broker, carried out by the controller, which leads
Raft.

Layer 3.
"""

from __future__ import annotations

from typing import Final, TypeVar

from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.model.api import Request
from raftkafka.model.api.features import UpdateFeatures, UpdateFeaturesResponse
from raftkafka.model.api.quorum import AddRaftVoter, AddRaftVoterResponse, RemoveRaftVoter, RemoveRaftVoterResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode

FORWARD_PURPOSE: Final = "forward-quorum"
"""A separate connection: adding a voter waits for it to catch up, which must not delay topic creation."""
PATIENCE_MAX_S: Final = 60.0
_GRACE_S: Final = 2.0
"""Added to the controller's own timeout, so that its response can arrive."""

_Answer = TypeVar("_Answer", AddRaftVoterResponse, RemoveRaftVoterResponse, UpdateFeaturesResponse)


class QuorumHandler:
    def __init__(self, *, channel: ControllerChannel) -> None:
        self._channel = channel

    async def add_voter(self, context: RequestContext, request: AddRaftVoter) -> AddRaftVoterResponse:
        return await self._ask(context, request, request.timeout_ms, AddRaftVoterResponse)

    async def remove_voter(self, context: RequestContext, request: RemoveRaftVoter) -> RemoveRaftVoterResponse:
        return await self._ask(context, request, request.timeout_ms, RemoveRaftVoterResponse)

    async def update_features(self, context: RequestContext, request: UpdateFeatures) -> UpdateFeaturesResponse:
        return await self._ask(context, request, request.timeout_ms, UpdateFeaturesResponse)

    async def _ask(self, context: RequestContext, request: Request, timeout_ms: int, kind: type[_Answer]) -> _Answer:
        timeout_s = min(timeout_ms / 1000, PATIENCE_MAX_S) + _GRACE_S
        try:
            answer = await self._channel.ask(request, timeout_s=timeout_s, caller=context, purpose=FORWARD_PURPOSE)
        except ApiError as error:
            if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise
            return kind(error_code=error.code, error_message=error.message)
        assert isinstance(answer, kind)
        return answer


def routes(services: Services) -> Routes:
    handler = QuorumHandler(channel=services.channel)
    return {
        AddRaftVoter: handler.add_voter,
        RemoveRaftVoter: handler.remove_voter,
        UpdateFeatures: handler.update_features,
    }
