"""Serves a Produce table: admit, check, append, and wait until `acks` is satisfied (docs/design/produce.md).

acks=0: no response. acks=1: the leader has appended, and synced if `flush.messages` demands it. acks=all: the high
watermark has passed the batch, which under `log.flush.policy=group` means synced on every in-sync replica (I1).
"""

from collections.abc import Callable
from typing import Final, Protocol

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.produce import refusals, row_checks
from raftkafka.broker.produce.commits import PendingProduces, RowCommits
from raftkafka.broker.produce.waits import Verifies, Waits
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, StorageError
from raftkafka.model.slices import pause
from raftkafka.ports.clock import Clock
from raftkafka.record import framing
from raftkafka.record.compression import Workspace
from raftkafka.record.produce_table import ProduceRow, ProduceTable
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.replica import append_rules

_ALL: Final = -1
_ROW_COST: Final = 16 << 10
"""A row takes about as long as appending so many bytes."""


class Permits(Protocol):
    """Implemented by `authorization.permits.Permits`."""

    def admit_produce(self, context: RequestContext, table: ProduceTable) -> bool: ...


class Quotas(Protocol):
    """Implemented by `requests.client_quotas.ClientQuotas`."""

    active: bool

    def on_produce(self, context: RequestContext, size_bytes: int) -> int: ...


class Producing:
    """The Produce requests of one node. `permits` is None without an authorizer."""

    def __init__(
        self,
        *,
        replicas: ReplicaTable,
        store: MetadataStore,
        clock: Clock,
        has_lease: Callable[[], bool],
        verifier: Verifies,
        permits: Permits | None,
        quotas: Quotas,
    ) -> None:
        self._targets = replicas.targets
        self._store = store
        self._clock = clock
        self._has_lease = has_lease
        self._permits = permits
        self._quotas = quotas
        self._workspace = Workspace(row_checks.ON_LOOP_BYTES, grows=False)
        self._waiting = PendingProduces(has_lease)
        self._waits = Waits(verifier, self.append, self.end)

    def locate(self, table: ProduceTable) -> None:
        """Find the partition of each row. It has no effect on the node. May pause."""
        self._refresh(table)
        table.may_be_held = table.may_be_held or not table.has_lease
        for row in table.rows:
            targets = self._targets.get(row.topic_id)
            if targets is not None and (target := targets.get(row.partition)) is not None:
                row.state, row.replica = target
            state: Appender | None = row.state
            if state is None or state.leader is None:
                table.may_be_held = True
            if not table.has_transactional:
                table.has_transactional = framing.has_transactional_batch(row.batch, row.start, row.end)

    def serve(self, context: RequestContext, table: ProduceTable) -> bool:
        """Give each row of a located table its result, now or later. May pause.

        False if the request must be served where it may pause. It has then had no effect.
        """
        try:
            if not self._admit(context, table):
                return False
            row_checks.check_on_loop(table, self._workspace)
            if table.checked < len(table.rows) or (table.has_transactional and not self._continues(table)):
                self._waits.take_over(context, table)
            else:
                self.append(context, table)
                self.end(table)
            return True
        except BaseException:
            table.release()
            raise

    def _admit(self, context: RequestContext, table: ProduceTable) -> bool:
        """Apply the rights and the quota."""
        if self._permits is not None and not self._permits.admit_produce(context, table):
            return False
        if self._quotas.active and not context.is_node:
            size_bytes = sum([row.end - row.start for row in table.rows if row.refusal is None])
            table.throttle_ms = self._quotas.on_produce(context, size_bytes) if size_bytes else 0
        if table.has_transactional and table.transactional_id is None:
            # Rights are checked on the transactional id. Without it, a user could write into the transaction of another.
            text = "a transactional batch needs a transactional id"
            table.refuse(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, text)
            table.has_transactional = False
        return True

    def _continues(self, table: ProduceTable) -> bool:
        """Whether the rows open no transaction, and would overtake no request that waits for the coordinator."""
        return table.transactional_id not in self._waits.queued and not row_checks.find_openings(table)[1]

    def _refresh(self, table: ProduceTable) -> None:
        if table.may_pause:
            table.now_ms, table.has_lease = self._clock.now_ms(), self._has_lease()

    def append(self, context: RequestContext, table: ProduceTable) -> None:
        """Append or refuse the rows that are checked. May pause, but not before the first."""
        first = table.appended
        while table.appended < table.checked:
            if table.may_pause and table.appended > first:
                pause()
            self._refresh(table)
            row = table.rows[table.appended]
            if row.refusal is None:
                try:
                    self._check_partition(context, table, row)
                    self._append_row(table, row)
                except ApiError as error:
                    refusals.refuse(context, self._store.image, row, error)
            table.appended += 1
            table.cost += _ROW_COST + row.end - row.start
            row.release()

    def _check_partition(self, context: RequestContext, table: ProduceTable, row: ProduceRow) -> None:
        """Raise the row's error, if it has one before the log sees it. The order is Kafka's."""
        if not _ALL <= table.acks <= 1:
            raise refusals.invalid_acks(self._store.image, table.acks, row)
        state: Appender | None = row.state
        if state is None:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if not table.has_lease:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker has lost touch with the controller")
        if row.is_early:
            append_rules.check_leader(state, row.leader_epoch)
        else:
            append_rules.check_writer(state, row.leader_epoch, table.acks == _ALL, True)
            if context.refused_batches.behind or state.behind_uncommitted:
                refusals.check_batch_before(context, row)
        if row.verdict is not None:
            raise refusals.taken_verdict(row)

    def _append_row(self, table: ProduceTable, row: ProduceRow) -> None:
        state: Appender = row.state
        row.base_offset = state.log_end_offset
        try:
            duplicate = state.append_checked(
                row.batch, row.start, row.end, state.leader_epoch, table.now_ms, table.acks == _ALL
            )
        except StorageError as error:
            raise row.replica.write_failed(error) from error
        if duplicate is None:
            if state.check.stamps_append_time:
                row.log_append_time_ms = table.now_ms  # type: ignore[assignment]
            append_rules.announce(state, row.replica, row.end - row.start, state.log_end_offset - row.base_offset)
        else:
            row.base_offset = duplicate.first_offset  # type: ignore[assignment]
            # Kafka gives the time of a repeated batch as its append time, whatever the topic's timestamp type.
            if table.kafka_version >= 0 or state.check.stamps_append_time:
                row.log_append_time_ms = duplicate.timestamp_ms  # type: ignore[assignment]
        row.log_start_offset = state.earliest_offset()
        # Before the next pause, during which the batch may be committed, or truncated by a new leader.
        if table.acks == _ALL and state.high_watermark < state.log_end_offset:
            self._commits_of(table).await_commit(state, row, state.log_end_offset)
        elif table.acks == 1 and state.wants_sync:
            self._commits_of(table).await_due_sync(row.replica, row, state.log_end_offset)

    def _commits_of(self, table: ProduceTable) -> RowCommits:
        if table.commits is None:
            table.commits = RowCommits(self._waiting, table)
        commits: RowCommits = table.commits
        return commits

    def end(self, table: ProduceTable) -> None:
        """All rows are appended or refused."""
        commits: RowCommits | None = table.commits
        table.commits = None
        if commits is not None and commits.begin_timeout(max(0, table.timeout_ms) / 1000):
            table.is_waiting = True
        else:
            table.finish()
