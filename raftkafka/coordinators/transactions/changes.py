"""Takes the requests of one shard from their decision to their answer.

Invariants: a request is judged only while its transactional id has no record in flight, and a decision is
answered only after it has taken effect. A request that arrives before the previous transaction is complete waits for
it, which avoids the client's retry backoff.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final, Protocol, cast

from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.responses.timeouts import Timeouts
from raftkafka.coordinators.common.log import Settle
from raftkafka.coordinators.rules.transactions.decide import Decision
from raftkafka.coordinators.rules.transactions.transaction import Transaction
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import ProducerId
from raftkafka.model.slices import sliced_rows

CONCURRENT_WAIT_S: Final = 1.0
"""How long a request waits for the end of the last transaction before it is refused."""
STORE_TIMEOUT_S: Final = 10.0
"""The longest wait for the commit of a transaction's next state."""

Judge = Callable[[Transaction | None, ProducerId | None], Decision]
"""Gets the current state, and a new producer id once a decision has needed one."""
Decided = tuple[ErrorCode, Transaction | None]
"""The answer, and the transaction to which it belongs."""


_NONE: Final = ErrorCode.NONE
_BUSY: Final = ErrorCode.CONCURRENT_TRANSACTIONS


class States(Protocol):
    """The shard, as its requests see it."""

    is_closed: bool
    underway: dict[str, Transaction | None]
    """The ids with a record that is not committed yet, each with the value of that record."""
    waiting: dict[str, dict[Change, None]]
    """The requests that `wake` tries again when their transaction next changes."""
    timeouts: Timeouts
    take_id: Callable[[], Awaitable[ProducerId]]

    def get(self, transactional_id: str) -> Transaction | None: ...

    def store(self, transaction: Transaction, then: Settle) -> None: ...


class Change:
    """One request. It goes on after its `answer` is cancelled, because it has effects."""

    __slots__ = ("_busy_until", "_is_storing", "_judge", "_name", "_new_id", "_raises", "_states", "answer")

    def __init__(self, states: States, name: str, judge: Judge, *, raises: bool) -> None:
        """With `raises`, the answer raises the ApiError of `take_id`. Otherwise it has the code of that error."""
        self.answer: Pending[Decided] = Pending()
        self._states = states
        self._name = name
        self._judge = judge
        self._raises = raises
        self._busy_until = asyncio.get_running_loop().time() + CONCURRENT_WAIT_S
        self._new_id: ProducerId | None = None
        self._is_storing = False

    def attempt(self) -> None:
        """Judge the request, or wait until that is possible. Never pauses."""
        states = self._states
        states.timeouts.deadlines.pop(self, None)
        if states.is_closed:
            self.answer.set_result((ErrorCode.NOT_COORDINATOR, None))
        elif self._name in states.underway:
            self._wait()
        else:
            try:
                self._decide()
            except Exception as error:  # noqa: BLE001 - it fails this request, and not the change that has woken it
                self.answer.set_exception(error)

    def _decide(self) -> None:
        states = self._states
        known = states.get(self._name)
        decision = self._judge(known, self._new_id)
        if decision.needs_id:
            asyncio.ensure_future(states.take_id()).add_done_callback(self._on_id)
        elif decision.store is not None:
            self._is_storing = True
            states.timeouts.add(self, STORE_TIMEOUT_S)
            states.store(decision.store, partial(self._on_stored, decision))
        elif decision.error is _BUSY:
            self._wait()
        else:
            self.answer.set_result((decision.error, known))

    def _wait(self) -> None:
        self._states.waiting.setdefault(self._name, {})[self] = None
        self._states.timeouts.add(self, self._busy_until - asyncio.get_running_loop().time())

    def _on_id(self, taken: asyncio.Future[ProducerId]) -> None:
        if taken.cancelled():
            self.answer.cancel()
        elif isinstance(error := taken.exception(), ApiError) and not self._raises:
            self.answer.set_result((error.code, None))
        elif error is not None:
            self.answer.set_exception(error)
        else:
            self._new_id = taken.result()
            self.attempt()  # the state may have changed meanwhile

    def _on_stored(self, decision: Decision, code: ErrorCode) -> None:
        if self._states.timeouts.deadlines.pop(self, None) is None:
            return  # it has expired
        self._is_storing = False
        if code is _NONE and decision.error is not _NONE:
            self._wait()  # it has aborted the open transaction, and goes on once that is complete
        elif code is ErrorCode.INVALID_COMMIT_OFFSET_SIZE:
            # The state does not fit in a batch. As in Kafka, the code of a group's offsets is not used for that.
            self.answer.set_result((ErrorCode.UNKNOWN_SERVER_ERROR, None))
        else:
            self.answer.set_result((code, decision.store))

    def expire(self) -> None:
        states = self._states
        del states.timeouts.deadlines[self]
        if self._is_storing:
            # The record may still be committed: the client asks again.
            self.answer.set_result((ErrorCode.COORDINATOR_NOT_AVAILABLE, None))
            return
        waiting = states.waiting.get(self._name, {})
        waiting.pop(self, None)
        if not waiting:
            states.waiting.pop(self._name, None)
        self.answer.set_result((_BUSY, None))


def converted[A, B](answer: Pending[A], convert: Callable[[A], B]) -> Pending[B]:
    """As `answer.map`, for a result of another type."""
    return cast("Pending[Any]", answer).map(convert)


def wake(states: States, changes: dict[Change, None]) -> None:
    """Try these requests again, which the caller has taken from `waiting`. May pause."""
    for change in sliced_rows(list(changes)):
        if change in states.timeouts.deadlines:  # it may expire during a pause
            change.attempt()
