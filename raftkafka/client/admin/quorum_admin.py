"""The Raft voters and the feature level, for administrators."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Mapping

from raftkafka.client.admin.controller_calls import ControllerCalls
from raftkafka.client.admin.refusals import check
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import DescribeQuorum, DescribeQuorumResponse
from raftkafka.model.api.quorum import NO_DIRECTORY
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NodeId


class QuorumAdministration(ControllerCalls):
    """The `Admin` methods that describe and change the quorum. A change is sent once, as the `admin` module explains."""

    @property
    @abstractmethod
    def _timeout_ms(self) -> int: ...

    @abstractmethod
    async def _change[Reply: Response](
        self, request: Request[Reply], error_of: Callable[[Reply], ErrorCode]
    ) -> Reply: ...

    async def describe_quorum(self) -> DescribeQuorumResponse:
        """Return the Raft leader's view of the voters.

        A node that cannot reach the leader responds with its own view. In it, the `log_end_index` of other nodes is -1,
        and `leader_id` is -1 or the last leader that the node knows.
        """
        return await self._read(DescribeQuorum(), lambda answer: answer.error_code)

    async def add_voter(
        self, node_id: int, host: str, port: int, *, directory_id: bytes = NO_DIRECTORY, cluster_id: str | None = None
    ) -> None:
        """Promote an observer to a Raft voter once it has caught up (KIP-853). Raises ApiError."""
        from raftkafka.model.api.quorum import AddRaftVoter

        request = AddRaftVoter(
            voter_id=NodeId(node_id),
            host=host,
            port=port,
            voter_directory_id=directory_id,
            cluster_id=cluster_id,
            timeout_ms=self._timeout_ms,
        )
        response = await self._change(request, lambda answer: answer.error_code)
        check(response.error_code, response.error_message)

    async def remove_voter(
        self, node_id: int, *, directory_id: bytes = NO_DIRECTORY, cluster_id: str | None = None
    ) -> None:
        """Demote a voter to an observer; if it is the controller, it steps down (KIP-853). Raises ApiError."""
        from raftkafka.model.api.quorum import RemoveRaftVoter

        request = RemoveRaftVoter(
            voter_id=NodeId(node_id),
            voter_directory_id=directory_id,
            cluster_id=cluster_id,
            timeout_ms=self._timeout_ms,
        )
        response = await self._change(request, lambda answer: answer.error_code)
        check(response.error_code, response.error_message)

    async def update_features(self, updates: Mapping[str, int], *, validate_only: bool = False) -> int:
        """Raise the feature level (`{"metadata.version": level}`) if every broker supports it; return the active level.

        Raises ApiError: FEATURE_UPDATE_FAILED, INVALID_REQUEST.
        """
        from raftkafka.model.api.features import FeatureUpdate, UpdateFeatures

        request = UpdateFeatures(
            updates=tuple([FeatureUpdate(feature=name, max_version_level=level) for name, level in updates.items()]),
            validate_only=validate_only,
            timeout_ms=self._timeout_ms,
        )
        response = await self._change(request, lambda answer: answer.error_code)
        check(response.error_code, response.error_message)
        return response.level
