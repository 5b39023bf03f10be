"""Authenticates HTTP callers: browsers by session, programs by token.

There is one token, the operator's. With authorization enabled, users can also log in with their passwords.
Invariants: the cookie, which a browser sends automatically, authorizes no change without the session's CSRF token,
which only our pages can read; wrong tokens and passwords are rate-limited and audited; a login ends when the password
that it used is changed or deleted; all tables are bounded.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple, Protocol

from raftkafka.broker.access.passwords import UNDECIDED
from raftkafka.listeners.http.attempts import Attempt, Attempts
from raftkafka.listeners.http.refusals import HttpRefusals
from raftkafka.model.errors import LoginUndecidedError
from raftkafka.ports.access import Caller, TooManyFailuresError
from raftkafka.security.login import LoginState, session_of

SESSION_S: Final = 12 * 3_600.0
SESSIONS_MAX: Final = 1_000
USER: Final = "admin"
"""The user name of a caller that presents the token."""
_TOKEN_USER: Final = b""
"""Stands for the token in the limit on logins, where no user's hash equals it."""


class Users(Protocol):
    """The users that have a password."""

    @property
    def accepts_none(self) -> bool:
        """Whether every password is undecided now."""
        ...

    async def is_right(self, user: str, password: str) -> bool:
        """Raises LoginUndecidedError."""
        ...

    def credential(self, user: str) -> bytes:
        """A value that changes whenever the user's password is set or deleted."""
        ...


class _Login(NamedTuple):
    state: LoginState
    credential: bytes | None
    """None for a login with the token."""


