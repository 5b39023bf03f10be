"""Verifies OAUTHBEARER tokens with the issuer's keys (KIP-768). Layer 4.

A thread reads the keys from the configured file or URL. Only asymmetric signatures are accepted: unsigned tokens and
tokens signed with a shared secret could be forged.
"""

from __future__ import annotations

import asyncio
import json
import logging
import time
import urllib.request
from typing import Any, Final

import jwt

from raftkafka.broker.logins import Token
from raftkafka.model.errors import LoginRefusedError
from raftkafka.model.settings.sasl import OAuthSettings

_log = logging.getLogger("raftkafka.network")

ALGORITHMS: Final = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA")
KEYS_MAX_BYTES: Final = 1 << 20
_TIMEOUT_S: Final = 10.0
_RETRY_S: Final = 10.0
"""A token with an unknown key makes the node fetch the keys again, at most this often."""


class TokenCheck:
    def __init__(self, settings: OAuthSettings) -> None:
        self._settings = settings
        self._keys: dict[str | None, Any] = {}
        self._read_at = float("-inf")
        self._reading = asyncio.Lock()

    async def __call__(self, text: str) -> Token:
        """Raises LoginRefusedError."""
        settings = self._settings
        try:
            key_id = jwt.get_unverified_header(text).get("kid")
            claims = jwt.decode(
                text,
                await self._key(key_id),
                algorithms=ALGORITHMS,
                audience=settings.audiences or None,
                issuer=settings.issuer or None,
                leeway=settings.clock_skew_s,
                options={"require": ["exp", "iat"], "verify_aud": bool(settings.audiences)},
            )
        except (jwt.PyJWTError, ValueError) as error:
            raise LoginRefusedError(f"invalid token: {error}") from error
        user = claims.get(settings.sub_claim)
        if not isinstance(user, str) or not user.strip():
            raise LoginRefusedError(f"invalid token: no claim {settings.sub_claim!r} names the user")
        return Token(user=user, lifetime_s=max(0.0, claims["exp"] - time.time()))

    async def _key(self, key_id: str | None) -> Any:
        async with self._reading:
            age_s = time.monotonic() - self._read_at
            if age_s > self._settings.refresh_ms / 1000 or (key_id not in self._keys and age_s > _RETRY_S):
                try:
                    self._keys = _parsed(await asyncio.to_thread(self._read))
                except (OSError, ValueError, jwt.PyJWTError) as error:
                    _log.warning("sasl.oauthbearer.jwks.endpoint.url: the keys cannot be read: %s", error)
                self._read_at = time.monotonic()
        if key_id not in self._keys:
            raise LoginRefusedError("invalid token: it was signed with an unknown key")
        return self._keys[key_id]

    def _read(self) -> bytes:
        with urllib.request.urlopen(self._settings.jwks_url, timeout=_TIMEOUT_S) as answer:  # noqa: S310 - the scheme is checked with the settings
            content: bytes = answer.read(KEYS_MAX_BYTES + 1)
        if len(content) > KEYS_MAX_BYTES:
            raise ValueError(f"more than {KEYS_MAX_BYTES} bytes")
        return content


def _parsed(content: bytes) -> dict[str | None, Any]:
    """Return the keys by id. If there is only one key, it also applies to tokens without a key id."""
    keys = jwt.PyJWKSet.from_dict(json.loads(content)).keys
    found: dict[str | None, Any] = {each.key_id: each for each in keys}
    return found | ({None: keys[0]} if len(keys) == 1 else {})
