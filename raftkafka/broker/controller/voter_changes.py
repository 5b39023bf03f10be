"""AddRaftVoter and RemoveRaftVoter."""

from __future__ import annotations

from typing import Final

from raftkafka.broker.controller.returning_voters import ReturningVoters
from raftkafka.broker.controller.service import Routes, Served, Service, Submit
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.api import Response, quorum
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError, RaftVoter

CATCH_UP_MAX_S: Final = 60.0
"""The longest wait for an observer to catch up, regardless of the request's timeout."""


class VoterChanges(Service):
    """Changes the voters directly in Raft, bypassing the metadata and its queue."""

    def __init__(self, *, consensus: Consensus, store: MetadataStore, returning: ReturningVoters) -> None:
        self._consensus = consensus
        self._store = store
        self._returning = returning

    def routes(self) -> Routes:
        route = Served(serve=self._change)
        return {quorum.AddRaftVoter: route, quorum.RemoveRaftVoter: route}

    async def _change(self, request: quorum.AddRaftVoter | quorum.RemoveRaftVoter, *, submit: Submit) -> Response:
        cluster_id = self._store.image.cluster_id
        timeout_s = min(request.timeout_ms / 1000, CATCH_UP_MAX_S)
        if request.cluster_id not in (None, cluster_id):
            raise ApiError(ErrorCode.INCONSISTENT_CLUSTER_ID, f"this is cluster {cluster_id}")
        directory_id = b"" if request.voter_directory_id == quorum.NO_DIRECTORY else request.voter_directory_id
        try:
            if isinstance(request, quorum.RemoveRaftVoter):
                await self._returning.remove_voter(request.voter_id, directory_id, timeout_s=timeout_s)
                return quorum.RemoveRaftVoterResponse()
            voter = RaftVoter(node_id=request.voter_id, host=request.host, port=request.port, directory_id=directory_id)
            await self._consensus.add_voter(voter, timeout_s=timeout_s)
            return quorum.AddRaftVoterResponse()
        except NotLeaderError as error:
            raise ApiError(ErrorCode.NOT_CONTROLLER, str(error)) from error
        except OutcomeUnknownError as error:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the outcome is unknown: {error}") from error
