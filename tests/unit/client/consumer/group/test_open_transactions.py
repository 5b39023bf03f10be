"""What the end of a transaction means for the offsets in it."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from raftkafka.client import OffsetAndMetadata
from raftkafka.client.consumer.group.open_transactions import OpenTransactions
from raftkafka.client.outputs import Outputs
from raftkafka.client.transaction_outcome import TransactionOutcome
from tests.unit.client.consumer.group.pending_commits import pending
from tests.unit.client.consumer.group.reading import T0


@pytest.mark.parametrize(("is_committed", "settled"), [(True, 5), (False, 1)], ids=["commit", "abort"])
async def test_offsets_stay_settled_only_if_their_transaction_commits(is_committed, settled):
    commit, outcome = pending({T0: OffsetAndMetadata(5)}), TransactionOutcome()
    state = commit.choices[T0].state
    state.seek(5)
    state.settled = 1
    fetcher = SimpleNamespace(states={T0: state}, found=lambda: None)
    reader = SimpleNamespace(_of_handler=tuple, _reopen=lambda state: None)
    OpenTransactions(fetcher, Outputs(), reader, commits_itself=True).commit_in(outcome, commit, repeated=())

    outcome.commit_sent()
    assert state.settled == 5  # the answer may never arrive
    outcome.end(is_committed=is_committed)
    assert state.settled == settled
