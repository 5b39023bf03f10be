"""Raft's own work per turn is bounded, and a leader confirms its office without the log."""

from __future__ import annotations

from raftkafka.adapters.raft.core import APPLIED_PER_TICK, SENT_PER_MESSAGE
from raftkafka.adapters.raft.messages import Answer, AppendEntries, SnapshotChunk
from raftkafka.adapters.raft.snapshot import Snapshot, encode


def heartbeat(term, index):
    return AppendEntries(term=term, commit_index=index, number=1, previous_index=index, previous_term=1, entries=())


async def test_a_backlog_is_applied_over_many_ticks(lone_voter, entries):
    voter = await lone_voter().open(entries=entries(2, 101, 1), term=1)
    voter.receive(2, heartbeat(1, 101))
    for ticks in range(1, 6):
        voter.core.doTick(0.0)
        assert len(voter.machine.applied) == min(100, ticks * APPLIED_PER_TICK)


async def test_a_backlog_is_sent_one_message_per_answer(lone_voter, entries):
    voter = await lone_voter().open(entries=entries(2, 3 * SENT_PER_MESSAGE, 1), term=1)
    term = await voter.lead()
    voter.core.set_next_index(2, 2)
    voter.core.send_append_entries()
    (sent,) = voter.network.take(AppendEntries, to=2)
    assert len(sent.entries) == SENT_PER_MESSAGE
    voter.transport.must_send = False
    voter.receive(2, Answer(term=term, number=sent.number, next_index=2 + SENT_PER_MESSAGE, success=True, reset=False))
    assert voter.transport.must_send


async def decoding(lone_voter, entries):
    """A follower that has received a snapshot as message 7, and is not ready to install it."""
    voter = await lone_voter().open(term=1)
    voter.machine.prepare_restore = lambda *_: False
    content = encode(Snapshot(previous=entries(29, 29, 1)[0], last=entries(30, 30, 1)[0], state=b"state"))
    voter.receive(2, SnapshotChunk(term=1, commit_index=30, number=7, position=0, total=len(content), chunk=content))
    voter.transport.resume_snapshot()
    assert {(each.number, each.success) for each in voter.network.take(Answer)} == {(6, False)}
    assert voter.machine.applied == []
    del voter.machine.prepare_restore
    return voter


async def test_a_snapshot_is_installed_and_acknowledged_once_it_is_decoded(lone_voter, entries):
    voter = await decoding(lone_voter, entries)
    voter.transport.resume_snapshot()
    await voter.settle()
    assert voter.machine.applied == [(30, b"state")]
    assert [(each.number, each.success, each.next_index) for each in voter.network.take(Answer)] == [(7, True, 31)]


async def test_a_snapshot_is_dropped_if_the_term_ends_while_it_is_decoded(lone_voter, entries):
    voter = await decoding(lone_voter, entries)
    voter.core.adopt_term(2)
    voter.transport.resume_snapshot()
    assert voter.machine.applied == []


async def test_only_an_answer_to_a_later_message_confirms_a_leader(lone_voter):
    voter = await lone_voter().open(term=1)
    term = await voter.lead()
    voter.core.send_append_entries()
    (before,) = voter.network.take(AppendEntries, to=2)
    confirmed = voter.transport.confirm(1)
    voter.core.send_append_entries()
    (later,) = voter.network.take(AppendEntries, to=2)
    for answer_term, number in ((term, before.number), (term - 1, later.number), (term, later.number)):
        assert not confirmed.done()
        voter.receive(2, Answer(term=answer_term, number=number, next_index=2, success=False, reset=False))
    assert confirmed.result()


async def test_a_voter_that_asks_confirms_the_leader_of_three_but_an_observer_does_not(lone_voter):
    voter = await lone_voter().open(term=1)
    await voter.lead()
    assert voter.transport.confirm(2).result()
    assert not voter.transport.confirm(9).done()
