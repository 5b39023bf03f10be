"""Aborts the transactions that have been open for longer than their timeout.

Deadlines use the loop's clock: a change of the wall clock must neither end transactions early nor keep them open.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from math import inf
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.transactions import decide
from raftkafka.coordinators.rules.transactions.decide import Decision, left_ms
from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState
from raftkafka.coordinators.transactions.changes import STORE_TIMEOUT_S, Decided, Judge
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import ProducerId, TimestampMs
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock

_log = logging.getLogger("raftkafka.transactions")

ABORTS_MAX: Final = 20
"""How many transactions that have timed out are aborted at the same time."""
AGAIN_S: Final = 0.2
"""Retry delay if a timeout could not be stored, or a request of the producer is being stored."""


class Deadlines:
    """Calls `on_due` once the first transaction has timed out, and again as long as there are any."""

    def __init__(self, on_due: Callable[[], None]) -> None:
        self._on_due = on_due
        self._deadlines: dict[str, float] = {}
        """Loop time by transactional id."""
        self._timer: asyncio.Handle | None = None
        self._rings_at = inf
        """When the timer fires. The timer cannot tell: uvloop returns a plain handle for a time that has passed."""

    def note(self, transaction: Transaction, now_ms: TimestampMs) -> None:
        """Update the deadline from the transaction's new state."""
        name = transaction.transactional_id
        if transaction.state is not TransactionState.ONGOING:
            self._deadlines.pop(name, None)
        elif name not in self._deadlines:
            left_s = left_ms(transaction, now_ms=now_ms) / 1000
            deadline = self._deadlines[name] = asyncio.get_running_loop().time() + left_s
            if deadline < self._rings_at:
                self._arm(deadline)

    def due(self) -> list[str]:
        """The ids whose transactions have timed out."""
        now = asyncio.get_running_loop().time()
        return [name for name, deadline in self._deadlines.items() if deadline <= now]

    def is_due(self, name: str) -> bool:
        return self._deadlines.get(name, inf) <= asyncio.get_running_loop().time()

    def stop(self) -> None:
        self._deadlines.clear()
        self._on_due = lambda: None  # ends the reference cycle with the shard
        if self._timer is not None:
            self._timer.cancel()

    def _arm(self, at: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer, self._rings_at = asyncio.get_running_loop().call_at(at, self._ring), at

    def _ring(self) -> None:
        self._timer, self._rings_at = None, inf
        if self._deadlines:
            if self.due():
                self._on_due()
            self._arm(max(min(self._deadlines.values()), asyncio.get_running_loop().time() + AGAIN_S))


@frozen
class Aborts:
    """One pass over the overdue transactions of a shard. The functions are the shard's, and take a transactional id."""

    deadlines: Deadlines
    clock: Clock
    get: Callable[[str], Transaction | None]
    may_change: Callable[[str], bool]
    """False while another change of the transaction is being stored, and after the shard has lost its partition."""
    store: Callable[[Transaction], asyncio.Future[ErrorCode]]
    """Appends a transaction's next state."""
    change: Callable[[str, Judge], Awaitable[Decided]]
    """Stores a decision, and first gets a new producer id if the decision needs one."""

    async def run(self) -> None:
        """Abort the transactions that are due now. One that fails stays due, so `Deadlines` calls again."""
        due = self.deadlines.due()
        for start in range(0, len(due), ABORTS_MAX):
            stored, exhausted = await in_slices(self._begin_aborts, due[start : start + ABORTS_MAX])
            await asyncio.gather(*map(self._abort, exhausted))
            if stored:
                await asyncio.wait(stored, timeout=STORE_TIMEOUT_S)
            runner.progressed()

    def _begin_aborts(self, names: list[str]) -> tuple[list[asyncio.Future[ErrorCode]], list[str]]:
        """Return the appends, and the ids that need a new producer id first.

        May pause. The deadlines of all shards can pass at the same moment.
        """
        stored, exhausted = [], []
        for name in sliced(names):
            if self.may_change(name):
                with background.contained(TaskKind.TRANSACTION_TIMEOUTS, of=name):
                    decision = self._time_out(self.get(name), None)
                    if decision.needs_id:
                        exhausted.append(name)
                    elif decision.store is not None:
                        stored.append(self.store(decision.store))
        return stored, exhausted

    async def _abort(self, name: str) -> None:
        if self.may_change(name):
            try:
                await self.change(name, self._time_out)
            except ApiError as error:
                _log.warning("%s: no new producer id for the abort: %s", name, error)

    def _time_out(self, known: Transaction | None, new_id: ProducerId | None) -> Decision:
        # Check again: the producer may have ended the transaction while other aborts were being stored.
        if known is None or not self.deadlines.is_due(known.transactional_id):
            return Decision()
        # The deadline is in the loop's time, which rounds differently. The metrics know a timeout by its duration.
        now_ms = TimestampMs(max(self.clock.now_ms(), known.started_ms + known.timeout_ms))
        decision = decide.abort(known, new_id=new_id, now_ms=now_ms)
        if decision.store is not None:
            _log.warning(
                "%s: the transaction of producer %d has been open for longer than %d ms and is aborted",
                known.transactional_id,
                known.producer_id,
                known.timeout_ms,
            )
        return decision
