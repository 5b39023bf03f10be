"""Calls a schema registry's REST API."""

from __future__ import annotations

from asyncio import create_task
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, Final
from urllib.parse import quote

from raftkafka.schemas.documents import SCHEMA, Json, checked, compact, decoded
from raftkafka.schemas.errors import Code, InvalidSchemaError, RegistryError
from raftkafka.schemas.limits import IMPORTS_MAX, SOURCE_MAX_CHARS
from raftkafka.schemas.parser import Source

_FOUND: Final = {
    "schema!": str,
    "schemaType": str,
    "id": int,
    **{key: SCHEMA[key] for key in ("references", "ruleSet")},
}

Transport = Callable[[str, str, bytes], Awaitable[tuple[int, bytes]]]
"""Takes a method, a target and a body, and returns a status and a body. `Admin.ask_registry` is one."""


class RegistryClient:
    """Sends JSON to a registry through a transport, and turns its refusals into errors."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def call(self, method: str, target: str, body: object = None) -> Any:
        """The JSON of the response. `target` is the encoded path with its query.

        Raises:
            RegistryError: the registry has refused.
            RaftKafkaError: it cannot be reached; ApiError with UNSUPPORTED_VERSION if the cluster has none.
        """
        encoded = b"" if body is None else compact(body).encode()
        status, content = await self._transport(method, target, encoded)
        with suppress(ValueError):
            if status < 300:
                return decoded(content) if content else None
        foreign = f"The answer to {method} {target} is not that of a schema registry (HTTP {status})"
        raise refusal_in(status, content) or RegistryError(Code.FAILED, foreign)

    async def source(self, target: str) -> tuple[int, Source]:
        """The id of the schema at `target`, which ends in `?` or `&`, and the schema with its references. Raises like `call`."""
        document, source = await self.document_and_source(target)
        return document.get("id", 0), source

    async def document_and_source(self, target: str) -> tuple[Json, Source]:
        """As `source`, with the schema's document in place of its id."""
        seen: set[tuple[str, str, int]] = set()
        imports: list[tuple[str, str]] = []
        size = 0

        async def visit(target: str) -> Json:
            nonlocal size
            try:
                found: Json = checked(await self.call("GET", f"{target}referenceFormat=qualified"), _FOUND, "answer")
            except ValueError as error:
                raise RegistryError(Code.FAILED, f"The registry has not sent a schema: {error}") from None
            size += len(found["schema"])
            if size > SOURCE_MAX_CHARS or len(seen) > IMPORTS_MAX:
                raise InvalidSchemaError("its references are too many or too large")
            for each in found.get("references", ()):
                key = (each["name"], each["subject"], each["version"])
                if key in seen:
                    continue
                seen.add(key)
                path = f"/subjects/{quote(each['subject'], safe='')}/versions/{each['version']}"
                # A task has its own stack, so a long chain of references cannot overflow it.
                referred = await create_task(visit(f"{path}?deleted=true&"))
                imports.append((each["name"], referred["schema"]))
            return found

        root = await visit(target)
        source = Source(type=root.get("schemaType", "AVRO"), text=root["schema"], imports=tuple(imports))
        return root, source


def refusal_in(status: int, content: bytes) -> RegistryError | None:
    """The refusal in a response, if a registry has written it. An error code that is unknown here gives way to the HTTP status."""
    with suppress(ValueError, LookupError, TypeError):
        answer = decoded(content)
        code = next(each for each in (answer["error_code"], status, Code.FAILED) if each in list(Code))
        return RegistryError(Code(code), str(answer["message"]))
    return None
