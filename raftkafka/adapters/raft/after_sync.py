"""Holds back Raft messages until the journal is synced: acknowledgements, votes and vote requests.

Invariants: such a message is sent only after a sync that covers all earlier changes; it is dropped if the term
or the connection has changed meanwhile; a heartbeat is answered immediately, if necessary without acknowledging
anything.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from raftkafka.adapters.raft import pysyncobj_fixes
from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.journal import Journal
from raftkafka.adapters.raft.messages import Answer, Vote, VoteRequest
from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.pysyncobj_fixes import Fixes
from raftkafka.model.ids import NodeId


@dataclass(slots=True, kw_only=True)
class Question:
    """The leader's message that the library is handling. `previous_index` is -1 for a snapshot chunk.

    `acknowledge_to` is the highest index that the answer may acknowledge; None means no limit.
    """

    number: int
    previous_index: int
    acknowledge_to: int | None = None
    is_heartbeat: bool = False
    answered: bool = False


class Promises:
    def __init__(self, *, core: RaftCore, network: Network, journal: Journal, fixes_in_force: Fixes) -> None:
        self._core = core
        self._network = network
        self._journal = journal
        self._fixes = fixes_in_force

    def answer(self, voter: NodeId, question: Question, *, next_index: int, success: bool, reset: bool) -> bool:
        """Send the library's answer, limited and delayed so that it acknowledges only matching, durable entries."""
        question.answered = True
        if success and question.acknowledge_to is not None:
            next_index = question.acknowledge_to + 1
        if reset and next_index == question.previous_index and self._fixes.back_up_by_term:
            next_index = pysyncobj_fixes.back_up_by_term(self._core, next_index)
        answer = Answer(
            term=self._core.term, number=question.number, next_index=next_index, success=success, reset=reset
        )
        if not success:
            return self._network.send(voter, answer)
        if question.is_heartbeat and not self._journal.is_durable:
            self._network.send(voter, replace(answer, success=False))
        return self.send_when_durable(voter, answer)

    def answer_alive(self, voter: NodeId, question: Question) -> None:
        """Answer a message that the library left unanswered, without acknowledging anything."""
        if not question.answered:
            next_index = self._core.last_entry()[1] + 1
            alive = Answer(
                term=self._core.term, number=question.number, next_index=next_index, success=False, reset=False
            )
            self._network.send(voter, alive)

    def send_when_durable(self, voter: NodeId, message: Answer | Vote | VoteRequest) -> bool:
        link = self._network.link_of(voter)

        def send() -> None:
            if message.term == self._core.term and self._network.link_of(voter) is link:
                self._network.send(voter, message)

        if self._fixes.durable_promises:
            self._journal.after_durable(send)
        else:
            send()
        return link is not None
