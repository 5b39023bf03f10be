"""Authenticates HTTP callers: browsers by session, programs by token.

Layer 4. There is one token, the operator's. With authorization enabled, users can also log in with their passwords.
Invariants: the cookie, which a browser sends automatically, authorizes no change without the session's CSRF token,
which only our pages can read; wrong tokens and passwords are rate-limited; all tables are bounded.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
from collections import OrderedDict
from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.ports.access import Caller, TooManyFailuresError

SESSION_S: Final = 12 * 3_600.0
SESSIONS_MAX: Final = 1_000
FAILURES_MAX: Final = 10
"""An address may fail this many times in a row, and after that once every FAILURE_S seconds."""
FAILURE_S: Final = 10.0
ADDRESSES_MAX: Final = 1_000
USER: Final = "admin"
"""The user name of a caller that presents the token."""


class Access:
    """Implements `ports.access.Sessions`. If `token` is None, no token is required. `now` is the loop's clock.

    `passwords` verifies a user's password; None disables user logins. `operator` is the user that the token stands for.
    """

    def __init__(
        self,
        *,
        token: bytes | None,
        cookie_name: str,
        now: Callable[[], float],
        passwords: Callable[[str, str], Awaitable[bool]] | None = None,
        operator: str = USER,
    ) -> None:
        self._passwords = passwords
        self._operator = operator
        self._token = None if token is None else hashlib.sha256(token).digest()
        self._cookie_name = cookie_name
        self._now = now
        self._key = secrets.token_bytes(32)
        self._logins: OrderedDict[str, tuple[float, str]] = OrderedDict()
        """The expiry time and user of each logged-in session, oldest first."""
        self._failures: OrderedDict[str, tuple[float, float]] = OrderedDict()
        """For each address, the remaining attempts and the time when they were computed."""

    @property
    def login_required(self) -> bool:
        return self._token is not None or self._passwords is not None

    @property
    def has_users(self) -> bool:
        return self._passwords is not None

    @property
    def operator(self) -> str:
        return self._operator

    @property
    def cookie_name(self) -> str:
        return self._cookie_name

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
        ends, user = self._logins.get(cookie, (0.0, None))
        if user is not None and ends <= self._now():
            self.log_out(cookie)
            user = None
        return Caller(address=address, session_id=cookie, user=user)

    def may_ask(self, caller: Caller) -> bool:
        return not self.login_required or caller.user is not None

    def is_token(self, text: str, address: str) -> bool:
        """Compare `text` with the token in constant time. Return False if no token is configured.

        Raises:
            TooManyFailuresError: the address is rate-limited.
        """
        if self._token is None:
            return False
        self._check_patience(address)
        given = hashlib.sha256(text.encode("utf-8", "surrogateescape")).digest()
        return self._noted(address, is_right=hmac.compare_digest(given, self._token))

    async def is_password(self, user: str, password: str, address: str) -> bool:
        """Verify a password; False if user logins are disabled. Raises TooManyFailuresError like `is_token`."""
        if self._passwords is None:
            return False
        self._check_patience(address)
        return self._noted(address, is_right=await self._passwords(user, password))

    def _check_patience(self, address: str) -> None:
        left = self._left(address)
        if left < 1:
            raise TooManyFailuresError((1 - left) * FAILURE_S)

    def _noted(self, address: str, *, is_right: bool) -> bool:
        if is_right:
            self._failures.pop(address, None)
            return True
        self._failures[address] = (self._left(address) - 1, self._now())
        self._failures.move_to_end(address)
        if len(self._failures) > ADDRESSES_MAX:
            self._failures.popitem(last=False)
        return False

    def new_session(self, *, logged_in: bool, user: str | None = None) -> str:
        """Return the cookie value of a new session. Every login starts one, which prevents session fixation."""
        nonce = secrets.token_urlsafe(24)
        session_id = f"{nonce}.{self._signed(b'session', nonce)}"
        if logged_in:
            self._logins[session_id] = self._now() + SESSION_S, user or self._operator
            if len(self._logins) > SESSIONS_MAX:
                self._logins.popitem(last=False)
        return session_id

    def log_out(self, session_id: str) -> None:
        self._logins.pop(session_id, None)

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
        message = purpose + b"\0" + text.encode("utf-8", "surrogateescape")
        return hmac.digest(self._key, message, "sha256").hex()

    def _left(self, address: str) -> float:
        left, at = self._failures.get(address, (float(FAILURES_MAX), self._now()))
        return min(float(FAILURES_MAX), left + (self._now() - at) / FAILURE_S)
