"""Failed records whose error has not reached the program, and the commits that must wait for sent records. Layer 3.

Invariant: a consumer commits an offset only after the records that its reader has sent before are acknowledged, or
their failure has reached the program. So a committed input has its output, however the process ends.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextvars import ContextVar
from typing import Final, Protocol

from raftkafka.client.transaction_outcome import TransactionOutcome
from raftkafka.client.types import RecordsLostError
from raftkafka.model.errors import ApiError, ErrorCode

_log = logging.getLogger("raftkafka.client")

ENDING_TIMEOUT_S: Final = 10.0
"""How long a client waits without progress if it stops after an exception, whose cause may be the cluster."""
LOSSES_MAX: Final = 1_000
OVERDRAFT_BYTES: Final = 64 << 20
"""What each handler or `batch` block may send beyond a full buffer, because `send` cannot wait. It exceeds a fetch."""


class Loss:
    """`total` records that have failed together. `handled` names those whose error a future has passed to the program.

    `is_raised`: a RecordsLostError has reported the others. `is_known`: their sender has seen the same failure through
    the future of another record. Several threads may use it without a lock.
    """

    __slots__ = ("error", "handled", "is_known", "is_raised", "total")

    def __init__(self, error: Exception, total: int) -> None:
        self.error = error
        self.total = total
        self.handled: set[int] = set()
        self.is_raised = self.is_known = False

    @property
    def count(self) -> int:
        return self.total - len(self.handled)


class Losses:
    """The losses of a producer, or of a consumer's reader."""

    def __init__(self) -> None:
        self._losses: list[Loss] = []

    def add(self, loss: Loss) -> None:
        if len(self._losses) >= 2 * LOSSES_MAX:
            self._shorten()
        self._losses.append(loss)

    def _shorten(self) -> None:
        """Keep only the sums of old losses. The program is unlikely to examine their futures any more."""
        sums: dict[tuple[bool, bool], Loss] = {}
        for each in self._losses[:LOSSES_MAX]:
            if each.count:
                total = sums.setdefault((each.is_known, each.is_raised), Loss(each.error, 0))
                total.is_known, total.is_raised = each.is_known, each.is_raised
                total.total += each.count
        self._losses[:LOSSES_MAX] = sums.values()

    def error(self) -> RecordsLostError | None:
        """The error that covers all losses, whether they have been raised or not."""
        return _error_of([each for each in self._losses if each.count])

    def report(self) -> RecordsLostError | None:
        """The error that covers the losses that have not been reported yet. The caller raises it."""
        return _report(self._losses)

    def raise_at_end(self, ending: BaseException | None) -> None:
        """Raise what the program does not know yet. If the exception `ending` is ending it, add a note to that instead."""
        if ending is None:
            self._log_known()
            if (error := self.report()) is not None:
                raise error
        elif (error := self.report()) is not None:
            note_loss(ending, error)

    def _log_known(self) -> None:
        if (error := _report([each for each in self._losses if each.is_known])) is not None:
            _log.error("%s", error)

    @property
    def has_raised(self) -> bool:
        return any(each.is_raised and each.count for each in self._losses)

    def forget_raised(self) -> None:
        self._forget(lambda loss: loss.is_raised)

    def forget_known(self) -> None:
        self._log_known()
        self._forget(lambda loss: loss.is_known)

    def _forget(self, is_accepted: Callable[[Loss], bool]) -> None:
        count = len(self._losses)  # the thread of a producer may be adding one
        self._losses[:count] = [each for each in self._losses[:count] if not is_accepted(each)]


def note_loss(ending: BaseException, error: RecordsLostError) -> None:
    """The program's own exception goes on, so that its `except` clause runs."""
    ending.add_note(f"RecordsLostError: {error}")
    _log.error("%s", error)


def _report(losses: list[Loss]) -> RecordsLostError | None:
    new = [each for each in losses if each.count and not each.is_raised]
    for each in new:
        each.is_raised = True
    return _error_of(new)


def _error_of(losses: list[Loss]) -> RecordsLostError | None:
    if not losses:
        return None
    cause, count = losses[0].error, sum(each.count for each in losses)
    code, text = (cause.code, cause.message) if isinstance(cause, ApiError) else (ErrorCode.INVALID_RECORD, repr(cause))
    subject = "1 record was" if count == 1 else f"{count} records were"
    error = RecordsLostError(code, f"{subject} not acknowledged: {text}", count)
    error.__cause__ = cause
    return error


class Sends(Protocol):
    """A producer, as a consumer sees it."""

    @property
    def _is_running(self) -> bool: ...

    async def _flush_outputs(self, outputs: Outputs) -> None:
        """Wait until the records that belong to `outputs` are acknowledged or have failed."""


class Outputs:
    """The records that the reader of one consumer, or one job of a worker, has sent."""

    def __init__(self) -> None:
        self.losses = Losses()
        self.is_closed = False
        self.is_crowded = False
        """A producer has filled half of its buffer. `run` and `batch` then `flush` before they take more records."""
        self.handlers = 0
        """How many handlers or `batch` blocks may be at work."""
        self.on_transaction: Callable[[TransactionOutcome], None] | None = None
        """Called when such records enter a transaction."""
        self._overdrawn_bytes = 0
        self._producers: dict[Sends, None] = {}

    def watch_this_context(self) -> None:
        """Count what the current task sends from now on, and what the tasks and threads that inherit its context send."""
        if self not in (watching := WATCHING.get()):
            WATCHING.set((*[each for each in watching if not each.is_closed], self))

    def add(self, producer: Sends) -> None:
        if producer not in self._producers and not self.is_closed:
            for stopped in [each for each in list(self._producers) if not each._is_running]:
                self._producers.pop(stopped, None)
            self._producers[producer] = None

    def overdraw(self, size_bytes: int) -> bool:
        """Whether a record may enter a full buffer."""
        if self._overdrawn_bytes + size_bytes > self.handlers * OVERDRAFT_BYTES:
            return False
        self._overdrawn_bytes += size_bytes
        self.is_crowded = True
        return True

    @property
    def has_any(self) -> bool:
        return bool(self._producers)

    async def flush(self) -> None:
        """Wait until each record so far is acknowledged or has failed."""
        for producer in list(self._producers):
            await producer._flush_outputs(self)
        self.is_crowded, self._overdrawn_bytes = False, 0

    async def confirm(self) -> None:
        """`flush`, and raise RecordsLostError if a record is lost."""
        await self.flush()
        if (error := self.losses.error()) is not None:
            raise error

    def close(self) -> None:
        self.is_closed, self.on_transaction = True, None
        self._producers.clear()


WATCHING: Final[ContextVar[tuple[Outputs, ...]]] = ContextVar("raftkafka.client.outputs", default=())
"""The outputs to which a record belongs if it is sent in the current context."""
