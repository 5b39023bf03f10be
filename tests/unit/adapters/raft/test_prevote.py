"""Pre-vote: when a node requests it, grants it, or yields to another candidate."""

from __future__ import annotations

import pytest

from raftkafka.adapters.raft import library
from raftkafka.adapters.raft.founding import LISTEN_S
from raftkafka.adapters.raft.messages import AppendEntries, HistoryReport, PreVoteAnswer, PreVoteRequest
from raftkafka.adapters.raft.prevote import HURRY_MAX_S
from raftkafka.model.lineage import Lineage, Span
from raftkafka.settings.values import Founding

ONE_ENTRY = Lineage(spans=(Span(term=1, first=2, last=2),))
OF_A_CLUSTER = HistoryReport(committed=ONE_ENTRY, log=ONE_ENTRY)
UNCOMMITTED = HistoryReport(committed=Lineage(), log=ONE_ENTRY)
EMPTY = HistoryReport(committed=Lineage(), log=Lineage())


def request(*, term=1, last=(1, 0), round_=1):
    return PreVoteRequest(round=round_, term=term, last_index=last[0], last_term=last[1])


def heartbeat(term=1):
    return AppendEntries(term=term, commit_index=1, number=1, previous_index=1, previous_term=0, entries=())


async def ask(voter):
    """Let the election deadline pass; returns the pre-vote requests."""
    voter.core.set_election_deadline(voter.now - 0.01)
    voter.pre_vote.hold_back(voter.now)
    return voter.network.take(PreVoteRequest)


async def test_a_candidate_asks_everybody_and_raises_no_term(lone_voter):
    voter = await lone_voter().open()
    assert len(await ask(voter)) == 2
    assert (voter.core.term, voter.journal.term) == (0, 0)
    assert voter.core.election_deadline() > voter.now


async def test_a_majority_lets_the_library_elect(lone_voter):
    voter = await lone_voter(others=(2, 3, 4, 5)).open()
    (question, *_) = await ask(voter)
    voter.receive(2, PreVoteAnswer(round=question.round, term=0, granted=True))
    voter.receive(2, PreVoteAnswer(round=question.round, term=0, granted=True))
    assert voter.core.election_deadline() > voter.now, "one voter counts once"
    voter.receive(3, PreVoteAnswer(round=question.round, term=0, granted=True))
    assert voter.core.election_deadline() < voter.now
    voter.pre_vote.hold_back(voter.now)
    voter.core.doTick(0.0)
    assert voter.core.term == 1


async def test_a_deadline_that_passes_during_a_tick_starts_no_election(lone_voter):
    voter = await lone_voter().open(founding=Founding.NEVER)
    earlier = library.monotonic() - 2
    voter.core.set_election_deadline(earlier + 1)
    voter.pre_vote.hold_back(earlier)
    voter.core.tick_at(earlier)
    assert (voter.core.term, voter.core.election_deadline()) == (0, earlier + 1)
    voter.core.tick_at(earlier + 2)
    assert voter.core.term == 1, "only the pre-vote's check keeps the library from an election"


async def test_an_empty_node_that_must_not_found_a_cluster_neither_asks_nor_helps_another_empty_one(lone_voter):
    voter = await lone_voter().open(founding=Founding.NEVER)
    assert await ask(voter) == []
    voter.receive(2, request())
    voter.receive(3, request(last=(2, 1), term=2))
    assert [each.granted for each in voter.network.take(PreVoteAnswer)] == [False, True]


async def test_an_empty_node_founds_no_cluster_once_a_voter_has_shown_one(lone_voter):
    voter = await lone_voter().open()
    voter.founding.on_report(3, OF_A_CLUSTER, is_empty=True)
    for voter.now in (0, 100 * LISTEN_S):
        assert await ask(voter) == []
        voter.receive(2, request())
        voter.receive(3, request(last=(2, 1), term=2))
        assert [each.granted for each in voter.network.take(PreVoteAnswer)] == [False, True]
        voter.founding.on_report(3, UNCOMMITTED, is_empty=True)


async def test_a_cluster_is_founded_once_every_voter_that_had_one_is_empty(lone_voter):
    voter = await lone_voter().open()
    for other in (2, 3):
        voter.founding.on_report(other, OF_A_CLUSTER, is_empty=True)
    voter.founding.on_report(2, EMPTY, is_empty=True)
    assert await ask(voter) == []
    voter.founding.on_report(3, EMPTY, is_empty=True)
    assert len(await ask(voter)) == 2


async def test_a_voter_that_stopped_before_its_first_commit_keeps_no_cluster_from_forming(lone_voter):
    voter = await lone_voter().open()
    voter.founding.on_report(3, UNCOMMITTED, is_empty=True)
    assert len(await ask(voter)) == 2


async def test_a_node_that_is_not_listed_keeps_no_cluster_from_forming(lone_voter):
    voter = await lone_voter().open()
    voter.founding.on_report(9, OF_A_CLUSTER, is_empty=True)
    assert len(await ask(voter)) == 2


async def test_an_empty_node_waits_a_while_for_a_silent_voter(lone_voter):
    voter = await lone_voter().open(silent=(3,))
    for voter.now, may_found in ((50, False), (50 + LISTEN_S / 2, False), (50 + LISTEN_S, True)):
        assert bool(await ask(voter)) is may_found
        voter.receive(2, request())
        assert [each.granted for each in voter.network.take(PreVoteAnswer)] == [may_found]


