"""A share-partition confirms only what an exchange after the call has stored, and only while its broker leads."""

from __future__ import annotations

import asyncio
from collections import Counter
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.spans import Span, State
from raftkafka.coordinators.shares.stored import StoredDeliveries
from raftkafka.coordinators.shares.syncing import synced
from raftkafka.model.api.share_state import NO_BASE, NO_CLAIM, ShareStateResult
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import FEW_ROWS
from raftkafka.storage.replica.epochs import EpochHistory
from tests.unit.coordinators.common.scripted import settled

E = ErrorCode


class Share:
    """It is also the partition and the link of its stored state. `due` counts the rows that the link is asked to send."""

    topic_partition, remote = TopicIdPartition(b"t" * 16, 0), None

    def __init__(self, epochs=((3, 0),)):
        self.leader, self.leader_epoch, self.due, self.changes = True, 3, 0, 0
        self.log = SimpleNamespace(log_end_offset=100, epochs=EpochHistory(epochs))
        self.stored = StoredDeliveries("g", self, self, Counter(), self._on_change)

    def _on_change(self):
        self.changes += 1

    def send(self, _):
        self.due += 1

    def take(self):
        assert self.due == 1
        self.due = 0
        return self.stored.next_row()

    def respond(self, row=None, **result):
        """Returns whether the row must be sent again."""
        return self.stored.on_result(row or self.take(), ShareStateResult(**result))

    def load(self, content=snapshot.encode(5)):  # noqa: B008 - bytes
        self.stored.sync()
        assert not self.respond(claim="claim", snapshot=content)
        return self

    def sync(self):
        self.stored.sync((codes := []).append)
        return codes


def test_the_first_exchange_claims_the_state_and_a_first_start_offset_is_stored():
    share = Share()
    stored = share.stored
    stored.demand_write()
    stored.store_changes()
    assert (stored.is_loaded, stored.is_at_rest, share.due) == (False, True, 0)
    codes, row = share.sync(), share.take()
    assert (row.claim, row.snapshot, stored.is_at_rest) == (NO_CLAIM, b"", False)
    share.respond(row, claim="claim")
    assert (codes, stored.is_loaded, stored.is_at_rest, stored.deliveries, share.changes) == (
        [E.NONE],
        True,
        True,
        None,
        1,
    )
    stored.begin_at(7)
    stored.store_changes()
    row = share.take()
    assert (row.claim, row.number, row.snapshot) == ("claim", 1, snapshot.encode(7, leader_epoch=3))
    share.respond(row)
    assert (stored.deliveries.next_offset, stored.is_loaded, share.changes) == (7, True, 1)


def test_an_unchanged_state_is_written_only_on_demand():
    share = Share().load()
    for number in (1, 2):
        share.stored.store_changes()
        assert not share.due
        share.sync()
        row = share.take()
        assert row.snapshot == b""
        share.respond(row)
        share.stored.demand_write()
        share.sync()
        row = share.take()
        assert (row.number, row.snapshot) == (number, snapshot.encode(5, leader_epoch=3))
        share.respond(row)


def test_a_sync_succeeds_only_through_an_exchange_that_begins_after_it():
    share = Share().load()
    share.stored.demand_write()
    first, second, row = share.sync(), share.sync(), share.take()
    share.stored.deliveries.skip(range(5, 8))
    late = share.sync()
    assert not share.due, "one exchange is in flight at a time"
    share.respond(row)
    assert (first, second, late, share.stored.is_at_rest) == ([E.NONE], [E.NONE], [], False)
    row = share.take()
    assert row.snapshot == snapshot.encode(8, leader_epoch=3)
    share.respond(row)
    assert (first, late, share.due, share.stored.is_at_rest) == ([E.NONE], [E.NONE], 0, True)


def test_a_failed_write_is_repeated_whole_with_a_new_number_for_all_that_wait():
    share = Share().load()
    share.stored.demand_write()
    first = share.sync()
    assert share.respond(error_code=E.NOT_COORDINATOR)
    second, row = share.sync(), share.stored.next_row()
    assert (first, row.number, row.base, row.snapshot) == ([], 2, NO_BASE, snapshot.encode(5, leader_epoch=3))
    assert not share.respond(row)
    assert first == second == [E.NONE]


def test_a_caller_that_waits_no_longer_is_not_called():
    share = Share().load()
    current, row, later, other = share.sync(), share.take(), share.sync(), share.sync()
    share.stored.forget(current.append)
    share.stored.forget(later.append)
    share.respond(row)
    share.respond()
    assert (current, later, other) == ([], [], [E.NONE])


def test_a_void_claim_closes_the_state_for_all_that_wait_and_for_later_callers():
    for refusal, told in [
        (E.FENCED_STATE_EPOCH, E.NOT_LEADER_OR_FOLLOWER),
        (E.FENCED_LEADER_EPOCH, E.NOT_LEADER_OR_FOLLOWER),
        (E.UNKNOWN_TOPIC_OR_PARTITION, E.UNKNOWN_TOPIC_OR_PARTITION),
    ]:
        share = Share().load()
        current, row, later = share.sync(), share.take(), share.sync()
        assert not share.respond(row, error_code=refusal)
        share.stored.close(E.UNKNOWN_SERVER_ERROR)
        share.stored.sync()
        assert current == later == share.sync() == [told], refusal
        assert (share.stored.deliveries, share.stored.next_row(), share.due, share.changes) == (None, None, 0, 2)


