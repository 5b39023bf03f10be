"""The identity of HTTP callers, which the listener establishes and the console uses. Pure."""

from __future__ import annotations

from math import ceil
from typing import Final, Protocol

from raftkafka.model.frozen import frozen

CALLER: Final = "raftkafka.caller"
"""The key of the `Caller` in the state of a request's ASGI scope."""
CONNECTION: Final = "raftkafka.connection"
"""The key of the request's `Connection`."""
UNDECIDED_RETRY_AFTER: Final = "1"
"""The Retry-After header for a login that the node cannot decide yet."""


class Connection(Protocol):
    def cut(self) -> None:
        """Close at once, drop unsent bytes and cancel the request's handler."""
        ...


@frozen
class Caller:
    """The sender of an HTTP request. `session_id` is None without a valid cookie, and `user` is None for an anonymous
    caller. `by_token` marks a program that sends the token with each request. `address` is the caller's address.
    `credential` identifies the stored password that such a program has sent.
    """

    address: str = ""
    session_id: str | None = None
    user: str | None = None
    by_token: bool = False
    credential: bytes = b""


class TooManyFailuresError(Exception):
    """This address has sent too many wrong tokens or passwords. It may try again after `wait_s`."""

    def __init__(self, wait_s: float) -> None:
        super().__init__(f"too many failed logins, wait {wait_s:.0f} s")
        self.wait_s = wait_s

    @property
    def retry_after(self) -> str:
        """The value of the Retry-After header, in whole seconds."""
        return str(ceil(self.wait_s))


class Sessions(Protocol):
    """Sessions of browsers."""

    @property
    def login_required(self) -> bool: ...

    @property
    def cookie_name(self) -> str:
        """Browsers send cookies to every port of a host, so each listener uses its own cookie name."""
        ...

    def is_token(self, text: str, address: str) -> bool:
        """Raises TooManyFailuresError while this address is rate-limited."""
        ...

    @property
    def has_users(self) -> bool:
        """Whether users log in with their passwords."""
        ...

    async def is_password(self, user: str, password: str, address: str) -> bool:
        """Raises TooManyFailuresError, as `is_token`, or LoginUndecidedError."""
        ...

    def new_session(self, *, logged_in: bool, user: str | None = None) -> str:
        """Return the value of the new session's cookie. `user` is None for a login with the token."""
        ...

    def holds(self, caller: Caller) -> bool:
        """Whether the caller is still logged in. A logout, a changed password and a deleted user end a login."""
        ...

    def log_out(self, session_id: str) -> None: ...

    def csrf_token(self, session_id: str) -> str:
        """The token that this session must send with every request that changes something."""
        ...
