"""The interface through which a listener's connections authenticate clients. Pure."""

from __future__ import annotations

from collections.abc import Awaitable
from typing import Protocol

from raftkafka.model.frozen import frozen
from raftkafka.settings.sasl import SaslSettings


@frozen
class Step:
    """A response to the client. `user` is set after a successful login, which is valid for `lifetime_s` (None:
    forever). `refusal` is the cause of a failure that `answer` explains to the client.
    """

    answer: bytes = b""
    user: str | None = None
    lifetime_s: float | None = None
    refusal: str | None = None


class Login(Protocol):
    """One exchange of one mechanism."""

    @property
    def user(self) -> str:
        """The user name that the client claims, for logging. May be empty."""
        ...

    def step(self, message: bytes) -> Step | Awaitable[Step]:
        """Raises LoginRefusedError, LoginUndecidedError, or ProtocolError for a malformed message."""
        ...


class Logins(Protocol):
    @property
    def settings(self) -> SaslSettings: ...

    def begin(self, mechanism: str) -> Login:
        """`mechanism` is one of `mechanisms`."""
        ...

    def is_deleted(self, user: str, mechanism: str) -> bool:
        """Whether a user that has logged in with a password has none left."""
        ...
