"""Turns JSON into keys or values in Confluent's wire format, as the inverse of `schemas.decoder`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol
from urllib.parse import quote

from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.documents import Json
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.schemas.naming import with_message
from raftkafka.schemas.parser import Source
from raftkafka.schemas.sandbox import Sandbox
from raftkafka.schemas.translation import translated

Origin = str | int | None
"""What the decoder has told about a Protobuf record: its message, or the id of its schema if that has only one."""


class Encoder(Protocol):
    async def __call__(self, documents: Sequence[bytes], origins: Sequence[Origin] = (), /) -> list[bytes | str]:
        """For each JSON text, its bytes with the prefix, or one line that says why it does not fit the schema.

        `origins` is empty, or has an entry for each text. Only a Protobuf schema uses it.
        """


async def encoder_of(
    registry: RegistryClient, sandbox: Sandbox, subject: str, version: int | None = None, message: str | None = None
) -> Encoder:
    """The defaults are the latest version, and the first message of a Protobuf schema. Raises like `RegistryClient.call`."""
    found, source = await registry.document_and_source(
        f"/subjects/{quote(subject, '')}/versions/{version or 'latest'}?"
    )
    _check_no_transform(subject, found.get("ruleSet", {}))
    number: int = found.get("id", 0)
    await sandbox.run("records:write", (source, message), [])  # an unusable schema fails once, not for each record
    messages: dict[int, str | None] = {number: None}
    """The message for the records of each schema id. None stands for the default."""

    async def named(document: bytes, origin: Origin) -> bytes:
        if isinstance(origin, int):
            if message is None and origin not in messages:
                messages[origin] = await _only_message(registry, sandbox, subject, origin, source)
            origin = messages.get(origin)
        # Latin-1 passes every byte on, so that the codec is the one to judge the text.
        return document if origin is None else with_message(document.decode("latin-1"), origin).encode("latin-1")

    async def encode(documents: Sequence[bytes], origins: Sequence[Origin] = (), /) -> list[bytes | str]:
        if origins and source.type == "PROTOBUF":
            documents = [await named(*each) for each in zip(documents, origins, strict=True)]
        results = translated(sandbox, "records:write", (source, message), documents)
        return [each if isinstance(each, str) else number.to_bytes(5) + each async for each in results]

    return encode


def _check_no_transform(subject: str, rule_set: Json) -> None:
    """No rule runs here, so a field that the contract encrypts or masks would be written in the clear."""
    for rule in [*rule_set.get("domainRules", ()), *rule_set.get("encodingRules", ())]:
        if rule.get("kind") != "CONDITION" and rule.get("mode") != "READ" and not rule.get("disabled"):
            raise RegistryError(
                Code.NOT_PERMITTED,
                f"The rule {rule.get('name')!r} of {subject} changes each record that is written, as by encrypting it. "
                "Write with a serializer that runs the rules",
            )


async def _only_message(
    registry: RegistryClient, sandbox: Sandbox, subject: str, schema_id: int, target: Source
) -> str | None:
    """The one message of a record's schema, if `target` has it. A later version may have put another one before it."""
    try:
        _, origin = await registry.source(f"/schemas/ids/{schema_id}?subject={quote(subject, '')}&")
        found: str | None = (
            await sandbox.run("records:only_message", origin, target) if origin.type == target.type else None
        )
    except RegistryError as error:
        if error.code.status >= 500 or error.code.status == 429:
            raise
        return None  # The record may come from another registry.
    return found
