"""Writes the JSON of one whole `Message` bit by bit, so that it never exists as one text. Pure; may pause."""

from __future__ import annotations

import base64
import codecs
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from raftkafka.client.consumer.marking import Mark
from raftkafka.console.api.contents import SHOWN_BYTES_MAX, content
from raftkafka.console.api.pieces import encode
from raftkafka.console.api.schema import as_json
from raftkafka.model.slices import sliced
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import Decoded, DecodedRecord

_BLOCK: Final = 48 << 10
"""Bytes or characters. A multiple of three needs no padding in base64."""


def whole_message(
    partition: int, record: Record, decoded: DecodedRecord, mark: Mark | None, unread: int
) -> Iterator[str]:
    """`unread` counts the headers that `record` lacks."""
    yield f'{{"partition":{partition},"offset":{record.offset},"timestamp_ms":{record.timestamp_ms},"key":'
    yield from _part(record.key, decoded.key)
    yield ',"value":'
    yield from _part(record.value, decoded.value)
    yield ',"headers":['
    for at, ((name, raw), (_, value)) in enumerate(zip(record.headers, decoded.headers, strict=True)):
        yield f"{',' if at else ''}[{encode(name)},"
        yield from _part(raw, value)
        yield "]"
    yield f'],"transaction":{encode(mark)},"headers_omitted":{unread},"delivery":null}}'


def _part(raw: bytes | None, decoded: Decoded | None) -> Iterator[str]:
    text = "" if decoded is None else decoded.text or ""
    if raw is None or max(len(raw), len(text)) <= SHOWN_BYTES_MAX:
        yield encode(as_json(content(raw, None, decoded)))
        return
    if _is_text(raw):
        yield '{"text":'
        yield from _string(codecs.iterdecode(_blocks(raw), "utf-8"))
    else:
        yield '{"base64":'
        yield from _string(base64.b64encode(each).decode() for each in _blocks(raw))
    yield f',"size":{len(raw)},"truncated":false,"decoded":'
    # The other fields of the decoded form do not depend on its text.
    outline = content(b"", None, replace(decoded, text="") if decoded is not None and text else decoded)
    assert outline is not None
    fields = as_json(outline.decoded)
    if isinstance(fields, dict) and fields.pop("text") is not None:
        yield encode(fields)[:-1] + ',"text":'
        blocks = (text[at : at + _BLOCK] for at in range(0, len(text), _BLOCK))
        yield from _string(each.encode(errors="backslashreplace").decode() for each in blocks)
        yield "}"
    else:
        yield encode(as_json(outline.decoded))
    yield "}"


def _is_text(raw: bytes) -> bool:
    try:
        for _ in sliced(codecs.iterdecode(_blocks(raw), "utf-8")):
            pass
    except UnicodeDecodeError:
        return False
    return True


def _blocks(raw: bytes) -> Iterator[bytes]:
    return (raw[at : at + _BLOCK] for at in range(0, len(raw), _BLOCK))


def _string(parts: Iterable[str]) -> Iterator[str]:
    yield '"'
    yield from (encode(each)[1:-1] for each in parts)
    yield '"'
