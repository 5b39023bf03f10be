"""Rebuilds transactions by replaying a partition of `__transaction_state`.

Pure. The last record of each key wins; a tombstone deletes the key.
"""

from __future__ import annotations

from raftkafka.coordinators.rules.transactions.records import decode
from raftkafka.coordinators.rules.transactions.transaction import Transaction
from raftkafka.model.errors import ProtocolError


class LoadedTransactions:
    """Fed with records in the order of the log. `unreadable` counts those that are malformed."""

    def __init__(self) -> None:
        self.unreadable = 0
        self.found: dict[str, Transaction] = {}

    def feed(self, key: bytes | None, value: bytes | None, producer_id: int = -1) -> None:
        try:
            record = decode(key or b"", value)
        except ProtocolError:
            self.unreadable += 1
            return
        if record is None:
            return
        if record.value is None:
            self.found.pop(record.transactional_id, None)
        else:
            self.found[record.transactional_id] = record.value

    def end_transaction(self, producer_id: int, *, commits: bool) -> None:
        """This log contains no transaction markers."""
