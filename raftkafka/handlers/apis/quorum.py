"""AddRaftVoter, RemoveRaftVoter, UpdateFeatures: accepted by any broker, carried out by the controller, which leads
Raft.
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.features import UpdateFeatures
from raftkafka.model.api.quorum import AddRaftVoter, RemoveRaftVoter
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode

PATIENCE_MAX_S: Final = 60.0
_GRACE_S: Final = 2.0
"""Added to the controller's own timeout, so that its response can arrive."""


def routes(services: Services) -> Routes:
    async def forward(context: RequestContext, request: AddRaftVoter | RemoveRaftVoter | UpdateFeatures) -> Any:
        timeout_s = min(request.timeout_ms / 1000, PATIENCE_MAX_S) + _GRACE_S
        try:
            return await services.channel.ask(
                request, timeout_s=timeout_s, caller=context, purpose=request.facts.purpose
            )
        except ApiError as error:
            if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise
            return request.refusal(error.code, error.message)

    return dict.fromkeys((AddRaftVoter, RemoveRaftVoter, UpdateFeatures), forward)
