"""Recognizes the names that a reader would take for those of other users. Pure.

The controller refuses them for new users, ACLs and quotas. Applying a command must not use this check, and neither
must a removal: earlier releases have stored such names. A stored user can also still be restricted.
"""

from __future__ import annotations

import re
import unicodedata
from typing import Final

from raftkafka.metadata.image import Image, QuotaEntity
from raftkafka.model.rights import ANY_NAME, EVERYBODY, USER_PREFIX, CredentialKey, ScramMechanism

_BLANK_LETTERS: Final = re.compile(
    r"[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180f\u2800\u3164\ufe00-\ufe0f\uffa0\U000e0100-\U000e01ef]"
)
"""Unicode counts these as letters, marks or symbols, but they show nothing."""
_MIXED_ALPHABETS: Final = re.compile(r"[A-Za-z][\u0370-\u052f]|[\u0370-\u052f][A-Za-z]")
"""A Greek or Cyrillic letter beside a Latin one."""
_ORDINARY_LETTERS: Final = re.compile(r"[\u0e33\u0eb3]")
"""The vowel AM of Thai and Lao. NFKC splits it, although this is how it is written."""


def has_password(image: Image, user: str) -> bool:
    return any(CredentialKey(user, each) in image.credentials for each in ScramMechanism)


def why_misleading(user: str) -> str | None:
    """Why a new user may not have this name, with the remedy, or None."""
    why = _why_misleading(user)
    return why and f"The user name {user!a} {why}"


def why_misleading_principal(principal: str) -> str | None:
    """As `why_misleading`, for the principal of an ACL."""
    return None if principal == EVERYBODY else why_misleading(principal.removeprefix(USER_PREFIX))


def why_misleading_entity(image: Image, entity: QuotaEntity) -> str | None:
    """As `why_misleading`, for the user of an entity that gets its first quota."""
    is_new = entity.user and entity not in image.client_quotas and not has_password(image, entity.user)
    return why_misleading(entity.user) if entity.user and is_new else None


def _why_misleading(user: str) -> str | None:
    if not user.strip():
        return "is blank"
    if user != user.strip():
        return "begins or ends with a space"
    if not user.isprintable() or _BLANK_LETTERS.search(user):
        return "has an invisible character"
    if user == ANY_NAME:
        return "stands for every user in an ACL, so no single user can have it"
    if user.startswith(USER_PREFIX):
        return f"is a principal: leave out {USER_PREFIX}"
    if "=" in user:
        return None  # the CA decides how the subject of a certificate is spelled
    if "  " in user:
        return "has several spaces in a row"
    if _MIXED_ALPHABETS.search(user) or not unicodedata.is_normalized("NFKC", _ORDINARY_LETTERS.sub("-", user)):
        return "has a character that looks like another one"
    return None
