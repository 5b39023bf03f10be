"""The limit on failed logins from one address.

Several programs can share an address, and one of them may keep sending an outdated password. Two rules serve the others:

- A user who has logged in from the address may borrow an attempt that the repeat of a wrong password has used up.
- A wrong password that has run into the limit takes no further attempt, so the restored ones go to other logins. A
  user's first login cannot borrow, so at the limit it is refused until an attempt is restored.

Invariant: only time restores a failed attempt, also a borrowed one. An attempt is charged before its credentials are
checked, and a successful one gets back its own charge and nothing else. Borrowing therefore allows no further
guess. A correct password is never checked for free, because its success would tell it from the wrong ones.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final, NamedTuple
from weakref import WeakValueDictionary

from raftkafka.ports.access import TooManyFailuresError

FAILURES_MAX: Final = 10
"""An address may fail this many times, and after that once every FAILURE_S seconds."""
FAILURE_S: Final = 10.0
BORROWED_MAX: Final = 10
"""The most attempts that an address can owe."""
WRONG_OF_BORROWER_MAX: Final = 3
"""After this many different wrong passwords, a user cannot borrow: the password is being guessed."""
WRONG_MAX: Final = FAILURES_MAX + BORROWED_MAX
"""The wrong passwords that are remembered for one address."""
ADDRESSES_MAX: Final = 10_000
LOGINS_MAX: Final = 10_000
"""Each port remembers this many recent logins, as pairs of user and address, until the node stops."""


class Attempt(NamedTuple):
    """`user` and `secret` are keyed hashes. `secret` differs between users, and changes with the stored password."""

    address: str
    user: bytes
    secret: bytes


@dataclass(slots=True, kw_only=True)
class _Failures:
    """What is known of an address until all of its attempts are restored."""

    left: float
    """The remaining attempts at the time `at`; negative if some are borrowed."""
    guesses_left: float
    """Like `left`, but a wrong secret counts only once. It is never negative."""
    at: float
    wrong: dict[bytes, bytes] = field(default_factory=dict)
    """The user of each wrong secret, oldest first."""
    stale: tuple[bytes, ...] = ()
    """The wrong secrets that were sent again while no attempt was left."""


class Attempts:
    """`now` is the loop's clock. Call `charge`, check the credentials, and then call `refund`, `note_wrong` or
    `keep_charge`.
    """

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._failures: OrderedDict[str, _Failures] = OrderedDict()
        self._logins: OrderedDict[tuple[str, bytes], None] = OrderedDict()
        """The addresses and users of successful logins, least recent first."""
        self._turns: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def __len__(self) -> int:
        """The number of addresses whose failures are remembered."""
        return len(self._failures)

    def turn(self, address: str) -> asyncio.Lock:
        """Hold this during a check that suspends. Otherwise parallel requests with the right password would use up the limit."""
        return self._turns.setdefault(address, asyncio.Lock())

    def charge(self, attempt: Attempt) -> None:
        """Raises TooManyFailuresError if the credentials must not be checked."""
        failures = self._failures_of(attempt.address)
        if attempt.secret in failures.stale:
            raise TooManyFailuresError(FAILURE_S)
        if failures.left < 1:
            if attempt.secret in failures.wrong:
                failures.stale = (*failures.stale, attempt.secret)[-WRONG_MAX:]
                raise _limit_error(failures.left)
            if not self._may_borrow(attempt, failures):
                raise _limit_error(failures.left)
        failures.left -= 1
        failures.guesses_left -= attempt.secret not in failures.wrong
        self._failures[attempt.address] = failures
        self._failures.move_to_end(attempt.address)
        if len(self._failures) > ADDRESSES_MAX:
            self._failures.popitem(last=False)

    def refund(self, attempt: Attempt) -> None:
        """The attempt that was charged has succeeded."""
        failures = self._failures_of(attempt.address)
        failures.left += 1
        failures.guesses_left += attempt.secret not in failures.wrong
        if failures.left >= FAILURES_MAX:
            self._failures.pop(attempt.address, None)
        login = attempt.address, attempt.user
        self._logins[login] = None
        self._logins.move_to_end(login)
        if len(self._logins) > LOGINS_MAX:
            self._logins.popitem(last=False)

    def note_wrong(self, attempt: Attempt) -> None:
        """The attempt that was charged has failed.

        Raises:
            TooManyFailuresError: it was borrowed. Another response would show who has logged in from the address.
        """
        failures = self._failures_of(attempt.address)
        failures.wrong[attempt.secret] = attempt.user
        if len(failures.wrong) > WRONG_MAX:
            del failures.wrong[next(iter(failures.wrong))]
        self.keep_charge(attempt)

    def keep_charge(self, attempt: Attempt) -> None:
        """The attempt that was charged has not succeeded, but may be right later. Raises like `note_wrong`."""
        if (left := self._failures_of(attempt.address).left) < 0:
            raise _limit_error(left)

    def _may_borrow(self, attempt: Attempt, failures: _Failures) -> bool:
        return (
            (attempt.address, attempt.user) in self._logins
            and failures.guesses_left >= 1
            and failures.left - 1 >= -BORROWED_MAX
            and sum(user == attempt.user for user in failures.wrong.values()) < WRONG_OF_BORROWER_MAX
        )

    def _failures_of(self, address: str) -> _Failures:
        now, failures = self._now(), self._failures.get(address)
        if failures is not None:
            restored = (now - failures.at) / FAILURE_S
            failures.left += restored
            failures.guesses_left = min(FAILURES_MAX, failures.guesses_left + restored)
            failures.at = now
            if failures.left < FAILURES_MAX:
                return failures
            del self._failures[address]
        return _Failures(left=FAILURES_MAX, guesses_left=FAILURES_MAX, at=now)


def _limit_error(left: float) -> TooManyFailuresError:
    return TooManyFailuresError((1 - left) * FAILURE_S)
