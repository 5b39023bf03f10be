"""Proposals that are waiting for their outcome.

Invariant I18: each proposal is answered once. It is reported as not applied only if the library is certain.
After a timeout or a shutdown, its outcome is unknown.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.adapters.raft.core import Outcome, RaftCore
from raftkafka.adapters.raft.library import FAIL_REASON
from raftkafka.ports.consensus import NotLeaderError, OutcomeUnknownError

PROPOSALS_MAX: Final = 10_000
SLOW_COMMIT_MAX_S: Final = 30.0
"""A sync takes seconds on a disk that is busy with gigabytes of records. Kafka's clients wait this long."""

_NOT_APPLIED: Final = frozenset(
    {
        FAIL_REASON.QUEUE_FULL,
        FAIL_REASON.MISSING_LEADER,
        FAIL_REASON.NOT_LEADER,
        FAIL_REASON.REQUEST_DENIED,
        FAIL_REASON.DISCARDED,
    }
)


class Proposals:
    """At most `PROPOSALS_MAX` at a time."""

    def __init__(self) -> None:
        self._waiting: set[asyncio.Future[object]] = set()

    def submit(self, core: RaftCore, payload: bytes, kind: int) -> asyncio.Future[object]:
        """Submit a proposal to the library. The caller must pass the future to `outcome` immediately.

        Raises:
            NotLeaderError: too many proposals are waiting.
        """
        return self.begin(lambda outcome: core.submit(payload, kind, outcome))

    def begin(self, submit: Callable[[Outcome], None]) -> asyncio.Future[object]:
        """Start a proposal by calling `submit` with the outcome callback. Exceptions from `submit` propagate."""
        if len(self._waiting) >= PROPOSALS_MAX:
            raise NotLeaderError(f"{PROPOSALS_MAX} proposals are waiting")
        future: asyncio.Future[object] = asyncio.get_running_loop().create_future()
        submit(lambda result, reason: _resolve(future, result, reason))
        self._waiting.add(future)
        return future

    async def outcome(
        self, future: asyncio.Future[object], *, timeout_s: float, is_under_way: Callable[[], bool] = lambda: False
    ) -> object:
        """Return the result of apply. The timeout starts again while `is_under_way`, for up to `SLOW_COMMIT_MAX_S`.

        Raises:
            NotLeaderError, OutcomeUnknownError: see `ports.consensus`.
        """
        loop = asyncio.get_running_loop()
        began = loop.time()
        timer: asyncio.TimerHandle

        def expire(again: Callable[..., None]) -> None:  # a closure that names itself would be a reference cycle
            nonlocal timer
            waited_s = loop.time() - began
            if waited_s < SLOW_COMMIT_MAX_S and is_under_way():
                timer = loop.call_later(timeout_s, again, again)
            elif not future.done():
                future.set_exception(OutcomeUnknownError(f"not committed within {waited_s:.1f} s"))

        timer = loop.call_later(timeout_s, expire, expire)
        try:
            return await future
        finally:
            timer.cancel()
            self._waiting.discard(future)

    def skipped(self, core: RaftCore) -> None:
        """Answer the proposals whose entries a snapshot skipped, because the library forgets them."""
        for outcome in core.skipped_outcomes():
            outcome(None, FAIL_REASON.UNKNOWN_OUTCOME)

    def give_up(self, reason: str) -> None:
        """End all waiting proposals with an unknown outcome."""
        for future in self._waiting:
            if not future.done():
                future.set_exception(OutcomeUnknownError(reason))


def _resolve(future: asyncio.Future[object], result: object, reason: int) -> None:
    """Called by the library during apply. This must not raise, or the library would apply the entry again."""
    if future.done():
        return
    if reason == FAIL_REASON.SUCCESS:
        future.set_result(result)
    elif reason in _NOT_APPLIED:
        future.set_exception(NotLeaderError("another leader took over before this was replicated"))
    else:
        future.set_exception(OutcomeUnknownError("leadership was lost while this was under way"))
