"""Collects the evidence that this node or a peer is slow, and says how much longer to wait for each.

Pure: times are the loop's clock in seconds. Invariant: silence counts as a stall only once the peer speaks
again, so a dead, frozen or unreachable node gets no allowance. See docs/design/raft.md.

A stall is one of these delays, if it exceeds half of `controller.quorum.election.timeout.ms`:

- The node's own Raft timer fires late. This time does not count as the silence of a peer, whose messages may be unread.
- A peer's heartbeat or keepalive arrives late.
- A term ends without a leader.

A peer's slack is never less than the node's own. The timeouts grow as follows:

- an election: by 1 to 1.5 times the slack of the leader, or of the quickest majority if there is no leader
- a leader's wait for a majority: by the slack of the quickest majority, and a proposal by twice that
- a Raft link's connect, handshake and silence: by the slack of the peer
- requests, logins and probes between brokers: by three times the slack of the peer, also while they wait
- a broker's session on the controller: by the slack of the broker
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection

from raftkafka.adapters.raft.stall_allowance import StallAllowance
from raftkafka.model.ids import NodeId


class Allowances:
    """The stall allowances of this node and of its peers. Delays below `stall_min_s` are ordinary jitter."""

    def __init__(self, *, stall_min_s: float) -> None:
        self._stall_min_s = stall_min_s
        self._own = StallAllowance(stall_min_s=stall_min_s)
        self._peers: defaultdict[NodeId, StallAllowance] = defaultdict(lambda: StallAllowance(stall_min_s=stall_min_s))
        self._due: dict[NodeId, float] = {}
        self._own_due = math.inf
        self._missed_s = 0.0

    def sleep_until(self, at: float) -> None:
        """This node has set a timer. If it runs much later than that, it has stalled."""
        self._own_due = at

    def take_missed_s(self, now: float) -> float:
        """How long this node has stalled since the last call."""
        self._notice_stall(now)
        missed_s, self._missed_s = self._missed_s, 0.0
        return missed_s

    def _notice_stall(self, now: float) -> None:
        late_s = now - self._own_due
        if late_s >= self._stall_min_s:
            self._own.stalled(late_s, now)
            self._own_due = now
            self._missed_s += late_s
            # The peers are not to blame for it.
            self._due = {peer: due + late_s for peer, due in self._due.items()}

    def election_failed(self, took_s: float, now: float) -> None:
        """Slow disks or a slow network may keep votes from arriving in time, although no process stalls."""
        self._own.stalled(took_s, now)

    def heard(self, peer: NodeId, now: float, *, next_within_s: float) -> None:
        """The peer has spoken. If it is healthy, it speaks again within `next_within_s`."""
        self._notice_stall(now)
        self._peers[peer].stalled(now - self._due.get(peer, now), now)
        self._due[peer] = now + next_within_s

    def left(self, peer: NodeId) -> None:
        """The peer has closed its link. The time until it returns is downtime and not a stall."""
        self._due.pop(peer, None)

    def slack_s(self, peer: NodeId | None, now: float) -> float:
        """The time to add to a timeout for `peer`, or for an unknown node."""
        self._notice_stall(now)
        own_s = self._own.slack_s(now)
        allowance = None if peer is None else self._peers.get(peer)
        if allowance is None:
            return own_s
        return max(own_s, allowance.slack_s(now))

    def majority_slack_s(self, voters: Collection[NodeId], now: float) -> float:
        """The time to add to a timeout for the quickest majority. `voters` are the other voters."""
        slacks = sorted([self.slack_s(each, now) for each in voters])
        return slacks[(len(slacks) - 1) // 2] if slacks else self.slack_s(None, now)

    def largest_slack_s(self, now: float) -> float:
        return max([self._own.slack_s(now), *(each.slack_s(now) for each in self._peers.values())])
