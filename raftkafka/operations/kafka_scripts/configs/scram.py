"""SCRAM credentials as `kafka-configs.sh` takes and shows them: configs of a user called SCRAM-SHA-256 and SCRAM-SHA-512."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final

from raftkafka.model.errors import ConfigurationError, ErrorCode
from raftkafka.model.rights import ITERATIONS_MAX, ITERATIONS_MIN, SCRAM_MECHANISMS, ScramMechanism
from raftkafka.operations.terminal.output import one_line

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

_VALUE: Final = re.compile(r"(?:iterations=(?P<iterations>-?\d+),)?password=(?P<password>.+)")


def is_scram(key: str) -> bool:
    return key in SCRAM_MECHANISMS


def check(changes: Mapping[str, str | None]) -> None:
    """Validate the credentials before connecting. Raises ConfigurationError."""
    for key, value in changes.items():
        if is_scram(key) and value is not None:
            _parsed(key, value)


async def alter(admin: Admin, user: str, changes: Mapping[str, str | None]) -> None:
    """Raises ConfigurationError, ApiError."""
    from raftkafka.client.admin.passwords import upsertion
    from raftkafka.model.api.scram import ScramDeletion

    if not user:
        raise ConfigurationError("SCRAM credentials need one user: name the user with --entity-name or --user")
    upsertions = []
    for key, value in changes.items():
        if value is not None:
            password, iterations = _parsed(key, value)
            upsertions.append(upsertion(user, password, SCRAM_MECHANISMS[key], iterations))
    deletions = [
        ScramDeletion(name=user, mechanism=SCRAM_MECHANISMS[key]) for key, value in changes.items() if value is None
    ]
    await admin.alter_user_scram_credentials(deletions=deletions, upsertions=upsertions)


def _parsed(key: str, value: str) -> tuple[str, int]:
    found = _VALUE.fullmatch(value)
    if found is None:
        raise ConfigurationError(f"Invalid credential for {key}: write {key}=[iterations=8192,password=...]")
    iterations = int(found["iterations"] or ITERATIONS_MIN)
    if not ITERATIONS_MIN <= iterations <= ITERATIONS_MAX:
        raise ConfigurationError(
            f"Iterations {iterations} is not from {ITERATIONS_MIN} to {ITERATIONS_MAX}, as {key} requires"
        )
    return found["password"], iterations


async def describe(admin: Admin, users: Iterable[str]) -> None:
    """Print the credentials of these users, or of all if none is given."""
    names = list(users)
    for each in await admin.describe_user_scram_credentials(names or None):
        if each.error_code is not ErrorCode.NONE:
            continue  # a user without a password may have quotas
        told = ", ".join(
            f"{ScramMechanism(info.mechanism).sasl_name}=iterations={info.iterations}" for info in each.credential_infos
        )
        sys.stdout.write(f"SCRAM credential configs for user-principal '{one_line(each.user)}' are {told}\n")
