"""Transaction metrics, computed from scripted shards and partitions."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState
from raftkafka.coordinators.transactions.marker_writing import MarkerSender
from raftkafka.coordinators.transactions.statistics import CountingMarkerSender, TransactionStatisticsReader
from raftkafka.model.ids import LeaderEpoch, ProducerId, TimestampMs
from raftkafka.settings.values import TransactionSettings

SETTINGS = TransactionSettings(max_timeout_ms=1_000, abort_interval_ms=100)
LIMIT_MS = 1_300
"""The maximum timeout plus three of the coordinator's scans for timed-out transactions."""


def transaction(state: TransactionState, *, started: int, updated: int = 0, timeout_ms: int = 500) -> Transaction:
    return Transaction(
        transactional_id="shop",
        producer_id=ProducerId(1),
        producer_epoch=0,
        timeout_ms=timeout_ms,
        state=state,
        started_ms=TimestampMs(started),
        updated_ms=TimestampMs(updated),
    )


class Shard(list[Transaction]):
    def __init__(self, *transactions: Transaction, is_led: bool = True) -> None:
        super().__init__(transactions)
        self.log = SimpleNamespace(is_led=is_led)


class Coordinator(list[Shard]):
    settings = SETTINGS


def partition(stable: int, high_watermark: int = 9, *, is_leader: bool = True) -> Any:
    return SimpleNamespace(
        topic_partition=("t", 0),
        offline=None,
        is_leader=is_leader,
        last_stable_offset=stable,
        high_watermark=high_watermark,
    )


@pytest.fixture
def sender(monkeypatch: pytest.MonkeyPatch) -> CountingMarkerSender:
    async def sent(*_: object, **__: object) -> None:
        """Behave as if the markers were written."""

    monkeypatch.setattr(MarkerSender, "end", sent)
    return CountingMarkerSender.__new__(CountingMarkerSender)


def test_open_transactions_are_counted_by_their_coordinator(sender: CountingMarkerSender) -> None:
    state = TransactionState
    transactions: Any = Coordinator(
        [
            Shard(transaction(state.ONGOING, started=400), transaction(state.COMPLETE_COMMIT, started=-1)),
            Shard(transaction(state.PREPARE_ABORT, started=200)),
            Shard(transaction(state.ONGOING, started=1), is_led=False),
        ]
    )
    clock: Any = SimpleNamespace(now_ms=lambda: 1_000)
    found = TransactionStatisticsReader(transactions=transactions, sender=sender, replicas=[], clock=clock)()
    assert (found.open, found.oldest_open_s) == (2, 0.8)
    transactions.clear()
    found = TransactionStatisticsReader(transactions=transactions, sender=sender, replicas=[], clock=clock)()
    assert (found.open, found.oldest_open_s) == (0, 0)


def test_a_partition_hangs_whose_last_stable_offset_stands_still(sender: CountingMarkerSender) -> None:
    now, replicas = [0], [partition(4)]
    clock: Any = SimpleNamespace(now_ms=lambda: now[0])
    transactions: Any = Coordinator()
    read = TransactionStatisticsReader(transactions=transactions, sender=sender, replicas=replicas, clock=clock)

    def hanging(at: int, *present: Any) -> int:
        now[0], replicas[:] = at, present
        return read().hanging_partitions

    assert hanging(0, partition(4)) == 0
    assert hanging(LIMIT_MS, partition(4, 20)) == 0, "the coordinator may still end it"
    assert hanging(LIMIT_MS + 1, partition(4, 20)) == 1
    assert hanging(LIMIT_MS + 2, partition(4, is_leader=False)) == 0, "the leader tells it"
    assert hanging(LIMIT_MS + 3, partition(4)) == 1, "a new leader has seen it as a follower"
    assert hanging(LIMIT_MS + 4, partition(5)) == 0, "the next transaction is a young one"
    assert hanging(3 * LIMIT_MS, partition(9)) == 0, "none is open"
    assert hanging(9 * LIMIT_MS, partition(5)) == 0


async def test_outcomes_are_counted_as_markers_are_sent(sender: CountingMarkerSender) -> None:
    state = TransactionState
    for ended in (
        transaction(state.PREPARE_COMMIT, started=0, updated=900),
        transaction(state.PREPARE_ABORT, started=0, updated=499),
        transaction(state.PREPARE_ABORT, started=0, updated=500),
        transaction(state.PREPARE_ABORT, started=-1, updated=900),  # no transaction had started
    ):
        await sender.end(ended, coordinator_epoch=LeaderEpoch(0), number=1, raises_epoch=False)
    assert (sender.committed, sender.aborted, sender.timed_out) == (1, 1, 1)
