"""The mechanisms by which clients log in: SCRAM, PLAIN and OAUTHBEARER. Layer 3.

Implements `ports.logins`. SCRAM and PLAIN know the same users.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.passwords import Passwords
from raftkafka.model.errors import LoginRefusedError, ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import SCRAM_MECHANISMS, CredentialKey, ScramMechanism
from raftkafka.model.settings.sasl import OAUTHBEARER, PLAIN, SaslSettings
from raftkafka.ports.logins import Login, Step
from raftkafka.security.scram import ScramServer

_NONCE_BYTES: Final = 18
_BEARER: Final = re.compile(r"n,(?:a=[^,]*)?,\x01(?:[A-Za-z]+=[^\x01]*\x01)*?auth=Bearer +(?P<token>[\w.~+/=-]+)\x01(?:[A-Za-z]+=[^\x01]*\x01)*\x01?", re.IGNORECASE)  # fmt: skip
_INVALID_TOKEN: Final = b'{"status":"invalid_token"}'


@frozen
class Token:
    """The claims of a valid token. `lifetime_s` is its remaining lifetime."""

    user: str
    lifetime_s: float


CheckToken = Callable[[str], Awaitable[Token]]
"""Raises LoginRefusedError."""


class ClientLogins:
    """The login mechanisms of one listener. `cover` is a secret of the cluster, see `ScramServer`."""

    def __init__(
        self, settings: SaslSettings, *, store: MetadataStore, cover: bytes, check_token: CheckToken | None = None
    ) -> None:
        self.mechanisms = settings.mechanisms
        self._store = store
        self._cover = cover
        self._check_token = check_token
        self.passwords = Passwords(store, dict(settings.plain_users))

    def begin(self, mechanism: str) -> Login:
        if mechanism == PLAIN:
            return PlainLogin(self.passwords)
        if mechanism == OAUTHBEARER:
            assert self._check_token is not None, "the settings must name the issuer's keys"
            return TokenLogin(self._check_token)
        kind = SCRAM_MECHANISMS[mechanism]
        return ScramLogin(kind, store=self._store, cover=self._cover)


class ScramLogin:
    def __init__(self, mechanism: ScramMechanism, *, store: MetadataStore, cover: bytes) -> None:
        self._begun = False
        self._server = ScramServer(
            mechanism,
            find=lambda user: store.image.credentials.get(CredentialKey(user, mechanism)),
            nonce=secrets.token_urlsafe(_NONCE_BYTES),
            cover=cover,
        )

    @property
    def user(self) -> str:
        return self._server.user

    def step(self, message: bytes) -> Step:
        if not self._begun:
            self._begun = True
            return Step(answer=self._server.first(message))
        return Step(answer=self._server.final(message), user=self._server.user)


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
        self._refusal: LoginRefusedError | None = None

    async def step(self, message: bytes) -> Step:
        if self._refusal is not None:
            raise self._refusal
        found = _BEARER.fullmatch(message.decode("utf-8", "replace"))
        if found is None:
            raise ProtocolError("malformed OAUTHBEARER message")
        try:
            token = await self._check(found["token"])
        except LoginRefusedError as error:
            self._refusal = error
            return Step(answer=_INVALID_TOKEN)
        self.user = token.user
        return Step(user=token.user, lifetime_s=token.lifetime_s)
