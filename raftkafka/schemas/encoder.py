"""Turns JSON into keys or values in Confluent's wire format, as the inverse of `schemas.decoder`. Layer 4."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Self
from urllib.parse import quote

from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.sandbox import Sandbox
from raftkafka.schemas.translation import translated


class Encoder:
    def __init__(self, sandbox: Sandbox, schema_id: int, how: object) -> None:
        self._sandbox, self.schema_id, self._how = sandbox, schema_id, how

    @classmethod
    async def of(
        cls,
        registry: RegistryClient,
        sandbox: Sandbox,
        subject: str,
        version: int | str = "latest",
        message: str | None = None,
    ) -> Self:
        """`message` names a Protobuf message; the default is the first. Raises like `RegistryClient.call`."""
        number, source = await registry.source(f"/subjects/{quote(subject, '')}/versions/{quote(str(version), '')}?")
        await sandbox.run("records:write", (source, message), [])
        return cls(sandbox, number, (source, message))

    async def encode(self, documents: Sequence[bytes]) -> list[bytes | str]:
        """For each JSON text, its bytes with the prefix, or one line that says why it does not fit the schema."""
        prefix = self.schema_id.to_bytes(5)
        results = translated(self._sandbox, "records:write", self._how, documents)
        return [each if isinstance(each, str) else prefix + each async for each in results]
