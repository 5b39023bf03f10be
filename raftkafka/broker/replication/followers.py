"""What a leader does with the fetch of a follower, besides answering it. Implements `fetch.fetching.Followers`."""

from collections.abc import Callable
from typing import Final

from raftkafka.broker.fetch.checks import FetchChecks
from raftkafka.broker.fetch.session import FetchSession
from raftkafka.broker.replication.gathering import Gathering
from raftkafka.broker.replication.progress import check_idle, note_progress
from raftkafka.broker.turns import in_reserved_slices
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.fetch_table import FetchTable
from raftkafka.model.ids import NodeId
from raftkafka.storage.replica.uncommitted import Backlog

_NONE: Final = ErrorCode.NONE
_ANY_FETCH: Final = Fetch(partitions=())
"""It names the API in the audit log."""


class FollowerFetches:
    """`admits` is that of `NodesOnly`."""

    def __init__(
        self, checks: FetchChecks, backlog: Backlog, admits: Callable[[RequestContext, Fetch, NodeId], bool]
    ) -> None:
        self.lane = Gathering(in_reserved_slices, backlog)
        self._checks = checks
        self._backlog = backlog
        self._admits = admits

    def why_not(self, context: RequestContext, table: FetchTable) -> ErrorCode:
        """Only an authenticated node may fetch as a replica, and only as itself in its present incarnation (KIP-903)."""
        if not self._admits(context, _ANY_FETCH, table.replica_id):
            return ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        broker = self._checks.store.image.brokers.get(table.replica_id)
        return ErrorCode.STALE_BROKER_EPOCH if broker is not None and table.replica_epoch < broker.epoch else _NONE

    def note_positions(self, session: FetchSession, table: FetchTable, now: float) -> bool:
        """Record a follower's progress, and check some idle rows. True if the response should wait for further appends."""
        gathers, is_incremental = False, table.session_epoch > 0
        if session.is_follower:
            uncommitted = self._backlog.appends
            keeps_up = note_progress(self._checks.replicas, session, table)
            may_wait = keeps_up and is_incremental and table.max_wait_ms > 0 and not session.hurries
            gathers = may_wait and self.lane.delays(table.replica_id, uncommitted)
        if is_incremental and (idle := session.rounds.due(session.rows.values(), now)):
            check_idle(idle, session, table)
        return gathers

    def note_answer(self, follower: NodeId) -> None:
        self.lane.note_answer(follower)
