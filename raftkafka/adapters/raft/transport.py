"""Passes Raft messages between the library and the links, and applies the fixes in both directions.

Invariants: votes and acknowledgements are sent through `promises`; a message reaches the library only after
the fixes have checked and adjusted it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from raftkafka.adapters.raft import messages, pysyncobj_fixes
from raftkafka.adapters.raft.after_sync import Promises, Question
from raftkafka.adapters.raft.confirmations import Confirmations
from raftkafka.adapters.raft.core import RaftCore, RaftNode
from raftkafka.adapters.raft.journal import Journal
from raftkafka.adapters.raft.library import Transport
from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.prevote import PreVote
from raftkafka.adapters.raft.pysyncobj_fixes import Fixes, NumberedResets, OneVotePerVoter
from raftkafka.adapters.raft.transfer import CHUNK_BYTES, IncomingTransfer, OutgoingTransfer
from raftkafka.adapters.raft.voters import Quorum
from raftkafka.model.errors import InvariantViolationError
from raftkafka.model.ids import NodeId


class RaftTransport(Transport):
    """The library and its transport need each other, so `attach` completes the construction.

    `introduce` is called before entries are sent to a node. If it returns False, they are dropped as if lost.
    """

    def __init__(
        self,
        *,
        network: Network,
        journal: Journal,
        quorum: Quorum,
        fixes_in_force: Fixes,
        now: Callable[[], float],
        chunk_bytes: int = CHUNK_BYTES,
        introduce: Callable[[NodeId], bool] = lambda _: True,
    ) -> None:
        super().__init__(None, None, None)
        self._introduce = introduce
        self._network = network
        self._journal = journal
        self._quorum = quorum
        self._connected: set[NodeId] = set()
        self.observers: tuple[NodeId, ...] = ()
        """The connected nodes that are not voters, sorted by id."""
        self._fixes = fixes_in_force
        self._now = now
        self._chunk_bytes = chunk_bytes
        self._core: RaftCore
        self._pre_vote: PreVote
        self._promises: Promises
        self._resets = NumberedResets()
        self._votes = OneVotePerVoter()
        self._outgoing: dict[NodeId, OutgoingTransfer] = {}
        self._incoming = IncomingTransfer()
        self._is_installable: Callable[[bytes], bool]
        self._held: tuple[NodeId, messages.SnapshotChunk, bytes] | None = None
        """The sender, the last chunk and the content of a snapshot that is being decoded."""
        self._question: Question | None = None
        self.confirmations = Confirmations(quorum)
        self.leader_heard_at: float | None = None
        """The loop time of the last message from a leader, in seconds. Used for metrics."""
        self.must_send = False
        """True if a follower needs entries although none was appended. The driver sends them at the end of the turn."""

    def attach(self, core: RaftCore, pre_vote: PreVote, is_installable: Callable[[bytes], bool]) -> None:
        self._is_installable = is_installable
        self._core = core
        self._pre_vote = pre_vote
        self._promises = Promises(core=core, network=self._network, journal=self._journal, fixes_in_force=self._fixes)

    def confirm(self, witness: NodeId) -> asyncio.Future[bool]:
        """As leader, ask for a confirmation; see `Confirmations.request`."""
        future = self.confirmations.request(
            term=self._core.term, after_number=self._resets.last_number, witness=witness
        )
        self.must_send = self.must_send or not future.done()
        return future

    # From the library

    def send(self, node: RaftNode, message: dict[str, Any]) -> bool:
        """pysyncobj's Transport.send."""
        voter = NodeId(node.id)
        match message["type"]:
            case "append_entries":
                return self._introduce(voter) and self._send_append(voter, message)
            case "next_node_idx":
                assert self._question is not None, "the library answers only what it is asked"
                return self._promises.answer(
                    voter,
                    self._question,
                    next_index=message["next_node_idx"],
                    success=message["success"],
                    reset=message["reset"],
                )
            case "request_vote":
                return self._promises.send_when_durable(
                    voter,
                    messages.VoteRequest(
                        term=message["term"], last_index=message["last_log_index"], last_term=message["last_log_term"]
                    ),
                )
            case "response_vote":
                return self._promises.send_when_durable(voter, messages.Vote(term=message["term"]))
            case "apply_command":
                # The broker forwards requests itself: it authenticates them and knows which may be retried.
                self._core.refuse_forwarded(message.get("request_id"))
                return False
            case kind:
                raise InvariantViolationError(f"pysyncobj sends a message of type {kind!r}, which has no encoding")

    def _send_append(self, voter: NodeId, message: dict[str, Any]) -> bool:
        transfer = self._outgoing.get(voter)
        if transfer is not None and transfer.term != message["term"]:
            del self._outgoing[voter]
            transfer = None
        if transfer is not None:
            return True  # chunks serve as heartbeats; entries resume when the follower asks for them
        if "serialized" in message:
            content, _, _ = message["serialized"]
            transfer = OutgoingTransfer(term=message["term"], content=content, chunk_bytes=self._chunk_bytes)
            self._outgoing[voter] = transfer
            return self._send_chunks(voter, transfer)
        return self._network.send(
            voter,
            messages.AppendEntries(
                term=message["term"],
                commit_index=message["commit_index"],
                number=self._resets.next_number(),
                previous_index=message["prevLogIdx"],
                previous_term=message["prevLogTerm"],
                entries=tuple(message["entries"]),
            ),
        )

    def _send_chunks(self, voter: NodeId, transfer: OutgoingTransfer) -> bool:
        sent = True
        first = self._resets.last_number + 1
        for chunk in transfer.chunks(commit_index=self._core.commit_index, number=first):
            self._resets.last_number = chunk.number
            sent = sent and self._network.send(voter, chunk)
        return sent

    # From the links

    def receive(self, voter: NodeId, message: messages.Message) -> None:
        match message:
            case messages.AppendEntries():
                if self._is_from_a_leader(voter, message.term):
                    self._on_append(voter, message)
            case messages.SnapshotChunk():
                if self._is_from_a_leader(voter, message.term):
                    self._on_chunk(voter, message, self._incoming.add(message))
            case messages.Answer():
                self._on_answer(voter, message)
            case messages.VoteRequest():
                request = {
                    "type": "request_vote",
                    "term": message.term,
                    "last_log_index": message.last_index,
                    "last_log_term": message.last_term,
                }
                self._core.receive(voter, request)
            case messages.Vote():
                self._on_vote(voter, message)
            case messages.PreVoteRequest():
                self._pre_vote.on_request(voter, message, self._now())
            case messages.PreVoteAnswer():
                self._pre_vote.on_answer(voter, message)
            case messages.HigherTerm():
                if self._core.is_leader and message.term > self._core.term:
                    self._core.adopt_term(message.term)

    def _on_vote(self, voter: NodeId, vote: messages.Vote) -> None:
        if not self._quorum.counts(voter):
            return
        if not self._fixes.one_vote_per_voter:
            self._core.receive(voter, {"type": "response_vote", "term": vote.term})
            return
        if not self._votes.is_first(voter, vote.term):
            return
        # The library always counts its own vote. If this node is not a voter, pass on the other votes only when they
        # form a majority by themselves.
        granted = self._votes.voters
        if self._quorum.is_voter:
            self._core.receive(voter, {"type": "response_vote", "term": vote.term})
        elif self._quorum.is_majority(granted):
            for each in sorted(granted):
                self._core.receive(each, {"type": "response_vote", "term": vote.term})

    def _is_from_a_leader(self, voter: NodeId, term: int) -> bool:
        if term < self._core.term:
            if self._fixes.pre_vote:
                self._network.send(voter, messages.HigherTerm(term=self._core.term))
            return False
        self._held = None
        self.leader_heard_at = now = self._now()
        self._pre_vote.heard_from_leader(now)
        return True

    def _on_append(self, voter: NodeId, message: messages.AppendEntries) -> None:
        acknowledge_to = None
        if self._fixes.keep_matching_entries:
            message, acknowledge_to = pysyncobj_fixes.keep_matching_entries(self._core, message)
        self._question = Question(
            number=message.number,
            previous_index=message.previous_index,
            acknowledge_to=acknowledge_to,
            is_heartbeat=not message.entries,
        )
        self._core.receive(
            voter,
            {
                "type": "append_entries",
                "term": message.term,
                "commit_index": message.commit_index,
                "entries": message.entries,
                "prevLogIdx": message.previous_index,
                "prevLogTerm": message.previous_term,
            },
        )
        self._question = None

    def resume_snapshot(self) -> None:
        """Handle the last chunk of a held snapshot again, as if the network had delayed it until now."""
        held, self._held = self._held, None
        if held is not None and self._is_from_a_leader(held[0], held[1].term):
            self._on_chunk(*held)

    def _on_chunk(self, voter: NodeId, message: messages.SnapshotChunk, content: bytes | None) -> None:
        number = message.number
        if content is not None and not self._is_installable(content):
            # An answer to the previous chunk shows that this node is alive, and keeps the leader waiting for the last.
            self._held = voter, message, content
            content, number = None, max(0, number - 1)
        commit_index = message.commit_index
        if self._fixes.own_commit_during_snapshot:
            commit_index = pysyncobj_fixes.own_commit_during_snapshot(self._core, commit_index)
        question = self._question = Question(number=number, previous_index=-1)
        received = {"type": "append_entries", "term": message.term, "commit_index": commit_index, "serialized": content}
        self._core.receive(voter, received)
        # Every entry in a snapshot is committed.
        self._core.raise_commit_index(self._core.applied_index)
        self._promises.answer_alive(voter, question)
        self._question = None

    def _on_answer(self, voter: NodeId, answer: messages.Answer) -> None:
        core = self._core
        if not core.is_leader or (
            self._fixes.answers_of_own_term and not pysyncobj_fixes.answers_of_own_term(core, answer)
        ):
            return
        self.confirmations.answered(voter, term=answer.term, number=answer.number)
        transfer = self._outgoing.get(voter)
        if transfer is not None:
            transfer.answered(answer.number)
            self._send_chunks(voter, transfer)
            if transfer.is_done:
                del self._outgoing[voter]
                self.must_send = True
        # A voter with a replaced disk receives all entries, but does not count towards a majority.
        counts = voter in self.observers or self._quorum.counts(voter)
        success = answer.success and counts
        reset = answer.reset
        if reset and self._fixes.numbered_resets:
            reset = self._resets.honours(voter, answer)
        # Clamp the index to the range between the first entry and the end of the leader's log.
        next_index = max(2, min(answer.next_index, core.last_entry()[1] + 1))
        before = core.next_index(voter)
        received = {"type": "next_node_idx", "next_node_idx": next_index, "reset": reset, "success": success}
        core.receive(voter, received)
        if not counts:
            core.ignore_answer(voter)
        if reset:
            self.must_send = True
        else:
            # The library rewinds to the acknowledged index and would resend the entries in flight.
            core.set_next_index(voter, max(before, core.next_index(voter)))
            if answer.success and core.next_index(voter) <= core.last_entry()[1]:
                self.must_send = True

    def peer_changed(self, voter: NodeId, connected: bool) -> None:
        self._outgoing.pop(voter, None)
        if self._held is not None and self._held[0] == voter:
            self._held = None
        if connected:
            self._core.peer_up(voter)
            self._connected.add(voter)
            self.regroup()
            self._pre_vote.link_opened(self._now())
            return
        self._incoming.drop()
        self._core.peer_down(voter)
        self._connected.discard(voter)
        self.regroup()
        if self._core.leader_id() == voter:
            self._pre_vote.leader_link_closed(self._now())

    def regroup(self) -> None:
        """Update the library's peers after the voter set has changed or a node has connected or disconnected."""
        others = self._quorum.others
        self.observers = tuple(sorted(self._connected.difference(others)))
        self._core.use_peers(others, self.observers)
