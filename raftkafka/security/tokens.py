"""Checks the signature and the claims of an OAUTHBEARER token, a signed JWT (RFC 7519, KIP-768). Pure.

The rules are those of Kafka's brokers. Invariant: no error repeats a part of the token.
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

import jwt

from raftkafka.model.errors import LoginRefusedError
from raftkafka.model.frozen import frozen
from raftkafka.security.key_sets import IssuerKey, base64url_decode, candidates
from raftkafka.settings.sasl import OAuthSettings

_SECONDS_MAX: Final = (1 << 63) // 1000
_BLANKS: Final = "".join(map(chr, range(0x21)))
"""What Java's `trim` removes."""


@frozen
class Token:
    """The claims of a valid token. `lifetime_s` is its remaining lifetime, which may be 0."""

    user: str
    lifetime_s: float


class SignedToken:
    """A token that is not verified yet. Raises LoginRefusedError if `text` is no signed JWT."""

    def __init__(self, text: str) -> None:
        try:
            header, claims, signature = text.split(".")
            self._header, self._claims = _json_object(header), _json_object(claims)
            self._signed, self._signature = f"{header}.{claims}".encode(), base64url_decode(signature)
        except ValueError, RecursionError:
            raise _invalid("it is no signed JWT") from None
        if self._header.get("crit"):
            raise _invalid("it depends on an extension of JWS")

    def is_signed_by(self, keys: Sequence[IssuerKey]) -> bool:
        return any(
            jwt.get_algorithm_by_name(self._header["alg"]).verify(self._signed, key.public, self._signature)
            for key in candidates(keys, self._header)
        )

    def names_one_of(self, keys: Sequence[IssuerKey]) -> bool:
        """Whether the token has the id of one of these keys."""
        return any(key.key_id is not None and key.key_id == self._header.get("kid") for key in keys)

    def verified(self, keys: Sequence[IssuerKey], settings: OAuthSettings, now: float) -> Token:
        """`now` is in seconds since the epoch. Raises LoginRefusedError."""
        if not self.is_signed_by(keys):
            raise _invalid("no key of the issuer fits its signature")
        claims = self._claims
        for name in ("iss", "sub", "jti"):
            if not isinstance(claims.get(name), str | None):
                raise _invalid(f"the claim {name!r} is no string")
        if settings.issuer and claims.get("iss") != settings.issuer:
            raise _invalid("it is from another issuer")
        if settings.audiences and not set(_strings(claims, "aud")) & set(settings.audiences):
            raise _invalid("it is for another audience")
        expires = _expiry(claims, settings.clock_skew_s, now)
        if isinstance(claims.get(settings.scope_claim), str | list):
            scopes = [each.strip(_BLANKS) for each in _strings(claims, settings.scope_claim)]
            if "" in scopes or len(set(scopes)) < len(scopes):
                raise _invalid(f"the claim {settings.scope_claim!r} has an empty or repeated scope")
        user = claims.get(settings.sub_claim)
        if not isinstance(user, str) or not user.strip(_BLANKS) or not _is_unicode(user):
            raise _invalid(f"no claim {settings.sub_claim!r} names the user")
        return Token(user=user.strip(_BLANKS), lifetime_s=max(0.0, expires - now))


def _expiry(claims: Mapping[str, Any], skew_s: int, now: float) -> int:
    """The clock skew lets a token log in, but does not lengthen its session."""
    expires, issued = _seconds(claims, "exp"), _seconds(claims, "iat")
    begins = 0 if claims.get("nbf") is None else _seconds(claims, "nbf")
    if issued < 0 or expires < max(issued, begins):
        raise _invalid("its times contradict each other")
    if math.floor(now) - skew_s >= expires:
        raise _invalid("it has expired")
    if math.floor(now) + skew_s < begins:
        raise _invalid("it is not valid yet")
    return expires


def _seconds(claims: Mapping[str, Any], name: str) -> int:
    value = claims.get(name)
    if isinstance(value, bool) or not isinstance(value, int | float) or not abs(value) <= _SECONDS_MAX:
        raise _invalid(f"the claim {name!r} is missing or no time")
    return int(value)


def _strings(claims: Mapping[str, Any], name: str) -> list[str]:
    value = claims.get(name)
    values: list[Any] = value if isinstance(value, list) else [value]
    if not all(isinstance(each, str) for each in values):
        raise _invalid(f"the claim {name!r} is missing, or neither a string nor a list of strings")
    return values


def _is_unicode(text: str) -> bool:
    """JSON can escape half of a surrogate pair, which no protocol of the node can encode."""
    return not any("\ud800" <= each <= "\udfff" for each in text)


def _json_object(encoded: str) -> dict[str, Any]:
    found = json.loads(base64url_decode(encoded).decode(), object_pairs_hook=_without_repeats)
    if not isinstance(found, dict):
        raise ValueError("no JSON object")
    return found


def _without_repeats(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    members = dict(pairs)
    if len(members) < len(pairs):
        raise ValueError("a member occurs twice")
    return members


def _invalid(why: str) -> LoginRefusedError:
    return LoginRefusedError(f"invalid token: {why}")
