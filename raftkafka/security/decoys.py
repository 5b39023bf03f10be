"""Stand-in credentials for unknown users, so that a login does not tell who exists. Pure.

Tools differ in the length and alphabet of their salts, and operators choose mechanisms and iteration counts. An unknown
name therefore gets the *profile* of some real users, and common profiles are drawn more often. Invariant: a decoy
depends only on the name, the cluster's secret and its users, so all nodes give the same one, also after a restart.

A decoy's salt changes with the secret, when a new profile appears, and when the number of a profile's users passes a
power of two. A client that watches a name across such a change learns that the name is unknown.
"""

from __future__ import annotations

import hashlib
import hmac
import math
import re
import string
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Final, NamedTuple

from raftkafka.model.rights import ITERATIONS_MIN, CredentialKey, ScramCredential, ScramMechanism, changed_users

_BASE_36: Final = string.digits + string.ascii_lowercase
_ALPHANUMERIC: Final = string.digits + string.ascii_letters
_JAVA: Final = "java"
"""Kafka's Java tools write a random number in base 36, so the length varies and the first digit is often 1."""
_JAVA_BITS: Final = 130
_JAVA_SALT: Final = re.compile(rb"(?=.*[g-z])[1-9a-z][0-9a-z]{20,25}")
_BYTES: Final = "bytes"
_ALPHABETS: Final = {
    "digits": string.digits.encode(),
    "hex": b"0123456789abcdef",
    "HEX": b"0123456789ABCDEF",
    "base 36": _BASE_36.encode(),
    "alphanumeric": _ALPHANUMERIC.encode(),
    "base64url": f"{_ALPHANUMERIC}-_".encode(),
    "base64": f"{_ALPHANUMERIC}+/".encode(),
    "printable": bytes(range(0x20, 0x7F)),
    _BYTES: bytes(range(256)),
}
"""The narrowest first."""


class _Shape(NamedTuple):
    """What the first SCRAM answer shows of a credential, apart from chance."""

    alphabet: str
    length: int
    iterations: int


class _Profile(NamedTuple):
    """The shapes of a user's credentials. A user with one mechanism shows its shape for the other mechanism too."""

    sha_256: _Shape
    sha_512: _Shape
    has_one_salt: bool
    strongest: ScramMechanism


_OWN_SHAPE: Final = _Shape("alphanumeric", 22, ITERATIONS_MIN)
_OWN_PROFILE: Final = _Profile(_OWN_SHAPE, _OWN_SHAPE, has_one_salt=False, strongest=ScramMechanism.SHA_512)
"""That of `rk user set`, for a cluster without users."""


class Decoys:
    """The decoys for `credentials`. `cover` is a secret of the cluster."""

    def __init__(self, credentials: Mapping[CredentialKey, ScramCredential], cover: bytes) -> None:
        self.credentials: Mapping[CredentialKey, ScramCredential] = {}
        self.cover = cover
        self._profiles: dict[str, _Profile] = {}
        self._counts: Counter[_Profile] = Counter()
        self._changed: set[str] = set()
        self.follow(credentials)

    def follow(self, credentials: Mapping[CredentialKey, ScramCredential]) -> None:
        """Switch to other credentials, and finish any `catch_up` that has paused."""
        self.note(credentials, changed_users(self.credentials, credentials))
        self.catch_up(lambda: None)

    def note(self, credentials: Mapping[CredentialKey, ScramCredential], changed: Iterable[str]) -> None:
        """The first half of `follow`, for a caller who knows the changed users. The decoys are outdated while `is_behind`."""
        self.credentials = credentials
        self._changed.update(changed)

    @property
    def is_behind(self) -> bool:
        return bool(self._changed)

    def catch_up(self, pause: Callable[[], None]) -> None:
        """Profile the users that have changed. Any method may be called during `pause`."""
        while self._changed:
            user = self._changed.pop()
            if user in self._profiles:
                self._counts[self._profiles.pop(user)] -= 1
            if (profile := _profile_of(self.credentials, user)) is not None:
                self._profiles[user] = profile
                self._counts[profile] += 1
            if self._changed:
                pause()
        self._counts = +self._counts
        counts = self._counts or {_OWN_PROFILE: 1}
        # Weights are powers of two, so that most new users change no decoy. A salt that changes gives itself away.
        self._weights = [(each, _label(each), 1 << count.bit_length()) for each, count in counts.items()]

    def strongest(self, user: str) -> ScramMechanism:
        """The mechanism with which to check a password of this name."""
        return self._profile(user).strongest

    def credential(self, user: str, mechanism: ScramMechanism) -> ScramCredential:
        """A credential that no password fits. It takes the same work whether or not the user exists."""
        profile = self._profile(user)
        shape = profile.sha_256 if mechanism is ScramMechanism.SHA_256 else profile.sha_512
        seed = self._drawn(f"salt {0 if profile.has_one_salt else mechanism.value} {_label(profile)}", user)
        key = hmac.digest(self.cover, b"key " + seed, mechanism.digest)
        return ScramCredential(salt=_salt(shape, seed), stored_key=key, server_key=key, iterations=shape.iterations)

    def _profile(self, user: str) -> _Profile:
        """Weighted rendezvous hashing: a change of one weight moves few names."""

        def score(entry: tuple[_Profile, str, int]) -> float:
            chance = (int.from_bytes(self._drawn(f"profile {entry[1]}", user)[:6]) + 0.5) / (1 << 48)
            return entry[2] / -math.log(chance)

        return self._profiles.get(user, max(self._weights, key=score)[0])

    def _drawn(self, purpose: str, user: str) -> bytes:
        return hmac.digest(self.cover, f"{purpose}\0{user}".encode("utf-8", "surrogatepass"), "sha256")


def _profile_of(credentials: Mapping[CredentialKey, ScramCredential], user: str) -> _Profile | None:
    short = credentials.get(CredentialKey(user, ScramMechanism.SHA_256))
    long = credentials.get(CredentialKey(user, ScramMechanism.SHA_512))
    shapes = [_shape_of(each) for each in (short, long) if each is not None]
    if not shapes:
        return None
    return _Profile(
        shapes[0],
        shapes[-1],
        has_one_salt=short is not None and long is not None and short.salt == long.salt,
        strongest=ScramMechanism.SHA_256 if long is None else ScramMechanism.SHA_512,
    )


def _label(profile: _Profile) -> str:
    return " ".join(map(str, (*profile.sha_256, *profile.sha_512, profile.has_one_salt, profile.strongest.value)))


def _shape_of(credential: ScramCredential) -> _Shape:
    salt = credential.salt
    if _JAVA_SALT.fullmatch(salt) and int(salt, 36).bit_length() <= _JAVA_BITS:
        return _Shape(_JAVA, 0, credential.iterations)
    alphabet = _BYTES
    if salt.isascii():
        alphabet = next(name for name, letters in _ALPHABETS.items() if not salt.translate(None, letters))
    return _Shape(alphabet, len(salt), credential.iterations)


def _salt(shape: _Shape, seed: bytes) -> bytes:
    if shape.alphabet == _JAVA:
        number, digits = int.from_bytes(seed) % (1 << _JAVA_BITS), ""
        while number:
            number, digit = divmod(number, 36)
            digits = _BASE_36[digit] + digits
        return digits.encode()
    letters = _ALPHABETS[shape.alphabet]
    stream = memoryview(hashlib.shake_256(seed).digest(4 * shape.length))
    return bytes([letters[int.from_bytes(stream[at : at + 4]) % len(letters)] for at in range(0, len(stream), 4)])
