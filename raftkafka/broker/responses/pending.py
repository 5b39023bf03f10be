"""The result of a request: a response, nothing, or a `Pending` response.

Invariant: cancelling a pending response ends a pure wait, but it never interrupts a handler that has effects.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Generator, Iterable
from typing import Any, Final, Self

from raftkafka.broker.turns import in_slices
from raftkafka.model.api import Response
from raftkafka.model.errors import ApiError

_LOG: Final = logging.getLogger("raftkafka.broker")
RESULTS_PER_TURN: Final = 1_024
_Future: Final = asyncio.Future
"""Calls through `super()` take twice as long, and every acknowledged write makes three of them."""


class Pending[R](asyncio.Future[R]):
    """A response that is not ready yet. It belongs to one request.

    Its listeners run in the call that completes it. The callbacks of a plain future run one loop iteration later, which
    is noticeable next to a 0.2 ms sync. `on_cancel` ends the wait when the response is no longer needed. Completing a
    cancelled response does nothing.
    """

    __slots__ = ("_changed", "_changes", "_listeners", "_on_cancel", "_on_refusal")

    def __init__(self, *, on_cancel: Callable[[], object] | None = None) -> None:
        _Future.__init__(self)
        self._on_cancel = on_cancel
        self._listeners: list[Callable[[Pending[R]], object]] = []
        self._changes: list[Callable[[R], R]] = []
        self._changed: R | None = None
        self._on_refusal: Callable[[Any], object] | None = None

    @staticmethod
    def of(work: Awaitable[R], *, is_pure: bool = False) -> Pending[R]:
        """The result of a coroutine or future. Cancelling stops `work` only if it `is_pure`, that is, without effects."""
        future = asyncio.ensure_future(work)
        pending: Pending[R] = Pending(on_cancel=future.cancel if is_pure else None)
        future.add_done_callback(pending.follow)
        return pending

    def map(self, change: Callable[[R], R], *, also_on_refusal: bool = False) -> Self:
        """Replace the response by `change(response)`. This runs once, in the slices of the caller that takes the result.

        With `also_on_refusal`, `change` is called with an ApiError too, before that is raised. Only one change may ask for this.
        """
        self._changes.append(change)
        if also_on_refusal:
            self._on_refusal = change
        return self

    def listen(self, listener: Callable[[Pending[R]], object]) -> None:
        """Call `listener` when this is answered, fails or is cancelled. It must neither raise nor pause."""
        if self.done():
            listener(self)
        else:
            self._listeners.append(listener)

    def result(self) -> R:
        if self._changed is None:
            try:
                response = _Future.result(self)
                for change in self._changes:
                    response = change(response)
            except ApiError as error:
                on_refusal, self._on_refusal = self._on_refusal, None
                if on_refusal is not None:
                    on_refusal(error)
                raise
            self._changed = response
        return self._changed

    def set_result(self, response: R, /) -> None:
        if not self.cancelled():
            _Future.set_result(self, response)
            self._notify()

    def set_exception(self, error: type | BaseException, /) -> None:
        if not self.cancelled():
            super().set_exception(error)
            self._notify()

    def cancel(self, msg: Any | None = None) -> bool:
        if not super().cancel(msg):
            return False
        self._changes.clear()
        if self._on_cancel is not None:
            self._on_cancel()
        self._notify()
        return True

    def __await__(self) -> Generator[Any, None, R]:
        yield from super().__await__()
        return self.result()

    async def sliced_result(self) -> R:
        """As `await self`, but the changes of `map` run in slices. A task that awaits the response runs them in one step."""
        if not self._changes:
            return await self
        try:
            await asyncio.wait([self])
        finally:
            self.cancel()
        return self.result() if self.exception() else await in_slices(self.result)

    def _notify(self) -> None:
        self._on_cancel = None
        for listener in self._listeners:
            listener(self)
        self._listeners.clear()

    def follow(self, done: asyncio.Future[R]) -> None:
        """End in the same way as the finished future."""
        if done.cancelled():
            self.cancel()
        elif (error := done.exception()) is None:
            self.set_result(done.result())
        elif not self.cancelled():
            self.set_exception(error)
        elif not isinstance(error, ApiError):
            _LOG.error("a request failed after its connection had closed", exc_info=error)


Outcome = Response | Pending[Any] | None
"""None means that the request has no response (acks=0)."""


def mapped(outcome: Outcome, change: Callable[[Any], Any]) -> Outcome:
    """Apply `change` to the response, now or when it is ready."""
    if type(outcome) is Pending:
        return outcome.map(change)
    return None if outcome is None else change(outcome)


async def results_of[R](outcomes: Iterable[R | Awaitable[R]]) -> list[R]:
    """Each outcome, or its result if it is awaitable. Awaiting a finished future does not let others run, so this does."""
    results: list[R] = []
    for each in outcomes:
        results.append(await each if isinstance(each, Awaitable) else each)
        if not len(results) % RESULTS_PER_TURN:
            await sleep(0)
    return results


def outcome_of(returned: Any, is_pure: bool) -> Any:
    """What a handler has returned, which may be a coroutine or a future, as an `Outcome`."""
    # isinstance(returned, Awaitable) would take ten times as long.
    if type(returned) is Pending or not hasattr(returned, "__await__"):
        return returned
    if isinstance(returned, asyncio.Future) and returned.done() and not returned.cancelled():
        return returned.result()
    return Pending.of(returned, is_pure=is_pure)


def adapted(handler: Callable[[Any, Any], Any], *, is_pure: bool = False) -> Callable[[Any, Any], Outcome]:
    """A handler that may return a coroutine or a future, as one that returns an `Outcome`."""
    return lambda context, request: outcome_of(handler(context, request), is_pure)
