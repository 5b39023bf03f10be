"""Registers a schema for `rk` and the console, and turns a registry's objections into sentences."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any, Final
from urllib.parse import quote

from raftkafka.schemas.errors import Code, RegistryError

Call = Callable[[str, str, object], Awaitable[Any]]
"""`RegistryClient.call`."""

_PROBLEM: Final = r"""\{errorType:['"](.*?)['"], description:['"](.*?)['"](?:, additionalInfo:['"](.*)['"])?\}"""


async def register(call: Call, subject: str, request: dict[str, Any]) -> Any:
    """Add a schema to a subject, and return the answer, which has its `id` and `version`. Raises RegistryError."""
    try:
        found = await call("POST", f"{_path(subject)}/versions", request)
    except RegistryError as error:
        if error.code is Code.INCOMPATIBLE_SCHEMA:
            with suppress(RegistryError):
                if problems := await incompatibilities(call, subject, request):
                    error.args = (f"The schema is not compatible with {subject}. {'. '.join(problems)}",)
        raise
    # Older registries answer with the id alone.
    return found if "version" in found else await call("POST", _path(subject), request)


async def incompatibilities(call: Call, subject: str, request: dict[str, Any]) -> list[str]:
    """Why the subject would refuse the schema. Empty if it would accept it. Raises RegistryError."""
    found = await call("POST", f"/compatibility{_path(subject)}/versions?verbose=true", request)
    return [] if found["is_compatible"] else list(explained(found.get("messages") or ["No reason was given"]))


def _path(subject: str) -> str:
    return f"/subjects/{quote(subject, safe='')}"


def explained(messages: Iterable[str]) -> Iterator[str]:
    """One line for each of the messages of a compatibility check. Those of an unknown form stay as they are."""
    for message in messages:
        if found := re.fullmatch(_PROBLEM, message, re.DOTALL):
            kind = found[1].replace("_", " ").lower()
            yield f"{found[2]}: {kind}" + (f" ({found[3]})" if found[3] else "")
        elif found := re.fullmatch(r"\{(oldSchemaVersion|compatibility): '?(\w+)'?\}", message):
            yield f"{'Compatibility level' if found[1] == 'compatibility' else 'Compared with version'}: {found[2]}"
        elif not message.startswith("{oldSchema:"):
            yield message
