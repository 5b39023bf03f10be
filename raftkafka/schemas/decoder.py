"""The one decoder of keys, values and headers, for display, search, filters and export. Layer 4."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from raftkafka.model.frozen import frozen
from raftkafka.record.iterate import Record
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.sandbox import Sandbox

Format = Literal["text", "json", "avro", "protobuf", "json-schema", "bytes"]


@frozen
class Decoded:
    format: Format
    text: str | None
    """What a person reads: JSON without needless escapes, unless the format is `text`. None for `bytes`."""
    schema_id: int | None = None
    problem: str | None = None
    """Why the schema could not be applied. Bytes that name no schema have no problem."""


@frozen
class DecodedRecord:
    """None stands for null."""

    key: Decoded | None
    value: Decoded | None
    headers: tuple[tuple[str, Decoded | None], ...]


class Decoder:
    """Remembers schemas, so one decoder serves the rights of one caller."""

    def __init__(self, registry: RegistryClient, sandbox: Sandbox) -> None:
        self._registry = registry
        self._sandbox = sandbox

    async def decode(self, topic: str, records: Sequence[Record]) -> list[DecodedRecord]:
        """One result for each record. A record that cannot be decoded raises nothing and harms no other."""
        return [
            DecodedRecord(
                key=_plain(each.key),
                value=_plain(each.value),
                headers=tuple([(name, _plain(value)) for name, value in each.headers]),
            )
            for each in records
        ]


def _plain(content: bytes | None) -> Decoded | None:
    try:
        return None if content is None else Decoded(format="text", text=content.decode())
    except UnicodeDecodeError:
        return Decoded(format="bytes", text=None)