def test_a_state_lasts_through_consecutive_epochs_only():
    for leader, epochs, is_open in [
        (True, [3, 4, 5], True),
        (True, [5], False),
        (True, [2], False),
        (None, [3], False),
    ]:
        share = Share().load()
        share.leader = leader
        for share.leader_epoch in epochs:
            assert share.stored.is_open() is is_open, epochs
        assert share.stored.error is (E.NONE if is_open else E.NOT_LEADER_OR_FOLLOWER)


@pytest.mark.parametrize("code", [E.NONE, E.NOT_COORDINATOR])
def test_a_result_that_comes_after_the_leadership_confirms_nothing(code):
    share = Share().load()
    codes, row = share.sync(), share.take()
    share.leader = None
    assert not share.respond(row, error_code=code)
    assert codes == [E.NOT_LEADER_OR_FOLLOWER]


def test_an_unreadable_state_is_not_replaced_by_a_new_one():
    share = Share()
    codes = share.sync()
    share.respond(claim="claim", snapshot=b"\xff")
    assert (codes, share.stored.is_loaded, share.stored.is_open()) == ([E.UNKNOWN_SERVER_ERROR], False, False)


UNFINISHED = snapshot.encode(20, [Span(2, 3, State.AVAILABLE, 1, 2), Span(10, 14, State.AVAILABLE, 1, 5)], 1)
"""The leader of epoch 1 has stored it."""


def test_a_group_continues_at_the_first_offset_that_a_later_leader_has_rewritten(caplog):
    for rewritten_from, next_offset, spans in [
        (30, 20, [(2, 3), (10, 14)]),
        (20, 20, [(2, 3), (10, 14)]),
        (19, 19, [(2, 3), (10, 14)]),
        (14, 14, [(2, 3), (10, 13)]),
        (11, 11, [(2, 3), (10, 10)]),
        (10, 10, [(2, 3)]),
        (0, 0, []),
        (None, 20, [(2, 3), (10, 14)]),
    ]:
        caplog.clear()
        share = Share([] if rewritten_from is None else [(1, 0), (2, rewritten_from)]).load(UNFINISHED)
        deliveries = share.stored.deliveries
        assert (deliveries.next_offset, [(each.first, each.last) for each in deliveries.spans]) == (next_offset, spans)
        assert ("has lost the records" in caplog.text) == (next_offset < 20)


def tiered(local_epochs, last_uploaded_epoch):
    """Only the store has the offsets below 15. Its epochs are not downloaded yet."""
    share = Share(local_epochs)
    share.downloaded, share.head = None, SimpleNamespace(last_epoch=last_uploaded_epoch)
    share.remote, share.is_remote = SimpleNamespace(epochs=lambda _: share.downloaded), range(15).__contains__
    return share.load(UNFINISHED)


def test_a_state_waits_for_the_store_only_if_its_epoch_may_have_ended_there():
    for local_epochs, last_uploaded_epoch, waits in [
        ([(2, 15)], 2, True),
        ([(2, 15)], 1, False),
        ([(1, 15), (2, 16)], 2, False),
    ]:
        share = tiered(local_epochs, last_uploaded_epoch)
        assert (share.stored.awaits_store(), share.stored.deliveries is None, share.changes) == (waits, waits, 1)


def test_downloaded_epochs_restore_the_state_unless_the_leadership_is_over():
    for leader, rewritten_from, next_offset in [(True, 12, 12), (True, 18, 15), (None, 12, None)]:
        share = tiered([(2, 15)], 2)
        share.leader, share.downloaded = leader, EpochHistory([(1, 0), (2, rewritten_from)])
        assert share.stored.awaits_store() is (leader is None)
        assert (getattr(share.stored.deliveries, "next_offset", None), share.changes) == (next_offset, 2)


async def test_a_wait_ends_with_the_outcome_and_may_be_cancelled_at_any_time():
    share = Share().load()
    waits = [asyncio.ensure_future(share.stored.synced()) for _ in range(2)]
    await settled()
    waits[0].cancel()
    share.respond(error_code=E.FENCED_STATE_EPOCH)
    assert await waits[1] is E.NOT_LEADER_OR_FOLLOWER


@pytest.mark.parametrize("count", [0, 2, FEW_ROWS + 1])
async def test_a_wait_for_several_states_ends_with_the_last_outcome(count):
    shares = [Share().load() for _ in range(count)]
    waiting = asyncio.ensure_future(synced(shares, 5))
    await settled()
    for share in shares:
        assert not waiting.done()
        share.respond(error_code=E.FENCED_STATE_EPOCH if share is shares[0] else E.NONE)
        await settled()
    assert waiting.result() == dict.fromkeys(shares, E.NONE) | dict.fromkeys(shares[:1], E.NOT_LEADER_OR_FOLLOWER)


async def test_a_state_that_is_not_stored_in_time_is_reported_so_whatever_comes_later():
    quick, slow = Share().load(), Share().load()
    waiting = asyncio.ensure_future(synced([quick, slow], 5))
    await asyncio.sleep(4)
    quick.respond()
    outcomes = await waiting
    slow.respond()
    assert outcomes == {quick: E.NONE, slow: E.COORDINATOR_NOT_AVAILABLE}


async def test_an_outcome_may_come_just_after_the_wait_is_cancelled():
    share = Share().load()
    waiting = asyncio.ensure_future(synced([share], 5))
    await settled()
    waiting.cancel()
    other = share.sync()
    share.respond()
    await settled()
    assert (waiting.cancelled(), other) == (True, [E.NONE])
