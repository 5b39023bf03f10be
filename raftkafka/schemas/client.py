"""Calls a schema registry's REST API. Layer 4."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from raftkafka.schemas.documents import compact, decoded
from raftkafka.schemas.errors import Code, RegistryError

Transport = Callable[[str, str, bytes], Awaitable[tuple[int, bytes]]]
"""Takes a method, a target and a body, and returns a status and a body. `Admin.ask_registry` is one."""


class RegistryClient:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def call(self, method: str, target: str, body: object = None) -> Any:
        """The JSON of the response. `target` is the encoded path with its query.

        Raises:
            RegistryError: the registry has refused.
            RaftKafkaError: it cannot be reached; ApiError with UNSUPPORTED_VERSION if the cluster has none.
        """
        status, content = await self._transport(method, target, b"" if body is None else compact(body).encode())
        with suppress(ValueError, LookupError, TypeError):
            answer = decoded(content) if content else None
            if status < 300:
                return answer
            code = answer["error_code"]  # type: ignore[index]
            raise RegistryError(Code(code) if code in list(Code) else Code.FAILED, str(answer["message"]))  # type: ignore[index]
        raise RegistryError(
            Code.FAILED, f"The answer to {method} {target} is not that of a schema registry (HTTP {status})"
        )
