"""The name of a user, which can have several spellings if it comes from a certificate.

Normalizing stored names would not do: a mapping rule can give each spelling another user, and a SASL user must not gain
a second spelling.
"""

from __future__ import annotations

from collections.abc import Iterable


class _Spelled(str):
    """A name with its other spellings. They belong to the value, so a login that replaces the name also drops them."""

    __slots__ = ("spellings",)
    spellings: tuple[str, ...]


def user_spelled(spellings: Iterable[str]) -> str:
    """The user with these spellings. The result equals the first one, which logs and responses show."""
    distinct = tuple(dict.fromkeys(spellings))
    if len(distinct) == 1:
        return distinct[0]
    user = _Spelled(distinct[0])
    user.spellings = distinct
    return user


def spellings_of(user: str) -> tuple[str, ...]:
    """The names by which ACLs, `super.users` and quotas find this user.

    Use the result, not `user`, as the key of a cached decision and to send the user to another node: a SASL user can
    equal the owner of a certificate as a string, and still has only one spelling.
    """
    return user.spellings if isinstance(user, _Spelled) else (user,)
