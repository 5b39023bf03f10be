"""The state of one client's login, on any port. Pure: the time is an argument, in seconds of a steady clock.

    OUT --begin--> EXCHANGING --check--> CHECKING --complete--> IN --begin--> EXCHANGING ...
                       ^----challenge-------'
    Every phase leads to FAILED, which is final.

Invariants:
1. A client is served only within a session. A session ends at its time, when the next login begins, or by a failure.
2. A session without an end lasts until infinity. A lifetime of 0 is a session that has already ended.
3. The user and the mechanism of the first session are those of every later session.
"""

from __future__ import annotations

from enum import Enum, auto
from math import inf
from typing import Final

from raftkafka.model.errors import LoginRefusedError

RENEWAL_PAUSE_S: Final = 1.0
"""An ended session cannot be renewed sooner than this after the previous renewal, as in Kafka. Otherwise a client
whose token has just expired would log in again in a tight loop.
"""
REPORTED_MAX_MS: Final = 100 * 365 * 86_400_000
"""Java clients convert a lifetime to nanoseconds in 64 bits."""


class Phase(Enum):
    OUT = auto()
    EXCHANGING = auto()
    """The node waits for the client's next message."""
    CHECKING = auto()
    """The client waits for the verdict on its message."""
    IN = auto()
    FAILED = auto()


class LoginState:
    """One per connection or browser session. Unless a login is `required`, the client is served before its first one.

    A step that is out of order, or that would break an invariant, fails the login and raises LoginRefusedError.
    """

    __slots__ = ("_ends_at", "_overlaps", "_renewed_at", "mechanism", "phase", "served_until", "user", "why")

    def __init__(self, *, required: bool = True) -> None:
        self.phase = Phase.OUT
        self.user: str | None = None
        """Set by the first complete login. It stays set after the session: `user_at` tells whom to serve."""
        self.mechanism = ""
        self.why = ""
        """The cause of the failure, for the node's logs."""
        self.served_until = self._ends_at = -inf if required else inf
        """The client is served before this time. The path of a request may compare it without calling `serves`."""
        self._overlaps = False
        self._renewed_at = -inf

    def serves(self, now: float) -> bool:
        return now < self.served_until

    def user_at(self, now: float) -> str | None:
        """The user of the session, or None outside a session."""
        return self.user if self.serves(now) else None

    @property
    def expires(self) -> bool:
        return self._ends_at != inf

    def left_ms(self, now: float) -> int | None:
        """The lifetime to report: None for a session without an end, and never 0, which clients read as no end."""
        if not self.expires:
            return None
        return int(min(max((self._ends_at - now) * 1000, 1), REPORTED_MAX_MS))

    def begin(self, mechanism: str, now: float, *, overlaps: bool = False) -> None:
        """Begin a login, which ends the current session.

        `overlaps` is for a protocol whose clients send requests between the messages of a login. The current session
        then goes on between those messages, but never beyond its own end.
        """
        self._expect(Phase.OUT, Phase.IN)
        if self.user is not None:
            if mechanism != self.mechanism:
                raise self._failure(f"logged in with {self.mechanism}, and now with another mechanism")
            if not self.serves(now) and now - self._renewed_at < RENEWAL_PAUSE_S:
                raise self._failure("its login has expired right after it was renewed")
            self._renewed_at = now
        self.mechanism, self._overlaps = mechanism, overlaps
        self._await_message()

    def check(self) -> None:
        """A message of the client has arrived. `challenge`, `complete` or `fail` gives the verdict."""
        self._expect(Phase.EXCHANGING)
        self.phase, self.served_until = Phase.CHECKING, -inf

    def challenge(self) -> None:
        """The mechanism needs another message."""
        self._expect(Phase.CHECKING)
        self._await_message()

    def complete(self, user: str, now: float, *lifetimes_s: float | None) -> None:
        """Open a session, which lasts for the shortest of `lifetimes_s`. A lifetime of None sets no limit."""
        self._expect(Phase.CHECKING)
        if self.user not in (None, user):
            raise self._failure(f"logged in as {self.user!r}, and now as another user")
        self.phase, self.user = Phase.IN, user
        lifetime_s = min([each for each in lifetimes_s if each is not None], default=inf)
        self.served_until = self._ends_at = now + lifetime_s

    def fail(self, why: str) -> None:
        """End the session for good, also for a logout. The first cause is kept."""
        if self.phase is not Phase.FAILED:
            self.phase, self.why = Phase.FAILED, why
            self.served_until = self._ends_at = -inf

    def _await_message(self) -> None:
        self.phase = Phase.EXCHANGING
        self.served_until = self._ends_at if self._overlaps else -inf

    def _expect(self, *phases: Phase) -> None:
        if self.phase not in phases:
            raise self._failure("authentication out of order")

    def _failure(self, why: str) -> LoginRefusedError:
        self.fail(why)
        return LoginRefusedError(self.why)


def session_of(user: str, mechanism: str, now: float, lifetime_s: float | None) -> LoginState:
    """The state after a login of one step whose credentials the caller has verified, such as a browser's."""
    state = LoginState()
    state.begin(mechanism, now)
    state.check()
    state.complete(user, now, lifetime_s)
    return state
