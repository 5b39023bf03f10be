"""The arguments of a request, checked as a handler reads them. Layer 4."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeVar

from starlette.datastructures import QueryParams

from raftkafka.registry.state import State
from raftkafka.registry.values import LATEST, context_of, qualified
from raftkafka.schemas.documents import Json, checked, decoded
from raftkafka.schemas.errors import Code, RegistryError

_Item = TypeVar("_Item")


@dataclass(frozen=True, slots=True, kw_only=True)
class Call:
    path: Mapping[str, str]
    query: QueryParams
    content: bytes

    @property
    def context(self) -> str:
        """From a URL that starts with /contexts/NAME."""
        return f":.{self.path['context'].strip(':').removeprefix('.')}:" if "context" in self.path else ""

    @property
    def scope(self) -> str:
        """The subject or context that the request names; empty if it names none."""
        return qualified(self.path.get("subject") or self.query.get("subject", ""), self.context)

    def subject(self, state: State) -> str:
        """The named subject, or its target if it is an alias."""
        alias = state.configs.get(self.scope, {}).get("alias")
        return qualified(alias, context_of(self.scope)) if alias else self.scope

    @property
    def version(self) -> int:
        text = self.path["version"]
        if text.lower() in ("latest", "-1"):
            return LATEST
        if re.fullmatch(r"[0-9]{1,10}", text) and 0 < int(text) < 1 << 31:
            return int(text)
        message = f"The specified version '{text}' is not a valid version id. Use 1 to 2^31-1, or \"latest\""
        raise RegistryError(Code.INVALID_VERSION, message)

    def flag(self, *names: str) -> bool:
        return any(self.query.get(name, "").lower() == "true" for name in names)

    def body(self, shape: Json) -> Json:
        if not self.content:
            raise RegistryError(Code.EMPTY_BODY, "The request needs a JSON body")
        try:
            return dict(checked(decoded(self.content), shape, "body"))
        except ValueError as error:
            raise RegistryError(Code.BAD_REQUEST, str(error)) from None

    def page(self, items: list[_Item]) -> list[_Item]:
        try:
            offset, limit = max(int(self.query.get("offset", 0)), 0), int(self.query.get("limit", -1))
        except ValueError:
            raise RegistryError(Code.BAD_REQUEST, "offset and limit must be integers") from None
        return items[offset : offset + limit if limit > 0 else None]
