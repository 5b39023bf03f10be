"""The users of the cluster as logins see them, and the check of a password that a client sends itself.

PBKDF2 takes milliseconds on purpose, so it runs in a thread, and a correct password is cached as a keyed hash until the
credential changes. Invariants: a wrong password costs the same work for a stored user, a user of a settings file and an
unknown user. Only a node in contact with the controller calls a password wrong. A node that has just started accepts no
stored password, because the user may have been deleted while it was down.
"""

from __future__ import annotations

import asyncio
import hmac
import secrets
from collections.abc import Callable, Mapping
from enum import Enum, auto
from types import MappingProxyType
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_reserved_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.errors import LoginUndecidedError
from raftkafka.model.rights import CredentialKey, ScramCredential, ScramMechanism
from raftkafka.model.slices import pause
from raftkafka.security.decoys import Decoys
from raftkafka.security.scram import salted_password

REMEMBERED_MAX: Final = 10_000
CHECKS_MAX: Final = 4
"""Maximum concurrent checks: a flood of wrong passwords must not occupy every core."""
UNDECIDED: Final = "this node cannot check the password until it is in contact with a controller"


class Freshness(Enum):
    """How well a node knows the users of its cluster."""

    NOT_LOADED = auto()
    """Since its start, the node has not caught up with the cluster's metadata."""
    UNCONFIRMED = auto()
    """The node has lost its lease, so it may have missed new users and passwords."""
    CURRENT = auto()


class Passwords:
    """`fixed` are the users of a settings file, which take precedence. `cover` gives the secret of `Decoys`."""

    def __init__(
        self,
        store: MetadataStore,
        fixed: Mapping[str, str] = MappingProxyType({}),
        *,
        cover: Callable[[], bytes] | None = None,
        freshness: Callable[[], Freshness] = lambda: Freshness.CURRENT,
    ) -> None:
        self._freshness = freshness
        self._store = store
        self._key = secrets.token_bytes(32)
        self._fixed = {user: self._digest(password) for user, password in fixed.items()}
        self._cover = cover or (lambda: self._key)
        self._decoys = Decoys(store.image.credentials, self._key)
        self._right: dict[tuple[str, bytes], bytes] = {}
        self._checking = asyncio.Semaphore(CHECKS_MAX)
        store.subscribe(self._on_change)

    @property
    def is_current(self) -> bool:
        """Whether a password that does not fit is known to be wrong."""
        return self._freshness() is Freshness.CURRENT

    @property
    def accepts_none(self) -> bool:
        """Whether no password can succeed now, so that an attempt tells a guesser nothing."""
        return not self._fixed and self._freshness() is Freshness.NOT_LOADED

    def is_stored(self, user: str) -> bool:
        return any(CredentialKey(user, each) in self._store.image.credentials for each in ScramMechanism)

    def has_password(self, user: str) -> bool:
        return user in self._fixed or self.is_stored(user)

    def credential(self, user: str, mechanism: ScramMechanism) -> ScramCredential:
        """The user's credential, or a decoy that no password fits. Raises LoginUndecidedError."""
        if self._freshness() is Freshness.NOT_LOADED:
            raise LoginUndecidedError(UNDECIDED)
        decoys = self._current_decoys()
        return decoys.credentials.get(CredentialKey(user, mechanism), decoys.credential(user, mechanism))

    async def is_right(self, user: str, password: str) -> bool:
        """Raises LoginUndecidedError if the password does not fit, but may be right."""
        if not password:
            return False
        was_current = self.is_current
        is_right = await self._fits(user, password)
        if not is_right and not was_current:
            raise LoginUndecidedError(UNDECIDED)
        return is_right

    async def _fits(self, user: str, password: str) -> bool:
        digest = self._digest(password)
        if self._freshness() is Freshness.NOT_LOADED:
            return hmac.compare_digest(self._fixed.get(user, b""), digest)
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
