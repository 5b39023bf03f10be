"""Checks a user's password against the users of the cluster, for logins that send the password itself. Layer 3.

PBKDF2 takes milliseconds on purpose, so it runs in a thread, and a correct password is cached as a keyed hash until the
credential changes. An unknown user costs the same time.
"""

from __future__ import annotations

import asyncio
import hmac
import secrets
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.rights import ITERATIONS_MIN, CredentialKey, ScramCredential, ScramMechanism
from raftkafka.security.scram import salted_password

REMEMBERED_MAX: Final = 10_000
CHECKS_MAX: Final = 4
"""Maximum concurrent checks: a flood of wrong passwords must not occupy every core."""
_NOBODY: Final = ScramCredential(salt=bytes(16), stored_key=b"", server_key=b"", iterations=ITERATIONS_MIN)


class Passwords:
    """`fixed` are the users of a settings file, which take precedence."""

    def __init__(self, store: MetadataStore, fixed: Mapping[str, str] = MappingProxyType({})) -> None:
        self._store = store
        self._fixed = fixed
        self._key = secrets.token_bytes(32)
        self._right: dict[tuple[str, bytes], bytes] = {}
        self._checking = asyncio.Semaphore(CHECKS_MAX)

    async def is_right(self, user: str, password: str) -> bool:
        if user in self._fixed:
            return hmac.compare_digest(self._fixed[user].encode(), password.encode())
        credentials = self._store.image.credentials
        mechanism = next(
            (
                each
                for each in (ScramMechanism.SHA_512, ScramMechanism.SHA_256)
                if CredentialKey(user, each) in credentials
            ),
            ScramMechanism.SHA_512,
        )
        known = credentials.get(CredentialKey(user, mechanism), _NOBODY)
        digest = hmac.digest(self._key, password.encode(), "sha256")
        remembered = self._right.get((user, known.stored_key))
        if remembered is not None and hmac.compare_digest(remembered, digest):
            return True
        async with self._checking:
            salted = await asyncio.to_thread(salted_password, mechanism, password, known.salt, known.iterations)
        found = ScramCredential.of(mechanism, salted_password=salted, salt=known.salt, iterations=known.iterations)
        if known is _NOBODY or not hmac.compare_digest(found.stored_key, known.stored_key):
            return False
        if len(self._right) >= REMEMBERED_MAX:
            self._right.clear()
        self._right[user, known.stored_key] = digest
        return True
