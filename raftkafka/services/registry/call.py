"""One request: its arguments and ACLs, checked as a handler reads them, and the records that it proposes."""

from __future__ import annotations

import json
import re
from collections.abc import Generator, Mapping
from dataclasses import dataclass, field
from types import coroutine
from typing import Any, Final

from starlette.datastructures import QueryParams

from raftkafka.model.rights import AclOperation
from raftkafka.ports.registry import SubjectRights
from raftkafka.schemas.documents import Json, checked, decoded, measured
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry.records import Record
from raftkafka.services.registry.state import State
from raftkafka.services.registry.values import LATEST, NUMBERS_END, Version, context_of, qualified

NAME_MAX: Final = 16_384
"""The characters of a subject, and of a path with its query."""
STRINGS_MAX: Final = 4_000_000
"""The characters in all strings of a body."""
SYNTAX_MAX: Final = 40_000
"""The characters of a body outside of its strings. They bound the number of values, and the digits of numbers."""


@dataclass(slots=True, kw_only=True)
class Call:
    """One run of a handler. The handler reads the request through it, and leaves its changes in it."""

    path: Mapping[str, str]
    """The parameters in the path, by their names in `routes`."""
    query: QueryParams
    content: bytes
    """The body, not yet parsed."""
    rights: SubjectRights
    records: list[Record] = field(default_factory=list)
    """The proposed records. They are written only if the whole request succeeds, and the state does not show them."""
    added: list[Version] = field(default_factory=list)
    """The new versions among `records`."""
    is_lasting: bool = False
    """The handler sets this if no later registration can change its response."""

    @coroutine
    def ask(self, task: str, *arguments: object) -> Generator[Any, Any, Any]:
        """Hand a task of `Parser.ask` to `decision`, which awaits the answer outside of the handler's slices."""
        return (yield task, *arguments)

    def require(self, subject: str, operation: AclOperation, *others: AclOperation) -> None:
        """Refuse the request unless the caller's ACLs allow `operation`, or any of `others`, on the subject."""
        if len(subject) > NAME_MAX:
            raise RegistryError(Code.INVALID_SUBJECT, f"A subject may have at most {NAME_MAX} characters")
        # `admits` audits a denial, so it comes last.
        if any(self.rights.may(each, subject) for each in others):
            return
        if not self.rights.admits(operation, subject):
            raise self.denial(operation, f"subject '{subject}'" if subject else "the registry")

    def denial(self, operation: AclOperation, what: str) -> RegistryError:
        return RegistryError(
            Code.FORBIDDEN, f"User '{self.rights.user}' is denied operation {operation.name} on {what}"
        )

    @property
    def context(self) -> str:
        """The prefix of the context, such as ":.NAME:", if the URL starts with /contexts/NAME. Otherwise empty."""
        if "context" not in self.path:
            return ""
        name = self.path["context"].strip(":").removeprefix(".")
        return f":.{name}:"

    @property
    def scope(self) -> str:
        """The subject or context that the request names; empty if it names none."""
        return qualified(self.path.get("subject") or self.query.get("subject", ""), self.context)

    def subject(self, state: State, *operations: AclOperation) -> str:
        """The named subject, or its target if it is an alias. The caller needs one of `operations` on both."""
        named = self.scope
        alias = state.configs.get(named, {}).get("alias")
        subject = qualified(alias, context_of(named)) if alias else named
        if operations:
            self.require(named, *operations)
            if subject != named:
                self.require(subject, *operations)
        return subject

    @property
    def version(self) -> int:
        """The version number in the path, or LATEST."""
        text = self.path["version"]
        if text.lower() in ("latest", "-1"):
            return LATEST
        if re.fullmatch(r"[0-9]{1,10}", text) and 0 < int(text) < NUMBERS_END:
            return int(text)
        message = f"The specified version '{text}' is not a valid version id. Use 1 to 2^31-1, or \"latest\""
        raise RegistryError(Code.INVALID_VERSION, message)

    def flag(self, *names: str) -> bool:
        """Whether the query sets any of these parameters to true."""
        return any(self.query.get(name, "").lower() == "true" for name in names)

    def body(self, shape: Json) -> Json:
        """The parsed body, which must have this shape of `schemas.documents`. May pause."""
        if not self.content:
            raise RegistryError(Code.EMPTY_BODY, "The request needs a JSON body")
        try:
            text = self.content.decode(json.detect_encoding(self.content))
            # The JSON parser cannot pause, so the body is measured first.
            strings, syntax = measured(text)
            if strings > STRINGS_MAX or syntax > SYNTAX_MAX:
                message = f"The request has over {STRINGS_MAX} characters in strings, or {SYNTAX_MAX} outside of them"
                raise RegistryError(Code.SCHEMA_TOO_LARGE, message)
            return dict(checked(decoded(text), shape, "body"))
        except ValueError as error:
            raise RegistryError(Code.BAD_REQUEST, str(error)) from None

    def page[Item](self, items: list[Item]) -> list[Item]:
        """The items that the query's `offset` and `limit` select."""
        try:
            offset = max(int(self.query.get("offset", 0)), 0)
            limit = int(self.query.get("limit", -1))
        except ValueError:
            raise RegistryError(Code.BAD_REQUEST, "offset and limit must be integers") from None
        if limit <= 0:
            return items[offset:]
        return items[offset : offset + limit]
