"""Protobuf records as JSON, and back. Layer 4.

The JSON follows Protobuf's mapping, but has the field names of the .proto, default values, and 64-bit integers as numbers.
"""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from contextlib import suppress
from decimal import Decimal
from io import BytesIO
from json.encoder import encode_basestring
from typing import Any

from avro.io import BinaryDecoder, BinaryEncoder  # message indexes are zigzag numbers, like Avro's
from google.protobuf import json_format
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.unknown_fields import UnknownFieldSet

from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.schemas.formats.records import Allowance, exact_float, float_text


class Codec:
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

    def _index(self, path: tuple[int, ...], messages: Any) -> None:
        for at, each in enumerate(messages):
            if not each.GetOptions().map_entry:
                self._types[*path, at] = each
                self._index((*path, at), each.nested_types)

    def read(self, body: bytes) -> str:
        source, found = BinaryDecoder(stream := BytesIO(body)), None
        with suppress(Exception):
            found = self._types[tuple(source.read_long() for _ in range(min(source.read_long(), 100))) or (0,)]
        if found is None or body[0] & 1:  # an odd first byte is a negative count
            raise ValueError("their message indexes name no message")
        return self._message(GetMessageClass(found).FromString(stream.read()), Allowance(len(body)))

    def _message(self, message: Any, allowance: Allowance) -> str:
        kind = message.DESCRIPTOR
        if kind.file.name == "google/protobuf/wrappers.proto":
            return self._value(kind.fields[0], message.value, allowance)
        if kind.file.package == "google.protobuf":
            # A time out of range, or an Any of an unknown type, is shown by its fields.
            with suppress(json_format.Error, ValueError, TypeError):
                value = json_format.MessageToDict(message, preserving_proto_field_name=True, descriptor_pool=self._pool)
                return json.dumps(value, ensure_ascii=False, separators=(",", ":"))
        items = []
        fields = [
            (each, getattr(message, each.name))
            for each in kind.fields
            if not each.has_presence or message.HasField(each.name)
        ]
        for field, value in fields + [each for each in message.ListFields() if each[0].is_extension]:
            allowance.spend(16 + len(field.name))
            if field.message_type is not None and field.message_type.GetOptions().map_entry:
                inner = field.message_type.fields_by_name["value"]
                keys = {
                    key: encode_basestring(key if isinstance(key, str) else json.dumps(key)) for key in sorted(value)
                }
                text = (
                    "{"
                    + ",".join(f"{name}:{self._value(inner, value[key], allowance)}" for key, name in keys.items())
                    + "}"
                )
            elif hasattr(value, "extend") and not hasattr(value, "DESCRIPTOR"):
                text = f"[{','.join(self._value(field, each, allowance) for each in value)}]"
            else:
                text = self._value(field, value, allowance)
            items.append(f'"[{field.full_name}]":{text}' if field.is_extension else f'"{field.name}":{text}')
        if unknown := {each.field_number for each in UnknownFieldSet(message)}:  # type: ignore[attr-defined]
            items.append(f'"@unknown_fields":{json.dumps(sorted(unknown), separators=(",", ":"))}')
        return f"{{{','.join(items)}}}"

    def _value(self, field: Any, value: Any, allowance: Allowance) -> str:
        if isinstance(value, str):
            return encode_basestring(value)
        if field.message_type is not None:
            return self._message(value, allowance)
        if field.enum_type is not None and (symbol := field.enum_type.values_by_number.get(value)):
            allowance.spend(len(symbol.name))
            return f'"{symbol.name}"'
        if isinstance(value, float):
            return float_text(value, is_single=field.type == field.TYPE_FLOAT)
        return f'"{b64encode(value).decode()}"' if isinstance(value, bytes) else str(value).lower()

    def write(self, value: Any) -> bytes:
        message = GetMessageClass(self._types[self._path])()
        json_format.ParseDict(_exact(value, message.DESCRIPTOR, None, "$"), message, descriptor_pool=self._pool)
        indexes = BinaryEncoder(stream := BytesIO())
        for each in (0,) if self._path == (0,) else (len(self._path), *self._path):
            indexes.write_long(each)
        return stream.getvalue() + bytes(message.SerializeToString())


def _exact(value: Any, kind: Any, field: Any, path: str) -> Any:
    """The value for the library's parser, which would round numbers and skip what is not base64. Raises ValueError."""
    if isinstance(value, list) and (field is not None or kind is None or kind.file.package == "google.protobuf"):
        return [_exact(each, kind, field, f"{path}[{at}]") for at, each in enumerate(value)]
    if kind is not None and kind.file.package == "google.protobuf":
        kind, field = None, kind.fields[0] if kind.file.name.endswith("/wrappers.proto") else None
    if isinstance(value, dict):
        fields = {} if kind is None else {name: each for each in kind.fields for name in (each.json_name, each.name)}
        is_map = kind is not None and kind.GetOptions().map_entry
        inner = {key: fields.get("value" if is_map else key) for key in value}
        if kind is not None and (unknown := [key for key in value if inner[key] is None and not key.startswith("[")]):
            raise ValueError(f"{path}.{unknown[0]}: the schema has no such field")
        if twice := [each.name for key, each in inner.items() if each and not is_map and key != each.name in value]:
            raise ValueError(f"{path}.{twice[0]}: the field appears twice")
        return {
            key: _exact(value[key], each and each.message_type, each, f"{path}.{key}") for key, each in inner.items()
        }
    try:
        if kind is not None and (value is not None or field is None):
            raise ValueError("expected an object")
        if field is not None and field.type == field.TYPE_BYTES and isinstance(value, str):
            b64decode(value.rstrip("=") + "=" * (-len(value.rstrip("=")) % 4), b"-_", validate=True)
        is_float = field is not None and field.type in (field.TYPE_FLOAT, field.TYPE_DOUBLE)
        if (is_float and type(value) in (int, bool)) or (isinstance(value, Decimal) and (is_float or field is None)):
            return exact_float(value, is_single=is_float and field.type == field.TYPE_FLOAT)
        is_fraction = isinstance(value, Decimal) and (value.adjusted() > 20 or value != int(value))
        if is_fraction or (isinstance(value, bool) and field is not None and field.enum_type is not None):
            raise ValueError(f"{value} does not fit the field's type")
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None
    return int(value) if isinstance(value, Decimal) else value
