"""Reads and changes the compatibility level of a subject, or the global one."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, Final

from raftkafka.cli.commands.schema.documents import path_of
from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.terminal.json_text import json_text

LEVELS: Final = ("BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE")
_LEVEL: Final = "compatibilityLevel"

Call = Callable[..., Awaitable[Any]]
"""`RegistryClient.call`."""


def config_path(subject: str | None) -> str:
    return "/config" if subject is None else "/config" + path_of(subject).removeprefix("/subjects")


async def read_level(call: Call, subject: str | None) -> tuple[str, bool | None]:
    """The level in effect, and whether a subject inherits it.

    That is unknown if the subject has other settings, because the registry then adds the inherited level to them.
    """
    own = await _own_config(call, subject)
    if _LEVEL not in own:
        inherited = await call("GET", f"{config_path(subject)}?defaultToGlobal=true")
        return inherited[_LEVEL], True
    has_others = subject is not None and len(own) > 1
    return own[_LEVEL], None if has_others else False


async def reset_level(call: Call, subject: str) -> None:
    """The API removes only a whole config, so the subject's other settings are written again."""
    from raftkafka.schemas.errors import RegistryError

    own = await _own_config(call, subject)
    if not own:
        return
    others = {name: value for name, value in own.items() if name != _LEVEL}
    is_deleted = False
    try:
        await call("DELETE", config_path(subject))
        is_deleted = True
        if others:
            await call("PUT", config_path(subject), others)
    except RaftKafkaError as error:
        # A deletion that has timed out may still take effect, and a second reset would then find nothing to keep.
        is_refused = not is_deleted and isinstance(error, RegistryError) and error.code.status < 500
        if is_refused or not others:
            raise
        lost = f"The reset has not ended, so these settings of {subject} may be lost: {json_text(others)}"
        raise RaftKafkaError(f"{lost}. {error}") from error


async def _own_config(call: Call, subject: str | None) -> dict[str, Any]:
    from raftkafka.schemas.errors import Code, RegistryError

    try:
        return dict(await call("GET", config_path(subject)))
    except RegistryError as error:
        # Older registries answer that the subject is not found.
        if error.code not in (Code.NO_SUBJECT_CONFIG, Code.SUBJECT_NOT_FOUND):
            raise
        return {}
