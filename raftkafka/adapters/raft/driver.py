"""Ticks the library once per burst of events, and when a heartbeat or an election is due.

The library expects to be polled. Here a message, a proposal, a completed sync or a closed link schedules a
turn, and a turn that advances the log or the commit index sends its messages immediately. An idle node therefore rarely
wakes up. Invariants: a turn starts writing its journal changes before it ends; between turns, a timer is set for no
later than the next heartbeat or election; a turn applies and sends a bounded number of entries.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Callable
from typing import Final

from raftkafka.adapters.raft.allowances import Allowances
from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.journal import Journal
from raftkafka.adapters.raft.prevote import PreVote
from raftkafka.adapters.raft.transport import RaftTransport
from raftkafka.adapters.raft.voters import Quorum
from raftkafka.model.errors import InvariantViolationError, RaftKafkaError

_log = logging.getLogger("raftkafka.raft")

TIMER_MAX_S: Final = 0.1
"""The longest interval between ticks. The library notices snapshots and silent followers only in a tick."""
TIMER_MIN_S: Final = 0.001
"""The shortest timer, so that a timer that fires slightly early does not cause a busy loop."""
OVERDUE_S: Final = 0.01
"""The retry interval for overdue work that is blocked, such as an election without a connection."""
AIM_S: Final = 0.0001
"""Added to a deadline, so that rounding does not make the timer fire early."""
JOURNAL_MAX_BYTES: Final = 64 << 20
"""A journal of this size triggers a snapshot even if it has few entries."""


class Driver:
    """`after_turn` is called after each turn, and `on_failure` with any exception that a turn raises."""

    def __init__(
        self,
        *,
        core: RaftCore,
        transport: RaftTransport,
        journal: Journal,
        journal_hangs: Callable[[], bool],
        pre_vote: PreVote | None,
        quorum: Quorum,
        allowances: Allowances,
        after_turn: Callable[[], None],
        on_failure: Callable[[BaseException], None],
    ) -> None:
        self._core = core
        self._transport = transport
        self._journal = journal
        self._journal_hangs = journal_hangs
        self._pre_vote = pre_vote
        self._quorum = quorum
        self._allowances = allowances
        self._after_turn = after_turn
        self._on_failure = on_failure
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = 0.0  # uvloop's handle for an imminent deadline does not report its time
        self._turn_asked = False
        self._running = False
        self._sent = (0, 0)
        self._term = core.term
        self._leaderless_since: float | None = None
        """When the current term began, unless it has had a leader or began before this process."""

    def start(self) -> None:
        self._running = True
        self._on_timer()

    def stop(self) -> None:
        self._running = False
        self._allowances.sleep_until(math.inf)
        if self._timer is not None:
            self._timer.cancel()

    def kick(self) -> None:
        """Schedule a turn."""
        if not self._turn_asked and self._running:
            self._turn_asked = True
            self._loop.call_soon(self._on_kick)

    def _on_kick(self) -> None:
        self._turn_asked = False
        self._turn()

    def _on_timer(self) -> None:
        self._timer = None
        self._turn()

    def _aim_timer(self) -> None:
        """Set the timer, unless it already fires earlier. It is precise, so that candidates stay milliseconds apart."""
        now, due = self._loop.time(), self._core.next_due()
        wanted = now + OVERDUE_S if due < now else max(due + AIM_S, now + TIMER_MIN_S)
        at = min(wanted, now + TIMER_MAX_S)
        if self._timer is not None:
            if self._timer_at <= at:
                return
            self._timer.cancel()
        self._timer_at = at
        self._allowances.sleep_until(at)
        self._timer = self._loop.call_at(at, self._on_timer)

    def _turn(self) -> None:
        if not self._running:
            return
        try:
            self._back_off()
            self._tick()
            self._after_turn()
            self._aim_timer()
        except BaseException as error:
            self._on_failure(error)
            # Errors that an operator can fix (a newer cluster, a damaged file) get one line; bugs get a traceback.
            if not isinstance(error, RaftKafkaError) or isinstance(error, InvariantViolationError):
                raise
        finally:
            self._journal.kick()

    def _back_off(self) -> None:
        """Note this node's stalls and failed elections, and adjust the timeouts (docs/design/raft.md)."""
        core, allowances, now = self._core, self._allowances, self._loop.time()
        if missed_s := allowances.take_missed_s(now):
            core.excuse_silence(missed_s)
        if core.term != self._term:
            if self._leaderless_since is not None:
                # Without a majority a term lasts until one returns, which says nothing about speed.
                allowances.election_failed(min(now - self._leaderless_since, core.next_election_timeout()), now)
            self._term, self._leaderless_since = core.term, now
        leader = core.leader_id()
        if leader is not None:
            self._leaderless_since = None
        if leader is None or core.is_leader:
            core.use_slack(allowances.majority_slack_s(self._quorum.others, now))
        else:
            core.use_slack(allowances.slack_s(leader, now))

    def _is_overtaken(self) -> bool:
        """Whether a majority has stored more than this leader. Otherwise no other voter could be elected, and the
        brokers would only lose their leases.
        """
        quorum, durable_index = self._quorum, self._journal.durable_index
        ahead = {each for each in quorum.others if self._core.match_index(each) > durable_index}
        return quorum.is_majority(set(filter(quorum.counts, ahead)))

    def _tick(self) -> None:
        core, now = self._core, self._loop.time()
        if self._pre_vote is not None:
            self._pre_vote.hold_back(now)
        if self._journal.bytes_in_segment > JOURNAL_MAX_BYTES:
            core.request_snapshot()
        if self._journal.refusal is not None and core.is_leader and core.has_other_voters():
            _log.warning("this node steps down as Raft leader because its disk is full: %s", self._journal.refusal)
            core.step_down()
        if core.is_leader and self._journal_hangs() and self._is_overtaken():
            _log.warning("this node steps down as Raft leader because its disk hangs")
            core.step_down()
        self._transport.resume_snapshot()
        applied_index = core.applied_index
        core.tick_at(now)
        if applied_index < core.applied_index < core.commit_index:
            self.kick()
        if core.is_leader:
            state = core.last_entry()[1], core.commit_index
            if state != self._sent or self._transport.must_send:
                self._sent = state
                core.send_append_entries()
        else:
            self._transport.confirmations.refuse_all()
        self._transport.must_send = False
