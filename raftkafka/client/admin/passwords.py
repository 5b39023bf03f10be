"""Derives the SCRAM credential that the broker receives instead of a password. Layer 3."""

from __future__ import annotations

import secrets
from typing import Final

from raftkafka.model.api.scram import ScramUpsertion
from raftkafka.model.rights import ScramMechanism
from raftkafka.security.scram import salted_password

SALT_BYTES: Final = 16


def upsertion(
    user: str, password: str, mechanism: ScramMechanism, iterations: int, salt: bytes | None = None
) -> ScramUpsertion:
    """Raises ValueError if the password is empty."""
    if not password:
        raise ValueError("a password must have at least one character")
    salt = salt or secrets.token_bytes(SALT_BYTES)
    return ScramUpsertion(
        name=user,
        mechanism=mechanism,
        iterations=iterations,
        salt=salt,
        salted_password=salted_password(mechanism, password, salt, iterations),
    )
