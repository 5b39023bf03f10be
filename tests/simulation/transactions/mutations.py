"""Deliberate transaction bugs that only tests enable.

As in `tests.simulation.mutations`, each is injected where it would occur.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.groups.offsets import CommittedOffsets
from raftkafka.coordinators.rules.transactions import decide
from raftkafka.coordinators.rules.transactions.transaction import TransactionState
from raftkafka.coordinators.transactions.marker_writing import PURPOSE, MarkerSender
from raftkafka.coordinators.transactions.shard import LoadedTransactions, TransactionShard
from raftkafka.coordinators.transactions.timeouts import Deadlines
from raftkafka.model.api.transactions import WriteTxnMarkers
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.peer import PeerUnavailableError
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.sequences import Sequences
from tests.simulation.detection import Bug, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.transactions.scenario import SCENARIO


def lose_a_marker() -> Bug:
    """One partition of a transaction gets no marker."""

    def make(original: Any) -> Any:
        async def end(self: MarkerSender, transaction: Any, **given: Any) -> None:
            kept = frozenset(sorted(transaction.partitions)[:2])
            await original(self, replace(transaction, partitions=kept), **given)

        return end

    return _replaced(MarkerSender, "end", make)


def send_markers_once() -> Bug:
    """A leader that does not answer is not asked again."""

    async def ask(self: MarkerSender, leader: Any, waiting: Any) -> None:
        request = WriteTxnMarkers(markers=tuple([marker for marker, _ in waiting]))
        with contextlib.suppress(PeerUnavailableError, ApiError):
            if leader == self._node_id:
                await self._writer.write(request)
            else:
                await self._peers.request(leader, request, timeout_s=self._timeout_s, purpose=PURPOSE)
        for marker, outcome in waiting:
            outcome.set_result((ErrorCode.NONE,) * len(marker.partitions))

    return _replaced(MarkerSender, "_ask", lambda _: ask)


def check_no_epoch() -> Bug:
    """The coordinator accepts requests from any client that knows the producer id."""

    def why_not(known: Any, producer_id: int, epoch: int) -> ErrorCode:
        matches = known is not None and known.producer_id == producer_id
        return ErrorCode.NONE if matches else ErrorCode.INVALID_PRODUCER_ID_MAPPING

    return _replaced(decide, "_why_not", lambda _: why_not)


def keep_the_epoch_of_the_last_client() -> Bug:
    """InitProducerId gives a new client the previous client's epoch."""

    def make(original: Any) -> Any:
        def begin(known: Any, **given: Any) -> Any:
            decision = original(known, **given)
            if known is None or decision.store is None or decision.store.producer_id != known.producer_id:
                return decision
            return replace(decision, store=replace(decision.store, producer_epoch=known.producer_epoch))

        return begin

    return _replaced(decide, "begin", make)


def read_past_open_transactions() -> Bug:
    """Consumers with `read_committed` read up to the high watermark."""
    return _replaced(Sequences, "stable_below", lambda _: lambda self, high_watermark: high_watermark)


def forget_aborted_transactions() -> Bug:
    """Consumers are not told which transactions were aborted."""
    return _replaced(AbortedTransactions, "between", lambda _: lambda self, start, end: [])


def end_before_the_decision_is_replicated() -> Bug:
    """The coordinator acts on its decision before the decision is replicated."""

    def make(original: Any) -> Any:
        def append(self: CoordinatorLog, records: Any, settle: Any, **named: Any) -> None:
            if not hasattr(records[0], "transactional_id"):
                original(self, records, settle, **named)
                return
            refused: list[ErrorCode] = []
            original(self, records, refused.append, **named)
            settle(refused[0] if refused else ErrorCode.NONE)

        return append

    return _replaced(CoordinatorLog, "append", make)


def leave_decisions_unfinished() -> Bug:
    """A new coordinator does not send the markers that the last one still had to send."""

    def make(original: Any) -> Any:
        async def load(self: TransactionShard) -> None:
            start, self._tasks.start = self._tasks.start, lambda *_, **__: None  # type: ignore[method-assign]
            await original(self)
            self._tasks.start = start  # type: ignore[method-assign]

        return load

    return _replaced(TransactionShard, "_load", make)


def decide_anew_after_a_fail_over() -> Bug:
    """A new coordinator aborts what the last one had decided to commit."""

    def make(original: Any) -> Any:
        def feed(self: LoadedTransactions, key: Any, value: Any, producer_id: int = -1) -> None:
            original(self, key, value, producer_id)
            for name, found in self.found.items():
                if found.state is TransactionState.PREPARE_COMMIT:
                    self.found[name] = replace(found, state=TransactionState.PREPARE_ABORT)

        return feed

    return _replaced(LoadedTransactions, "feed", make)


def let_transactions_stay_open() -> Bug:
    """The coordinator ignores transaction timeouts."""
    return _replaced(Deadlines, "note", lambda _: lambda self, transaction, now_ms: None)


def open_transactions_unasked() -> Bug:
    """A partition leader accepts transactional batches without verifying them."""

    @contextlib.contextmanager
    def both() -> Iterator[None]:
        from raftkafka.coordinators.transactions.verifying import Verifier

        async def admit(self: Verifier, *given: Any, **named: Any) -> ErrorCode:
            return ErrorCode.NONE

        with (
            _replaced(Verifier, "admit", lambda _: admit),
            _replaced(Sequences, "check_transaction", lambda _: lambda self, producer_id, epoch: None),
        ):
            yield

    return both()


def show_offsets_before_the_commit() -> Bug:
    """Offsets of a transaction count as soon as the log has them."""

    def hold(self: CommittedOffsets, producer_id: int, records: Any) -> None:
        for record in records:
            self.apply(record)

    return _replaced(CommittedOffsets, "hold", lambda _: hold)


def forget_offsets_of_open_transactions() -> Bug:
    """A new group coordinator forgets the pending offsets of open transactions."""

    def make(original: Any) -> Any:
        def feed(self: LoadedGroups, key: Any, value: Any, producer_id: int = -1) -> None:
            if producer_id < 0:
                original(self, key, value, producer_id)

        return feed

    return _replaced(LoadedGroups, "feed", make)


HUNTS = Hunts(
    SCENARIO,
    lose_a_marker,
    send_markers_once,
    check_no_epoch,
    keep_the_epoch_of_the_last_client,
    read_past_open_transactions,
    forget_aborted_transactions,
    end_before_the_decision_is_replicated,
    leave_decisions_unfinished,
    decide_anew_after_a_fail_over,
    let_transactions_stay_open,
    open_transactions_unasked,
    show_offsets_before_the_commit,
    forget_offsets_of_open_transactions,
    seeds_max=300,
    faults_s=5.0,
)
