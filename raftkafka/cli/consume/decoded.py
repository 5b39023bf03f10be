"""The output of `rk consume --decode`, documented in docs/reference/cli.md. Layer 5."""

from __future__ import annotations

import re
from base64 import b64encode
from collections.abc import Sequence
from typing import Any

from raftkafka.cli.consume.formats import Form, Lines, document, line_of
from raftkafka.cli.consume.transactions import Marking
from raftkafka.cli.json_text import json_text
from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.types import TopicPartition
from raftkafka.model.escaping import printable, without_controls
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import Decoded, DecodedRecord, Decoder


def decoded_lines(decoder: Decoder, consumer: Consumer, form: str, template: Form | None) -> Lines:
    marked = consumer.marked if isinstance(consumer, Marking) else {}

    def line(partition: TopicPartition, record: Record, found: DecodedRecord) -> bytes:
        mark = marked.pop((partition, record.offset), None)
        if form == "json":
            return _document(partition, record, found, mark).encode() + b"\n"
        prefix = b"" if mark is None else f"[{mark}] ".encode()
        pairs = zip(record.headers, found.headers, strict=True)
        shown = record._replace(
            key=_shown(record.key, found.key),
            value=(b"" if template else prefix) + _shown(record.value, found.value),
            headers=tuple([(printable(name), _shown(raw, each)) for (name, raw), (_, each) in pairs]),
        )
        return (prefix if template else b"") + line_of(form, template, partition, shown)

    async def lines(partition: TopicPartition, records: Sequence[Record]) -> list[bytes]:
        found = await decoder.decode(partition.topic, records)
        return [line(partition, *pair) for pair in zip(records, found, strict=True)]

    return lines


def _shown(raw: bytes | None, found: Decoded | None) -> bytes:
    if raw is None or found is None:
        return b""
    if found.text is None:
        return (
            f"[base64 {b64encode(raw).decode()}: {printable(found.problem or 'not text, and no schema id')}]".encode()
        )
    return (without_controls(found.text) if found.format == "text" else _one_line(found.text)).encode()


def _document(partition: TopicPartition, record: Record, found: DecodedRecord, mark: str | None) -> str:
    fields: dict[str, Any] = document(partition, record) | ({} if mark is None else {"transaction": mark})
    pairs = zip(fields.pop("headers"), found.headers, strict=True)
    headers = ",".join([_object(raw, value=each) + "}" for raw, (_, each) in pairs])
    return f'{_object(fields, key=found.key, value=found.value)},"headers":[{headers}]}}'


def _object(fields: dict[str, Any], **parts: Decoded | None) -> str:
    """A JSON object without its closing brace. Decoded JSON is inserted as text, so that no number is rounded."""
    inserted = ""
    for name, found in parts.items():
        if found is not None:
            facts = {"format": found.format, "schema_id": found.schema_id, "problem": found.problem}
            fields |= {f"{name}_{fact}": value for fact, value in facts.items() if value is not None}
            if found.text is not None:
                inserted += (
                    f',"{name}_decoded":{json_text(found.text) if found.format == "text" else _one_line(found.text)}'
                )
    return json_text(fields)[:-1] + inserted


def _one_line(text: str) -> str:
    """In JSON, line ends and tabs occur only between values, and non-ASCII characters only in strings."""
    return re.sub("[^ -~]+", lambda found: json_text(found[0])[1:-1], re.sub(r"[\t\r\n][\t\r\n ]*", "", text))
