"""Expiry of ZooKeeper sessions: soft state of the controller.

Pure; `now` is the controller's loop clock in seconds. Brokers report in batches how long each session has been
idle; they send ages because their clocks differ from the controller's. If a broker cannot reach the controller, its
sessions expire unless their clients move to another broker in time, as in ZooKeeper. A session that `expired` returns
ends only when its EndZkSession is committed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from math import isnan
from typing import Final

from raftkafka.metadata.znodes.commands import EndZkSession
from raftkafka.metadata.znodes.tree import Session, Znodes

EXPIRED_MAX: Final = 500
"""Maximum sessions to end in one step, since each may own many nodes."""


def negotiated(requested_ms: int, *, least_ms: int, most_ms: int) -> int:
    """The time-out of a session: what its client wants, between `minSessionTimeout` and `maxSessionTimeout`."""
    return max(least_ms, min(most_ms, requested_ms))


class SessionClocks:
    """Empty on every node but the controller."""

    def __init__(self) -> None:
        self._deadlines: dict[int, float] = {}

    def begin(self, sessions: Iterable[Session], now: float) -> None:
        """Give every session a full timeout. A new or paused controller does not know their recent activity."""
        self._deadlines = {each.session_id: now + each.timeout_ms / 1000 for each in sessions}

    def follow(self, znodes: Znodes, changed: Iterable[int], now: float) -> None:
        """Track the sessions that opened, moved or ended (`Changes.zk_sessions`)."""
        for session_id in changed:
            session = znodes.sessions.get(session_id)
            if session is None:
                self._deadlines.pop(session_id, None)
            else:
                self._extend(session_id, now + session.timeout_ms / 1000)

    def heard(self, znodes: Znodes, ages_s: Mapping[int, float], now: float) -> None:
        """Record how many seconds ago each session was active. Unknown sessions are ignored."""
        for session_id, age_s in ages_s.items():
            session = znodes.sessions.get(session_id)
            # Treat a negative age as zero, and ignore NaN.
            if session is not None and not isnan(age_s):
                self._extend(session_id, now - max(0.0, age_s) + session.timeout_ms / 1000)

    def _extend(self, session_id: int, deadline: float) -> None:
        """A late report never shortens a deadline."""
        self._deadlines[session_id] = max(deadline, self._deadlines.get(session_id, deadline))

    def expired(self, now: float) -> list[int]:
        """Up to EXPIRED_MAX expired sessions, most overdue first. A session stays listed until it is removed."""
        out = sorted((deadline, session_id) for session_id, deadline in self._deadlines.items() if deadline < now)
        return [session_id for _, session_id in out[:EXPIRED_MAX]]


def endings(znodes: Znodes, session_ids: Iterable[int]) -> list[EndZkSession]:
    """The commands that end these sessions, if they exist and their clients do not reconnect first."""
    every = [znodes.sessions.get(session_id) for session_id in session_ids]
    return [EndZkSession(session_id=each.session_id, attached=each.attached) for each in every if each is not None]
