"""A response that waits for the commit of a coordinator's records."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable

from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.responses.timeouts import Timeouts
from raftkafka.model.errors import ErrorCode


class CommitWait(ABC):
    """Ends with the outcome of the commit, or after `timeout_s`."""

    __slots__ = ("_timeouts",)

    def __init__(self, timeouts: Timeouts, timeout_s: float) -> None:
        self._timeouts = timeouts
        timeouts.add(self, timeout_s)

    def settle(self, code: ErrorCode) -> None:
        """Only the first outcome counts."""
        if self._timeouts.deadlines.pop(self, None) is not None:
            self._finish(code)

    def expire(self) -> None:
        """The records may still be committed, so the client gets a retriable error (I18)."""
        self.settle(ErrorCode.COORDINATOR_NOT_AVAILABLE)

    @abstractmethod
    def _finish(self, code: ErrorCode) -> None: ...


class Awaited[T](CommitWait):
    """`respond` makes the `answer` from the outcome of the commit, and may pause."""

    __slots__ = ("_respond", "answer")

    def __init__(self, respond: Callable[[ErrorCode], T], timeouts: Timeouts, timeout_s: float) -> None:
        self.answer: Pending[T] = Pending()
        self._respond = respond
        CommitWait.__init__(self, timeouts, timeout_s)

    def _finish(self, code: ErrorCode) -> None:
        if self.answer.cancelled():
            return
        try:
            response = self._respond(code)
        except Exception as error:  # noqa: BLE001 - it fails this request, and not the others of the same commit
            self.answer.set_exception(error)
        else:
            self.answer.set_result(response)
