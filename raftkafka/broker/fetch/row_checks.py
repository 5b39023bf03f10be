"""Decides whether this node serves a row of a fetch, and which offsets its client is told.

Invariant (A1): each attempt asks for the right to a topic, so a session or a wait does not outlast a right.
"""

from typing import Any, Final

from raftkafka.broker.fetch.checks import FetchChecks, check_follower, deleted_code, inherited_ends
from raftkafka.model.api.fetch import READ_COMMITTED
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.fetch_table import FetchRow, FetchTable
from raftkafka.model.ids import TopicIdPartition
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.replica import append_rules
from raftkafka.storage.replica.sequences import Sequences

_NONE: Final = ErrorCode.NONE
_READ_COMMITTED: Final = READ_COMMITTED


class RowChecks:
    """The checks of one fetch. What they learn about a topic holds until `forget`, which must follow each pause."""

    def __init__(self, node: FetchChecks, context: RequestContext, table: FetchTable) -> None:
        self.node = node
        self._rights, self._store, self._by_topic = node.rights, node.store, node.replicas.targets
        self._context = context
        self._table = table
        self._is_follower = table.replica_id >= 0
        self._topic_id: object = None
        self._targets: dict[int, Any] | None = None

    def forget(self) -> None:
        self._topic_id = None

    def admit(self, row: FetchRow) -> bool:
        """Whether the client may read the row's partition here, now. If not, the row has its entry. May pause."""
        if row.topic_id is not self._topic_id:
            if self._rights is not None and (code := self._rights.why_not_read(self._context, row)):
                row.fail(code)
                return False
            self._find_topic(row)
        if (code := self.check(row)) is not _NONE:
            self.refuse(row, code)
            return False
        return True

    def has_admitted_topic(self, row: FetchRow) -> bool:
        """Whether `admit` has just found that the row's topic exists, and that the client may read it."""
        return row.topic_id is self._topic_id and self._targets is not None

    def check_again(self, row: FetchRow) -> ErrorCode:
        """As `check`, for a row that was admitted before its read."""
        self._find_topic(row)
        self.forget()
        return self.check(row)

    def _find_topic(self, row: FetchRow) -> None:
        self._topic_id = row.topic_id
        # A deleted partition stays in the table until its log is deleted.
        exists = row.topic_id in self._store.image.topics
        self._targets = self._by_topic.get(row.topic_id) if exists else None

    def check(self, row: FetchRow) -> ErrorCode:
        """The error of a row of the topic that was last found. Without one, the row has its partition."""
        if row.kept is not None and row.kept.deleted_topic is not None:
            return deleted_code(self._store.image, row.kept.deleted_topic, row.partition)
        state: Appender | None = row.state
        # A partition stops leading before it leaves the table.
        if state is None or state.leader is None or self._targets is None:
            if self._targets is None or (target := self._targets.get(row.partition)) is None:
                is_known = self._store.image.partition(TopicIdPartition(row.topic_id, row.partition)) is not None
                return ErrorCode.NOT_LEADER_OR_FOLLOWER if is_known else ErrorCode.UNKNOWN_TOPIC_ID
            row.target, row.state = target, target[0]
            state = row.state
            assert state is not None
        is_native = self._table.kafka_version < 0
        try:
            if state.leader is None and self._table.rack_id and not self._is_follower:
                # KIP-392: a follower serves a rack-aware consumer the records that it knows to be committed.
                check_follower(row.replica, row.current_leader_epoch)
                is_ahead = state.high_watermark < row.fetch_offset <= state.log_end_offset
                return ErrorCode.OFFSET_NOT_AVAILABLE if is_ahead and is_native else _NONE
            append_rules.check_leader(state, row.current_leader_epoch)
        except ApiError as error:
            return error.code
        if state.high_watermark < state.serves_from and not self._is_follower and (is_native or state.leader.is_hidden):
            # An earlier leader may have reported a higher watermark. Several Kafka clients fail at this code, so they
            # are served, and `tell` gives them the end that this leader has inherited.
            return ErrorCode.OFFSET_NOT_AVAILABLE
        return _NONE

    def refuse(self, row: FetchRow, code: ErrorCode) -> None:
        row.discard()
        row.instead = self.node.refusal(row, code, self._is_follower)
        if row.instead is None:
            self.tell(row)

    def tell(self, row: FetchRow) -> int:
        """Give a checked row the offsets of its entry. Returns the offset below which its client may read."""
        state: Appender = row.state
        end = row.high_watermark = state.high_watermark
        stable = max(Sequences.stable_below(state.producers, end), state.log_start_offset)
        row.last_stable_offset = stable  # type: ignore[assignment]
        if self._is_follower:
            row.start_offset = state.log_start_offset  # it copies only the local log
            return state.log_end_offset
        row.start_offset = state.earliest_offset()
        if end < state.serves_from and state.leader is not None:
            row.high_watermark, row.last_stable_offset = inherited_ends(row.replica, state.leader.inherited_end)
        return stable if self._table.isolation_level == _READ_COMMITTED else end
