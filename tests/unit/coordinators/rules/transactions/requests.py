"""The requests of a transactional id, decided one by one."""

from __future__ import annotations

from raftkafka.coordinators.rules.transactions import decide
from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState
from raftkafka.model.errors import ErrorCode

E, S = ErrorCode, TransactionState
ORDERS, BILLS = ("orders", 0), ("bills", 3)
KNOWN = Transaction(transactional_id="shop", producer_id=7, producer_epoch=4, timeout_ms=60_000, updated_ms=1)  # type: ignore[arg-type]


def begin(known: Transaction | None, asked: tuple[int, int] = (-1, -1), new_id: int | None = None) -> decide.Decision:
    return decide.begin(
        known,
        transactional_id="shop",
        timeout_ms=1_000,
        new_id=new_id,
        asked=asked,
        now_ms=50,  # type: ignore[arg-type]
    )


def end(known: Transaction | None, *, commits: bool, producer: tuple[int, int] = (7, 4)) -> decide.Decision:
    return decide.end(known, producer_id=producer[0], epoch=producer[1], commits=commits, now_ms=50)  # type: ignore[arg-type]


def stored(decision: decide.Decision) -> Transaction:
    assert decision.error is E.NONE
    assert decision.store is not None
    return decision.store


def end_and_raise(
    known: Transaction | None, *, commits: bool, producer: tuple[int, int] = (7, 4), new_id: int | None = None
) -> decide.Decision:
    return decide.end(
        known,
        producer_id=producer[0],
        epoch=producer[1],
        commits=commits,
        now_ms=50,  # type: ignore[arg-type]
        raises_epoch=True,
        new_id=new_id,  # type: ignore[arg-type]
    )
