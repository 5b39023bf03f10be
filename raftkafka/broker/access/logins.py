"""The mechanisms by which clients log in: SCRAM, PLAIN and OAUTHBEARER.

Implements `ports.logins`. SCRAM and PLAIN know the same users.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final

from raftkafka.broker.access.passwords import UNDECIDED, Freshness, Passwords
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.errors import LoginRefusedError, LoginUndecidedError, ProtocolError
from raftkafka.model.rights import SCRAM_MECHANISMS, ScramMechanism
from raftkafka.ports.logins import Login, Step
from raftkafka.security.scram import ScramServer
from raftkafka.settings.sasl import OAUTHBEARER, PLAIN, SaslSettings

if TYPE_CHECKING:
    from raftkafka.security.tokens import Token

_NONCE_BYTES: Final = 18
_GS2_HEADER: Final = re.compile(r"n,(?:a=(?P<authorized>[^,]*))?,")
_PAIR: Final = re.compile(r"(?P<key>[A-Za-z]+)=(?P<value>.*)", re.DOTALL)
_BEARER: Final = re.compile(r"Bearer +(?P<token>[\w.~+/=-]+)", re.IGNORECASE | re.ASCII)
_INVALID_TOKEN: Final = b'{"status":"invalid_token"}'


CheckToken = Callable[[str], Awaitable["Token"]]
"""Raises LoginRefusedError or LoginUndecidedError."""


class ClientLogins:
    """The login mechanisms of one listener. For `cover` and `freshness`, see `Passwords`."""

    def __init__(
        self,
        settings: SaslSettings,
        *,
        store: MetadataStore,
        cover: Callable[[], bytes],
        freshness: Callable[[], Freshness] = lambda: Freshness.CURRENT,
        check_token: CheckToken | None = None,
    ) -> None:
        self.settings = settings
        self.check_token = check_token
        self.passwords = Passwords(store, dict(settings.plain_users), cover=cover, freshness=freshness)

    def begin(self, mechanism: str) -> Login:
        if mechanism == PLAIN:
            return PlainLogin(self.passwords)
        if mechanism == OAUTHBEARER:
            assert self.check_token is not None, "the settings must name the issuer's keys"
            return TokenLogin(self.check_token)
        return ScramLogin(SCRAM_MECHANISMS[mechanism], self.passwords)

    def is_deleted(self, user: str, mechanism: str) -> bool:
        if mechanism == PLAIN:
            return not self.passwords.has_password(user)
        return mechanism in SCRAM_MECHANISMS and not self.passwords.is_stored(user)


class ScramLogin:
    def __init__(self, mechanism: ScramMechanism, passwords: Passwords) -> None:
        self._passwords = passwords
        self._begun = False
        self._was_current = False
        """Whether the users were current when the client got its salt."""
        self._server = ScramServer(
            mechanism,
            find=lambda user: passwords.credential(user, mechanism),
            nonce=secrets.token_urlsafe(_NONCE_BYTES),
        )

    @property
    def user(self) -> str:
        return self._server.user

    def step(self, message: bytes) -> Step:
        if not self._begun:
            self._begun, self._was_current = True, self._passwords.is_current
            return Step(answer=self._server.first(message))
        try:
            return Step(answer=self._server.final(message), user=self._server.user)
        except LoginRefusedError:
            if self._was_current:
                raise
            raise LoginUndecidedError(UNDECIDED) from None


class PlainLogin:
    """RFC 4616."""

    def __init__(self, passwords: Passwords) -> None:
        self.user = ""
        self._passwords = passwords

    async def step(self, message: bytes) -> Step:
        try:
            authorized, self.user, password = message.decode().split("\0")
        except ValueError as error:
            raise ProtocolError("malformed PLAIN message") from error
        if (
            not self.user
            or authorized not in ("", self.user)
            or not await self._passwords.is_right(self.user, password)
        ):
            raise LoginRefusedError("unknown user or wrong password")
        return Step(user=self.user)


class TokenLogin:
    """RFC 7628. A rejected token first gets an error challenge; the login fails on the client's next message."""

    def __init__(self, check: CheckToken) -> None:
        self.user = ""
        self._check = check

    async def step(self, message: bytes) -> Step:
        authorized, text = _bearer_message(message)
        try:
            token = await self._check(text)
        except LoginRefusedError as error:
            return Step(answer=_INVALID_TOKEN, refusal=str(error))
        self.user = token.user
        if authorized and token.user not in (authorized, authorized.replace("=2C", ",").replace("=3D", "=")):
            raise LoginRefusedError("an OAUTHBEARER login for another user is not supported")
        return Step(user=token.user, lifetime_s=token.lifetime_s)


def _bearer_message(message: bytes) -> tuple[str | None, str]:
    """The user that the client wants to act as, and its token. Extensions are ignored, as in Kafka."""
    first, *rest = message.decode("utf-8", "replace").removesuffix("\x01").removesuffix("\x01").split("\x01")
    header, pairs = _GS2_HEADER.fullmatch(first), [_PAIR.fullmatch(each) for each in rest]
    values = {each["key"].lower(): each["value"] for each in pairs if each is not None}
    bearer = _BEARER.fullmatch(values.get("auth", ""))
    if header is None or bearer is None or None in pairs or not message.endswith(b"\x01"):
        raise ProtocolError("malformed OAUTHBEARER message")
    return header["authorized"], bearer["token"]
