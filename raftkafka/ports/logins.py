"""The interface through which a listener's connections authenticate clients. Layer 1, pure."""

from __future__ import annotations

from collections.abc import Awaitable
from typing import Protocol

from raftkafka.model.frozen import frozen


@frozen
class Step:
    """A response to the client. `user` is set after a successful login, which is valid for `lifetime_s` (None:
    forever).
    """

    answer: bytes = b""
    user: str | None = None
    lifetime_s: float | None = None


class Login(Protocol):
    """One exchange of one mechanism."""

    @property
    def user(self) -> str:
        """The user name that the client claims, for logging. May be empty."""
        ...

    def step(self, message: bytes) -> Step | Awaitable[Step]:
        """Raises LoginRefusedError, or ProtocolError for a malformed message."""
        ...


class Logins(Protocol):
    @property
    def mechanisms(self) -> tuple[str, ...]: ...

    def begin(self, mechanism: str) -> Login:
        """`mechanism` is one of `mechanisms`."""
        ...
