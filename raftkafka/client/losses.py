"""Failed records whose error has not reached the program.

Invariant: each failed record reaches the program, through its own future or as a RecordsLostError.
"""

from __future__ import annotations

import logging
from typing import Final

from raftkafka.client.types import RecordsLostError
from raftkafka.model.errors import ApiError, ErrorCode

_log = logging.getLogger("raftkafka.client")

ENDING_TIMEOUT_S: Final = 10.0
"""How long a client waits without progress if it stops after an exception, whose cause may be the cluster."""
LOSSES_MAX: Final = 1_000


class Loss:
    """`total` records that have failed together. `handled` names those whose error a future has passed to the program.

    `is_raised`: a RecordsLostError has reported the others. Several threads may use it without a lock.
    """

    __slots__ = ("error", "handled", "is_raised", "total")

    def __init__(self, error: Exception, total: int) -> None:
        self.error = error
        self.total = total
        self.handled: set[int] = set()
        self.is_raised = False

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
        sums: dict[bool, Loss] = {}
        for each in self._losses[:LOSSES_MAX]:
            if each.count:
                total = sums.setdefault(each.is_raised, Loss(each.error, 0))
                total.is_raised = each.is_raised
                total.total += each.count
        self._losses[:LOSSES_MAX] = sums.values()

    def error(self) -> RecordsLostError | None:
        """The error that covers all losses, whether they have been raised or not."""
        return _error_of([each for each in self._losses if each.count])

    def report(self) -> RecordsLostError | None:
        """The error that covers the losses that have not been reported yet. The caller raises it."""
        new = [each for each in self._losses if each.count and not each.is_raised]
        for each in new:
            each.is_raised = True
        return _error_of(new)

    def raise_at_end(self, ending: BaseException | None) -> None:
        """Raise what the program does not know yet. If the exception `ending` is ending it, add a note to that instead."""
        if (error := self.report()) is None:
            return
        if ending is None:
            raise error
        note_loss(ending, error)

    @property
    def is_empty(self) -> bool:
        return not self._losses

    @property
    def has_unseen(self) -> bool:
        return any(each.count for each in self._losses)

    @property
    def has_raised(self) -> bool:
        return any(each.is_raised and each.count for each in self._losses)


def note_loss(ending: BaseException, error: RecordsLostError) -> None:
    """The program's own exception goes on, so that its `except` clause runs."""
    ending.add_note(f"RecordsLostError: {error}")
    _log.error("%s", error)


def _error_of(losses: list[Loss]) -> RecordsLostError | None:
    if not losses:
        return None
    cause, count = losses[0].error, sum(each.count for each in losses)
    code, text = (cause.code, cause.message) if isinstance(cause, ApiError) else (ErrorCode.INVALID_RECORD, repr(cause))
    subject = "1 record was" if count == 1 else f"{count} records were"
    error = RecordsLostError(code, f"{subject} not acknowledged: {text}", count)
    error.__cause__ = cause
    return error
