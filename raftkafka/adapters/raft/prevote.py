"""Pre-vote: a node raises its term only if it could win the election (Raft thesis, 9.6).

No I/O of its own. This is fix 8 of docs/design/raft.md. Without it, a partitioned node returns with a high
term and deposes a healthy leader. Invariants: requesting or granting a pre-vote changes no term and no vote; a voter in
contact with a leader grants none; a voter that cannot store a vote requests none and grants none; a voter with an empty
log begins a cluster only as its `FoundingGuard` allows.

A voter requests pre-votes within 50 ms of losing its connection to the leader. Other voters agree only if they have
also lost the leader. To avoid split votes, a voter that agrees delays its own campaign. If two voters ask at once, the
one with the lower id yields.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from random import Random
from typing import Final

from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.founding import FIRST_INDEX, FoundingGuard
from raftkafka.adapters.raft.messages import Message, PreVoteAnswer, PreVoteRequest
from raftkafka.adapters.raft.voters import Quorum
from raftkafka.model.ids import NodeId

HURRY_MAX_S: Final = 0.05
"""When the link to the leader closes, candidates start at random times within this interval, to avoid a split vote."""
_NOW: Final = -1.0


class PreVote:
    """Times are loop times in seconds. A voter grants pre-votes after `silence_s` without a leader."""

    def __init__(
        self,
        *,
        core: RaftCore,
        quorum: Quorum,
        silence_s: float,
        random: Random,
        send: Callable[[NodeId, Message], object],
        founding: FoundingGuard,
        can_store: Callable[[], bool] = lambda: True,
    ) -> None:
        self._founding = founding
        self._can_store = can_store
        self._core = core
        self._own_id = core.own_id()
        self._quorum = quorum
        self._silence_s = silence_s
        self._random = random
        self._send = send
        self._heard_at = -math.inf
        self._round = 0
        self._granted: set[NodeId] = set()
        self._asked_term: int | None = None  # None: no round is open
        self._won = False

    def hold_back(self, now: float) -> None:
        """Call before each tick. If the library would start an election, run a pre-vote first, unless one was just won."""
        core = self._core
        if core.is_leader or core.election_deadline() >= now:
            return
        others = self._quorum.others
        # With a full or hung disk, this node would never send its vote requests, but its rising term would cancel the
        # rounds of the voters that can win.
        is_unable = bool(others) and not self._can_store()
        would_found = self._would_found(core.last_entry()[1], now)
        if not self._quorum.may_campaign(core.commit_index) or is_unable or would_found:
            # A node that may not campaign only notes that it has no leader.
            self._won = False
            core.set_election_deadline(now + core.next_election_timeout())
            core.forget_leader()
            return
        if not others:
            return
        if self._won:
            self._won = False
            return
        core.set_election_deadline(now + core.next_election_timeout())
        core.forget_leader()
        self._round += 1
        self._granted = set()
        self._asked_term = core.term + 1
        _, last_index, last_term = core.last_entry()
        request = PreVoteRequest(round=self._round, term=self._asked_term, last_index=last_index, last_term=last_term)
        for voter in others:
            self._send(voter, request)

    def _would_found(self, last_index: int, now: float) -> bool:
        """Whether a candidate with this log would found a cluster, although this node must take no part in that."""
        return last_index <= FIRST_INDEX and not self._founding.allows(now)

    def heard_from_leader(self, now: float) -> None:
        self._heard_at = now
        self._won, self._asked_term = False, None

    def leader_link_closed(self, now: float) -> None:
        """Start a pre-vote without waiting for the timeout. The other voters refuse it if they still reach the leader."""
        self._heard_at = -math.inf
        self._hurry(now)

    def link_opened(self, now: float) -> None:
        """Start a pre-vote soon if no leader is known, so that a starting cluster does not wait for the timeout."""
        if self._heard_at == -math.inf and not self._core.is_leader:
            self._hurry(now)

    def _hurry(self, now: float) -> None:
        soon = now + self._random.uniform(0, HURRY_MAX_S)
        self._core.set_election_deadline(min(self._core.election_deadline(), soon))

    def on_request(self, voter: NodeId, request: PreVoteRequest, now: float) -> None:
        core = self._core
        _, last_index, last_term = core.last_entry()
        granted = (
            request.term > core.term
            and (request.last_term, request.last_index) >= (last_term, last_index)
            and not core.is_leader
            and self._can_store()
            and not self._would_found(request.last_index, now)
            and now - self._heard_at >= self._silence_s
        )
        self._send(voter, PreVoteAnswer(round=request.round, term=core.term, granted=granted))
        if granted:
            self._make_way(voter, now)

    def _make_way(self, voter: NodeId, now: float) -> None:
        """Avoid a split vote: defer to `voter`, unless this node has won a round, or is in one and has the higher id."""
        if self._won or (self._asked_term is not None and self._own_id > voter):
            return
        self._asked_term = None
        later = now + self._random.uniform(HURRY_MAX_S, 2 * HURRY_MAX_S)
        self._core.set_election_deadline(max(self._core.election_deadline(), later))

    def on_answer(self, voter: NodeId, answer: PreVoteAnswer) -> None:
        core = self._core
        if self._asked_term is None or answer.round != self._round or core.is_leader:
            return
        if answer.term > core.term:
            # Adopt the higher term, or the voters that have it would refuse this node forever.
            core.adopt_term(answer.term)
            self._asked_term = None
        elif answer.granted and self._asked_term == core.term + 1 and self._quorum.counts(voter):
            self._granted.add(voter)
            needs_all = self._founding.needs_all and core.last_entry()[1] <= FIRST_INDEX
            is_short = needs_all and not self._granted.issuperset(self._quorum.others)
            if not is_short and self._quorum.is_majority({*self._granted, *self._quorum.own}):
                self._asked_term = None
                self._won = True
                core.set_election_deadline(_NOW)
