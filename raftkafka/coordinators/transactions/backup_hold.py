"""Holds the commits of a node's coordinators for the moment in which a backup cuts the logs (O11).

States are still stored, but a commit's decision or completion takes effect only after the hold. So no commit is
confirmed and none begins to write markers, and no producer that is committing begins another transaction.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState

_HELD: Final = (TransactionState.PREPARE_COMMIT, TransactionState.COMPLETE_COMMIT)


class CommitHold:
    def __init__(self) -> None:
        self._timer: asyncio.TimerHandle | None = None
        self._deferred: list[Callable[[], object]] = []

    def begin(self, limit_s: float) -> None:
        self.end()
        self._timer = asyncio.get_running_loop().call_later(limit_s, self.end)

    def end(self) -> bool:
        """False if the hold had ended by itself."""
        timer, self._timer = self._timer, None
        if timer is not None:
            timer.cancel()
        while self._deferred:
            self._deferred.pop()()
        return timer is not None

    def defers(self, stored: Transaction, resume: Callable[[], object]) -> bool:
        """Whether this state has to wait. If so, `resume` is called after the hold."""
        if self._timer is None or stored.state not in _HELD:
            return False
        self._deferred.append(resume)
        return True
