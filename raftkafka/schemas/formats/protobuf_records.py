"""Protobuf records as JSON, and back. Layer 4.

The JSON follows Protobuf's mapping, but has the field names of the .proto, default values, and 64-bit integers as numbers.
"""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Mapping, MutableSequence
from contextlib import suppress
from io import BytesIO
from typing import Any

from avro.io import BinaryDecoder, BinaryEncoder  # message indexes are zigzag numbers, like Avro's
from google.protobuf import json_format
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.unknown_fields import UnknownFieldSet

from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.schemas.formats.records import Allowance, shown_float


class Codec:
    """Translates the records of one Protobuf schema. A record begins with the path of indexes that selects its message."""

    def __init__(self, schema: Any, message: str | None) -> None:
        self._pool = schema.pool
        self._types: dict[tuple[int, ...], Any] = {}
        self._index((), schema.descriptor.message_types_by_name.values())
        names = {path: each.full_name for path, each in self._types.items()}
        matches = [
            path for path, name in names.items() if message is None or f".{name}".endswith(f".{message.lstrip('.')}")
        ]
        if not matches:
            raise RegistryError(
                Code.BAD_REQUEST,
                f"The schema has no message {message or 'at all'}; it has: {', '.join(names.values())}",
            )
        self._path = min(matches, key=len)
        """The message that `write` encodes: the outermost one with the given name, or else the first."""

    def _index(self, path: tuple[int, ...], messages: Any) -> None:
        for at, each in enumerate(messages):
            if not each.GetOptions().map_entry:
                self._types[*path, at] = each
                self._index((*path, at), each.nested_types)

    def read(self, body: bytes) -> str:
        """The JSON of a record. Raises ValueError, or an error of the library."""
        stream = BytesIO(body)
        source = BinaryDecoder(stream)
        found = None
        with suppress(Exception):
            count = min(source.read_long(), 100)
            path = tuple(source.read_long() for _ in range(count))
            found = self._types[path or (0,)]  # An empty path is short for the first message.
        if found is None or body[0] & 1:  # an odd first byte is a negative count
            raise ValueError("their message indexes name no message")
        value = self._message(GetMessageClass(found).FromString(stream.read()), Allowance(len(body)))
        return json.dumps(value, ensure_ascii=False, separators=(",", ":"))

    def _message(self, message: Any, allowance: Allowance) -> Any:
        """The library's own conversion fails as a whole for one odd field, and hides unknown fields."""
        kind = message.DESCRIPTOR
        if kind.file.name == "google/protobuf/wrappers.proto":
            return self._value(kind.fields[0], message.value, allowance)
        if kind.file.package == "google.protobuf":
            # A time out of range, or an Any of an unknown type, is shown by its fields.
            with suppress(json_format.Error, ValueError, TypeError):
                return json_format.MessageToDict(message, preserving_proto_field_name=True, descriptor_pool=self._pool)
        present = [each for each in kind.fields if not each.has_presence or message.HasField(each.name)]
        fields = {each.name: (each, getattr(message, each.name)) for each in present}
        fields |= {f"[{each.full_name}]": (each, value) for each, value in message.ListFields() if each.is_extension}
        allowance.spend(sum(16 + len(name) for name in fields))
        shown = {name: self._value(field, value, allowance) for name, (field, value) in fields.items()}
        unknown = {each.field_number for each in UnknownFieldSet(message)}  # type: ignore[attr-defined]
        if unknown:
            shown["@unknown_fields"] = sorted(unknown)
        return shown

    def _value(self, field: Any, value: Any, allowance: Allowance) -> Any:
        """The JSON value of a field, or of one of its elements."""
        match value:
            case Message():
                return self._message(value, allowance)
            case Mapping():
                inner = field.message_type.fields_by_name["value"]
                return {key: self._value(inner, value[key], allowance) for key in sorted(value)}
            case MutableSequence():
                return [self._value(field, each, allowance) for each in value]
            case float():
                return shown_float(value, is_single=field.type == field.TYPE_FLOAT)
            case bytes():
                return b64encode(value).decode()
            case int() if field.enum_type is not None and value in field.enum_type.values_by_number:
                symbol = field.enum_type.values_by_number[value]
                allowance.spend(len(symbol.name))
                return symbol.name
        return value

    def write(self, text: str) -> bytes:
        """Encode a JSON document, after the path of its message."""
        message = GetMessageClass(self._types[self._path])()
        if not text.startswith("{") and message.DESCRIPTOR.file.package != "google.protobuf":
            raise ValueError("expected an object")  # the library takes an empty list or string for an empty message
        json_format.Parse(text, message, descriptor_pool=self._pool)
        stream = BytesIO()
        indexes = BinaryEncoder(stream)
        path = () if self._path == (0,) else self._path
        for each in (len(path), *path):
            indexes.write_long(each)
        return stream.getvalue() + bytes(message.SerializeToString())
