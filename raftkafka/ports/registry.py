"""A schema registry as the broker sees it, and the rights of its callers. Pure."""

from __future__ import annotations

from typing import Protocol

from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.rights import AclOperation


class SubjectRights(Protocol):
    """The rights of one caller. The empty subject stands for the registry as a whole."""

    @property
    def user(self) -> str: ...

    @property
    def host(self) -> str: ...

    def may(self, operation: AclOperation, subject: str) -> bool:
        """Check without writing to the audit log. Used to filter lists."""
        ...

    def admits(self, operation: AclOperation, subject: str) -> bool:
        """Like `may`, but a refusal is written to the audit log."""
        ...

    def note_change(self) -> None:
        """Write to the audit log that the request has changed the registry."""
        ...


class Registry(Protocol):
    async def answer(self, request: AskRegistry, rights: SubjectRights) -> AskRegistryResponse:
        """A refused request gets a status and a body like any other."""
        ...


class SchemaCheck(Protocol):
    """Finds the schemas of another cluster's `_schemas` that this node cannot parse. It serves one check of a link."""

    def add(self, offset: int, key: bytes | None, value: bytes | None) -> None:
        """Take the next record. Raises ApiError if the records are too large to keep. May pause."""
        ...

    async def parse(self) -> None:
        """Parse the schemas, after the last record. It may be cancelled at any time."""
        ...

    def findings(self, most: int) -> list[str]:
        """At most `most` sentences: what `parse` has found so far, and what it has left out."""
        ...