async def test_only_a_majority_without_data_asks_about_the_disk(lone_voter):
    voter = await lone_voter().open(founding=Founding.NEVER, silent=(2, 3))
    assert "looks for its cluster" in voter.founding.obstacle()
    voter.founding.on_report(2, EMPTY, is_empty=True)
    assert "is its disk mounted?" in voter.founding.obstacle()
    voter.founding.on_report(3, OF_A_CLUSTER, is_empty=True)
    assert "waits for the controller of node 3's cluster" in voter.founding.obstacle()


async def test_an_empty_node_names_the_voter_that_has_the_log(lone_voter):
    voter = await lone_voter().open(silent=(2, 3))
    voter.founding.on_report(2, HistoryReport(committed=ONE_ENTRY, log=Lineage()), is_empty=True)
    voter.founding.on_report(3, OF_A_CLUSTER, is_empty=True)
    assert "waits for the controller of node 3's cluster" in voter.founding.obstacle()


async def test_a_node_founds_no_cluster_while_it_has_an_objection(lone_voter):
    voter = await lone_voter().open()
    voter.founding.objection = "it has had a cluster"
    assert (voter.founding.allows(voter.now), voter.founding.obstacle()) == (False, "it has had a cluster")
    voter.founding.objection = ""
    assert (voter.founding.allows(voter.now), voter.founding.obstacle()) == (True, None)


async def test_a_newly_installed_node_founds_a_cluster_only_with_all_voters(lone_voter):
    voter = await lone_voter().open(founding=Founding.WITH_ALL)
    (question, *_) = await ask(voter)
    voter.receive(2, PreVoteAnswer(round=question.round, term=0, granted=True))
    assert voter.core.election_deadline() > voter.now
    voter.receive(3, PreVoteAnswer(round=question.round, term=0, granted=True))
    assert voter.core.election_deadline() < voter.now


@pytest.mark.parametrize("founding", Founding)
async def test_a_node_with_entries_needs_only_a_majority(lone_voter, founding):
    voter = await lone_voter().open(entries=((b"\0", 2, 1),), term=1, founding=founding)
    (question, *_) = await ask(voter)
    voter.receive(2, PreVoteAnswer(round=question.round, term=1, granted=True))
    assert voter.core.election_deadline() < voter.now


@pytest.mark.parametrize("event", ["heartbeat", "old round", "own term moved"])
async def test_an_answer_that_comes_too_late_counts_for_nothing(lone_voter, event):
    voter = await lone_voter().open()
    (question, *_) = await ask(voter)
    round_ = question.round
    if event == "heartbeat":
        voter.receive(3, heartbeat())
    elif event == "old round":
        round_ -= 1
    else:
        voter.core.adopt_term(7)
    voter.receive(2, PreVoteAnswer(round=round_, term=0, granted=True))
    assert voter.core.election_deadline() > voter.now


async def test_a_higher_term_is_learnt_from_a_refusal(lone_voter):
    voter = await lone_voter().open()
    (question, *_) = await ask(voter)
    voter.receive(2, PreVoteAnswer(round=question.round, term=9, granted=False))
    assert voter.core.term == 9


@pytest.mark.parametrize(
    ("asked", "granted"),
    [
        (request(term=4, last=(3, 2)), True),
        (request(term=3, last=(3, 2)), False),  # not higher than the voter's own term
        (request(term=4, last=(2, 2)), False),  # a shorter log
        (request(term=4, last=(9, 1)), False),  # an older log
        (request(term=4, last=(2, 3)), True),
    ],
)
async def test_who_is_granted(lone_voter, entries, asked, granted):
    voter = await lone_voter().open(entries=entries(2, 3, 2), term=3)
    voter.receive(2, asked)
    assert [answer.granted for answer in voter.network.take(PreVoteAnswer)] == [granted]
    assert voter.core.term == 3


async def test_whoever_hears_from_a_leader_or_leads_grants_nothing(lone_voter):
    voter = await lone_voter().open()
    voter.now = 50.0
    voter.receive(3, heartbeat())
    voter.now = 50.1
    voter.receive(2, request(term=5))
    assert [answer.granted for answer in voter.network.take(PreVoteAnswer)] == [False]
    voter.now = 50.21
    voter.receive(2, request(term=5))
    assert [answer.granted for answer in voter.network.take(PreVoteAnswer)] == [True]
    await voter.lead()
    voter.receive(2, request(term=9, last=(9, 9)))
    assert [answer.granted for answer in voter.network.take(PreVoteAnswer)] == [False]


async def test_a_closed_link_to_the_leader_hurries(lone_voter):
    voter = await lone_voter().open()
    voter.now = 50.0
    voter.receive(3, heartbeat())
    voter.core.set_election_deadline(50.4)
    voter.transport.peer_changed(2, False)
    assert voter.core.election_deadline() == 50.4, "that was not the leader"
    voter.transport.peer_changed(3, False)
    assert 50 <= voter.core.election_deadline() <= 50 + HURRY_MAX_S
    voter.receive(2, request(term=5))
    assert [answer.granted for answer in voter.network.take(PreVoteAnswer)] == [True]


@pytest.mark.parametrize(("other", "makes_way"), [(2, True), (0, False)])
async def test_of_two_candidates_the_lower_id_makes_way(lone_voter, other, makes_way):
    voter = await lone_voter(others=(other, 3)).open()
    (question, *_) = await ask(voter)
    voter.core.set_election_deadline(voter.now + 0.001)
    voter.receive(other, request())
    assert (voter.core.election_deadline() > voter.now + 0.01) is makes_way
    voter.receive(3, PreVoteAnswer(round=question.round, term=0, granted=True))
    assert (voter.core.election_deadline() < voter.now) is not makes_way
