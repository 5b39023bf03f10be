"""The cluster's secret, with the other value that a node accepts while the secret is being changed."""

from __future__ import annotations

from pathlib import Path
from typing import Self


class ChangingSecret(bytes):
    """The secret that a node uses. It is `bytes`, because only code that verifies or decrypts needs `also_accepted`."""

    also_accepted: bytes

    def __new__(cls, used: bytes, also_accepted: bytes = b"") -> Self:
        secret = super().__new__(cls, used)
        secret.also_accepted = also_accepted
        return secret


def accepted(secret: bytes) -> tuple[bytes, ...]:
    """All values that a node with this secret accepts, the one that it uses first."""
    return (bytes(secret), secret.also_accepted) if isinstance(secret, ChangingSecret) else (secret,)


def also_accepted_file(secret_file: Path) -> Path:
    """The file has no setting, so a change of the secret edits no settings, and earlier releases ignore it."""
    return Path(f"{secret_file}.also-accepted")
