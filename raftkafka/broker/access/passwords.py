"""The users of the cluster as logins see them, and the check of a password that a client sends itself. Layer 3.

PBKDF2 takes milliseconds on purpose, so it runs in a thread, and a correct password is cached as a keyed hash until the
credential changes. Invariant: a wrong password costs the same work for a stored user, a user of a settings file and an
unknown user.
"""

from __future__ import annotations

import asyncio
import hmac
import secrets
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_reserved_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.rights import CredentialKey, ScramCredential, ScramMechanism
from raftkafka.model.slices import pause
from raftkafka.security.decoys import Decoys
from raftkafka.security.scram import salted_password

REMEMBERED_MAX: Final = 10_000
CHECKS_MAX: Final = 4
"""Maximum concurrent checks: a flood of wrong passwords must not occupy every core."""


class Passwords:
    """`fixed` are the users of a settings file, which take precedence. `cover` gives the secret of `Decoys`."""

    def __init__(
        self,
        store: MetadataStore,
        fixed: Mapping[str, str] = MappingProxyType({}),
        *,
        cover: Callable[[], bytes] | None = None,
    ) -> None:
        self._store = store
        self._key = secrets.token_bytes(32)
        self._fixed = {user: self._digest(password) for user, password in fixed.items()}
        self._cover = cover or (lambda: self._key)
        self._decoys = Decoys(store.image.credentials, self._key)
        self._right: dict[tuple[str, bytes], bytes] = {}
        self._checking = asyncio.Semaphore(CHECKS_MAX)
        store.subscribe(self._on_change)

    def credential(self, user: str, mechanism: ScramMechanism) -> ScramCredential:
        """The user's credential, or a decoy that no password fits."""
        decoys = self._current_decoys()
        return decoys.credentials.get(CredentialKey(user, mechanism), decoys.credential(user, mechanism))

    async def is_right(self, user: str, password: str) -> bool:
        if not password:
            return False
        digest = self._digest(password)
        mechanism = self._current_decoys().strongest(user)
        known = self.credential(user, mechanism)
        if hmac.compare_digest(self._fixed.get(user) or self._right.get((user, known.stored_key), b""), digest):
            return True
        async with self._checking:
            salted = await asyncio.to_thread(salted_password, mechanism, password, known.salt, known.iterations)
        found = ScramCredential.of(mechanism, salted_password=salted, salt=known.salt, iterations=known.iterations)
        # The user may have been deleted, or given another password, during the wait.
        current = self.credential(user, mechanism)
        if not hmac.compare_digest(found.stored_key, current.stored_key) or user in self._fixed:
            return False
        if len(self._right) >= REMEMBERED_MAX:
            self._right.clear()
        self._right[user, current.stored_key] = digest
        return True

    def _digest(self, password: str) -> bytes:
        return hmac.digest(self._key, password.encode("utf-8", "surrogatepass"), "sha256")

    def _on_change(self, image: Image, changes: Changes) -> None:
        """Keep up entry by entry, or the next login would have to profile thousands of users at once."""
        if changes.credentials:
            self._decoys.note(image.credentials, changes.credentials)
            in_reserved_slices(self._decoys.catch_up, pause)

    def _current_decoys(self) -> Decoys:
        decoys, credentials = self._decoys, self._store.image.credentials
        if decoys.credentials is not credentials or decoys.is_behind:
            decoys.follow(credentials)
        decoys.cover = self._cover()
        return decoys
