"""The output of `rk consume --decode`, documented in docs/reference/cli-json.md.

Outside JSON, text has its control characters escaped, and what cannot be decoded is `[base64 BYTES: REASON]`. The prefix
`[aborted]` or `[open]` tells the state of a transaction at the time of reading. An unknown schema id does not fail the command.
"""

from __future__ import annotations

import re
from base64 import b64encode
from collections.abc import Callable, Sequence
from typing import Any

from raftkafka.cli.commands.consume.formats import FORMS, Form, MarkedRecord, document, json_line
from raftkafka.client.types import TopicPartition
from raftkafka.model.escaping import printable, without_controls
from raftkafka.operations.terminal.json_text import json_text
from raftkafka.operations.terminal.output import say
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import Decoded, DecodedRecord, Decoder
from raftkafka.schemas.naming import with_message


async def decoded_lines(
    decoder: Decoder,
    form: Form,
    partition: TopicPartition,
    records: Sequence[Record],
    warn: Callable[[str], None] = say,
    on_registry_failure: Callable[[str], None] = say,
) -> list[bytes]:
    """The output of each record. `warn` gets the problem of each part that is shown despite one.

    `on_registry_failure` gets the problem of each record that is not decoded because the registry has failed.
    """
    found = await decoder.decode(partition.topic, records)
    for record in found:
        if failed := [part for part in (record.key, record.value) if part is not None and part.registry_failed]:
            on_registry_failure(failed[-1].problem or "")
        for part in (record.key, record.value):
            if part is not None and part.text is not None and part.problem is not None:
                warn(part.problem)
    pairs = zip(records, found, strict=True)
    return [_document(partition, *each) if form is json_line else _line(form, partition, *each) for each in pairs]


def _line(form: Form, partition: TopicPartition, record: Record, found: DecodedRecord) -> bytes:
    """The mark of a transaction precedes the value, or the whole of a template."""
    mark = f"[{record.transaction}] ".encode() if isinstance(record, MarkedRecord) else b""
    pairs = zip(record.headers, found.headers, strict=True)
    headers = tuple([(printable(name), _shown(raw, each)) for (name, raw), (_, each) in pairs])
    shown, value = (
        record._replace(key=_shown(record.key, found.key), headers=headers),
        _shown(record.value, found.value),
    )
    if form in FORMS.values():
        return form(partition, shown._replace(value=mark + value))
    return mark + form(partition, shown._replace(value=value))


def _shown(raw: bytes | None, found: Decoded | None) -> bytes:
    if raw is None or found is None:
        return b""
    if found.text is None:
        return (
            f"[base64 {b64encode(raw).decode()}: {printable(found.problem or 'not text, and no schema id')}]".encode()
        )
    if found.format == "text":
        return without_controls(found.text).encode()
    if found.needs_message and found.message is not None:
        return _one_line(with_message(found.text, found.message)).encode()
    return _one_line(found.text).encode()


def _document(partition: TopicPartition, record: Record, found: DecodedRecord) -> bytes:
    fields = document(partition, record)
    pairs = zip(fields.pop("headers"), found.headers, strict=True)
    headers = ",".join([_object(raw, value=each) + "}" for raw, (_, each) in pairs])
    return f'{_object(fields, key=found.key, value=found.value)},"headers":[{headers}]}}\n'.encode()


def _object(fields: dict[str, Any], **parts: Decoded | None) -> str:
    """A JSON object without its closing brace. Decoded JSON is inserted as text, so that no number is rounded."""
    inserted = ""
    for name, found in parts.items():
        if found is not None:
            facts = {
                "format": found.format,
                "schema_id": found.schema_id,
                "message": found.message,
                "problem": found.problem,
            }
            fields |= {f"{name}_{fact}": value for fact, value in facts.items() if value is not None}
            if found.text is not None:
                inserted += (
                    f',"{name}_decoded":{json_text(found.text) if found.format == "text" else _one_line(found.text)}'
                )
    return json_text(fields)[:-1] + inserted


def _one_line(text: str) -> str:
    """In JSON, line ends and tabs occur only between values, and non-ASCII characters only in strings."""
    return re.sub("[^ -~]+", lambda found: json_text(found[0])[1:-1], re.sub(r"[\t\r\n][\t\r\n ]*", "", text))