class Access:
    """Implements `ports.access.Sessions`. If `token` is None, no token is required. `now` is the loop's clock.

    `users` is None if user logins are disabled. `operator` is the user that the token stands for. `listener` is the
    listener's name in the audit log.
    """

    def __init__(
        self,
        *,
        token: bytes | None,
        cookie_name: str,
        now: Callable[[], float],
        users: Users | None = None,
        operator: str = USER,
        listener: str = "HTTP",
    ) -> None:
        self.refusals = HttpRefusals(listener, now)
        self._users = users
        self._operator = operator
        self._token = None if token is None else hashlib.sha256(token).digest()
        self.cookie_name = cookie_name
        self._now = now
        self._key = secrets.token_bytes(32)
        self._logins: dict[str, _Login] = {}
        """By session id, oldest first."""
        self._attempts = Attempts(now)

    @property
    def login_required(self) -> bool:
        return self._token is not None or self._users is not None

    @property
    def has_users(self) -> bool:
        return self._users is not None

    def caller(self, *, cookie: str | None, bearer: str | None, address: str) -> Caller:
        """Identify the caller.

        Raises:
            TooManyFailuresError: the address is rate-limited.
        """
        if bearer is not None:
            is_right = self.is_token(bearer, address)
            return Caller(address=address, user=self._operator, by_token=True) if is_right else Caller(address=address)
        if cookie is None or not self._is_ours(cookie):
            return Caller(address=address)
        return Caller(address=address, session_id=cookie, user=self._user_of(cookie))

    async def caller_with_password(self, user: str, password: str, address: str) -> Caller:
        """Identify a program that sends its password with each request. Raises like `is_password`."""
        if not await self.is_password(user, password, address):
            return Caller(address=address)
        return Caller(address=address, user=user, by_token=True, credential=self._credential(user))

    def may_ask(self, caller: Caller) -> bool:
        return not self.login_required or caller.user is not None

    def holds(self, caller: Caller) -> bool:
        if caller.user is None:
            return not self.login_required
        if caller.session_id is not None:
            return self._user_of(caller.session_id) is not None
        return not caller.credential or caller.credential == self._credential(caller.user)

    def is_token(self, text: str, address: str) -> bool:
        """Compare `text` with the token in constant time. Return False if no token is configured.

        Raises:
            TooManyFailuresError: the address is rate-limited.
        """
        if not self.login_required:
            return False
        given = hashlib.sha256(text.encode("utf-8", "surrogateescape")).digest()
        attempt = Attempt(address, _TOKEN_USER, self._digest(b"token", text))
        with self._auditing_errors(address, "", "token"):
            self._attempts.charge(attempt)
            return self._settle(attempt, "", "token", is_right=hmac.compare_digest(given, self._token or b""))

    async def is_password(self, user: str, password: str, address: str) -> bool:
        """Verify a password; False if user logins are disabled.

        Raises:
            TooManyFailuresError: the address is rate-limited.
            LoginUndecidedError: the node may not know this password yet. The attempt counts if it could have succeeded.
        """
        if not self.login_required:
            return False
        if self._users is not None and self._users.accepts_none:
            raise LoginUndecidedError(UNDECIDED)
        async with self._attempts.turn(address):
            before, name = self._credential(user), self._digest(b"user", user)
            attempt = Attempt(address, name, self._digest(b"password" + name + before, password))
            with self._auditing_errors(address, user, "password"):
                self._attempts.charge(attempt)
                try:
                    is_right = self._users is not None and await self._users.is_right(user, password)
                except LoginUndecidedError:
                    self._attempts.keep_charge(attempt)
                    raise
                # The password may have been changed during the check.
                return self._settle(attempt, user, "password", is_right=is_right and before == self._credential(user))

    @contextmanager
    def _auditing_errors(self, address: str, user: str, mechanism: str) -> Iterator[None]:
        try:
            yield
        except TooManyFailuresError:
            self.refusals.login(address, user=user, mechanism=mechanism, reason="too many failed logins")
            raise
        except LoginUndecidedError as error:
            self.refusals.login(address, user=user, mechanism=mechanism, reason=str(error))
            raise

    def _settle(self, attempt: Attempt, user: str, mechanism: str, *, is_right: bool) -> bool:
        if is_right:
            self._attempts.refund(attempt)
        else:
            self.refusals.login(attempt.address, user=user, mechanism=mechanism, reason="wrong credentials")
            self._attempts.note_wrong(attempt)
        return is_right

    def new_session(self, *, logged_in: bool, user: str | None = None) -> str:
        """Return the cookie value of a new session. Every login starts one, which prevents session fixation."""
        nonce = secrets.token_urlsafe(24)
        session_id = f"{nonce}.{self._signed(b'session', nonce)}"
        if logged_in:
            name, mechanism = (self._operator, "token") if user is None else (user, "password")
            state = session_of(name, mechanism, self._now(), SESSION_S)
            self._logins[session_id] = _Login(state, None if user is None else self._credential(user))
            if len(self._logins) > SESSIONS_MAX:
                self._make_room()
        return session_id

    def _make_room(self) -> None:
        """End the oldest session of the user who has the most, so that one user cannot log the others out."""
        [(user, _)] = Counter(each.state.user for each in self._logins.values()).most_common(1)
        self.log_out(next(key for key, each in self._logins.items() if each.state.user == user))

    def log_out(self, session_id: str) -> None:
        self._logins.pop(session_id, None)

    def _user_of(self, session_id: str) -> str | None:
        login = self._logins.get(session_id)
        if login is None:
            return None
        user = login.state.user_at(self._now())
        if user is None or login.credential not in (None, self._credential(user)):
            self.log_out(session_id)
            return None
        return user

    def _credential(self, user: str) -> bytes:
        return b"" if self._users is None else self._users.credential(user)

    def csrf_token(self, session_id: str) -> str:
        return self._signed(b"csrf", session_id)

    def is_csrf_token(self, session_id: str, text: str) -> bool:
        return hmac.compare_digest(self.csrf_token(session_id).encode(), text.encode("utf-8", "surrogateescape"))

    def _is_ours(self, session_id: str) -> bool:
        nonce, _, signature = session_id.partition(".")
        return hmac.compare_digest(
            self._signed(b"session", nonce).encode(), signature.encode("utf-8", "surrogateescape")
        )

    def _signed(self, purpose: bytes, text: str) -> str:
        return self._digest(purpose, text).hex()

    def _digest(self, purpose: bytes, text: str) -> bytes:
        return hmac.digest(self._key, purpose + b"\0" + text.encode("utf-8", "surrogatepass"), "sha256")
