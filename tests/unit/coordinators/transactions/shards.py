"""A transaction shard whose log, markers and producer ids the test controls."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.broker.backlog import Backlog
from raftkafka.broker.responses.timeouts import Timeouts
from raftkafka.coordinators.rules.transactions.records import TransactionRecord, encode
from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState
from raftkafka.coordinators.transactions.backup_hold import CommitHold
from raftkafka.coordinators.transactions.shard import TransactionShard
from raftkafka.model.api.transactions import AddPartitionsToTxn, EndTxn
from raftkafka.model.errors import ErrorCode
from raftkafka.settings.values import TransactionSettings

NOW_MS = 1_000_000
EXPIRATION_MS = 5_000


def transaction(name="shop", state=TransactionState.ONGOING, **fields):
    """Producer 7 has begun it just now in epoch 4, with a timeout of 10 s."""
    given = {"producer_id": 7, "producer_epoch": 4, "timeout_ms": 10_000, "started_ms": NOW_MS, "updated_ms": NOW_MS}
    partitions = frozenset() if state is TransactionState.EMPTY else frozenset({("orders", 0)})
    return Transaction(transactional_id=name, state=state, partitions=partitions, **given | fields)


async def settled():
    """Everything that needs no timer has happened."""
    await asyncio.sleep(1 / 1024)


class ScriptedLog:
    """Appends end with `code`. While that is None, they wait for `release`."""

    partition, epoch = "__transaction_state-0", 3

    def __init__(self):
        self.outcomes, self.timeouts = Backlog(), Timeouts()
        self.is_led, self.is_damaged, self.code = True, False, ErrorCode.NONE
        self.committed, self.appended, self.held = [], [], []

    def when_committed(self, settle):
        self.commit_earlier_records = settle

    async def load_or_retry(self, new_state):
        state = new_state()
        for record in self.committed:
            state.feed(*encode(record))
        return None if self.is_damaged else state

    def encoded(self, records):
        return records

    def append(self, records, settle, rows=None):
        self.appended += records
        self.held.append((records, settle))
        if self.code is not None:
            self.release(self.code)

    def release(self, code=ErrorCode.NONE):
        self.code, held, self.held = code, self.held, []
        for records, settle in held:
            self.committed += records if code is ErrorCode.NONE else []
            self.outcomes.add_soon(settle, code)


class Coordinator:
    """`markers` has each outcome that the shard has sent. They arrive while `delivery` is set."""

    def __init__(self):
        self.log, self.hold, self.now_ms = ScriptedLog(), CommitHold(), NOW_MS
        self.markers, self.delivery, self.id_error = [], asyncio.Event(), None
        self.delivery.set()
        self.shard = TransactionShard(
            log=self.log,
            settings=TransactionSettings(id_expiration_ms=EXPIRATION_MS),
            clock=SimpleNamespace(now_ms=lambda: self.now_ms),
            sender=SimpleNamespace(end=self._send),
            take_id=self._take_id,
            hold=self.hold,
        )

    async def _send(self, decided, **fields):
        self.markers.append(SimpleNamespace(name=decided.transactional_id, state=decided.state, **fields))
        await self.delivery.wait()

    async def _take_id(self):
        if self.id_error is not None:
            raise self.id_error
        return 9

    async def load(self, *stored):
        self.log.committed += [TransactionRecord(transactional_id=each.transactional_id, value=each) for each in stored]
        self.shard.start()
        self.log.commit_earlier_records(ErrorCode.NONE)
        await settled()

    def state(self, name="shop"):
        return self.shard.get(name).state

    def begin(self, name="shop", asked=(-1, -1)):
        return asyncio.ensure_future(self.shard.begin(name, timeout_ms=10_000, asked=asked))

    def add(self, name="shop", partition=1, *, epoch=4):
        request = AddPartitionsToTxn(transactional_id=name, producer_id=7, producer_epoch=epoch, topics=())
        return self.shard.add(request, frozenset({("orders", partition)}))

    def end(self, name="shop", *, commits=True, epoch=4, version=0):
        ids = {"transactional_id": name, "producer_id": 7, "producer_epoch": epoch}
        return self.shard.end(EndTxn(**ids, committed=commits, transaction_version=version))


@pytest.fixture
async def coordinator(failed_tasks):
    """A test that expects a background task to fail clears `failed_tasks`."""
    made = Coordinator()
    yield made
    made.shard.close()
    await settled()
    assert not failed_tasks
