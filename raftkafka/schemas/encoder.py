"""Turns JSON into keys or values in Confluent's wire format, as the inverse of `schemas.decoder`. Layer 4."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from urllib.parse import quote

from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.sandbox import Sandbox
from raftkafka.schemas.translation import translated

Encoder = Callable[[Sequence[bytes]], Awaitable[list[bytes | str]]]
"""For each JSON text, gives its bytes with the prefix, or one line that says why it does not fit the schema."""


async def encoder_of(
    registry: RegistryClient, sandbox: Sandbox, subject: str, version: int | None = None, message: str | None = None
) -> Encoder:
    """The defaults are the latest version, and the first message of a Protobuf schema. Raises like `RegistryClient.call`."""
    number, source = await registry.source(f"/subjects/{quote(subject, '')}/versions/{version or 'latest'}?")
    await sandbox.run("records:write", (source, message), [])  # an unusable schema fails once, not for each record

    async def encode(documents: Sequence[bytes]) -> list[bytes | str]:
        results = translated(sandbox, "records:write", (source, message), documents)
        return [each if isinstance(each, str) else number.to_bytes(5) + each async for each in results]

    return encode
