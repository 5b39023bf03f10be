"""Shows a Protobuf message as JSON, from which `protobuf_values` builds the same message or none.

The JSON follows Protobuf's mapping, but has the field names of the .proto, default values, and 64-bit integers as numbers.
"""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Mapping, MutableSequence
from contextlib import suppress
from typing import Any

from google.protobuf import json_format
from google.protobuf.message import DecodeError, EncodeError, Message
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.unknown_fields import UnknownFieldSet

from raftkafka.schemas.formats.protobuf_syntax import as_written
from raftkafka.schemas.formats.protobuf_values import BY_FIELDS, FREE_FORM, UNKNOWN_FIELDS, Filler, is_wrapper, value_of
from raftkafka.schemas.formats.records import Allowance, shown_float


class Shower:
    """Gives the JSON value of one record. `has_unknown_fields` tells afterwards whether it has any, at any depth."""

    def __init__(self, pool: Any, filler: Filler, allowance: Allowance) -> None:
        self._pool = pool
        self._filler = filler
        self._allowance = allowance
        self.has_unknown_fields = False

    def message(self, message: Any) -> Any:
        """The library's own conversion fails as a whole for one odd field, and hides unknown fields."""
        kind = message.DESCRIPTOR
        unknown = {each.field_number for each in UnknownFieldSet(message)}  # type: ignore[attr-defined]
        if is_wrapper(kind) and not unknown:
            return self._value(kind.fields[0], message.value)
        if kind.file.package == "google.protobuf":
            # What this form would change is shown by its fields: a time out of range, or an Any of an unknown type.
            with suppress(json_format.Error, DecodeError, EncodeError, ValueError, TypeError, OverflowError):
                usual = json_format.MessageToDict(message, preserving_proto_field_name=True, descriptor_pool=self._pool)
                if self._content(self._filler.message(kind, value_of(json.dumps(usual)))) == self._content(message):
                    return usual
        present = [each for each in kind.fields if not each.has_presence or message.HasField(each.name)]
        fields = {each.name: (each, getattr(message, each.name)) for each in present}
        fields |= {f"[{each.full_name}]": (each, value) for each, value in message.ListFields() if each.is_extension}
        self._allowance.spend(sum(16 + len(name) for name in fields))
        shown = {as_written(name): self._value(field, value) for name, (field, value) in fields.items()}
        if unknown:
            shown[UNKNOWN_FIELDS] = sorted(unknown)
            self.has_unknown_fields = True
        return {BY_FIELDS: shown} if kind.full_name in FREE_FORM else shown

    def _content(self, message: Any) -> object:
        """Equal for equal messages. The bytes in an Any may have their fields and map entries in any order."""
        if message.DESCRIPTOR.full_name != "google.protobuf.Any" or not message.type_url:
            return message.SerializeToString(deterministic=True)
        kind = self._pool.FindMessageTypeByName(message.type_url.rpartition("/")[2])
        packed = GetMessageClass(kind).FromString(message.value)
        return message.type_url, len(UnknownFieldSet(message)), self._content(packed)

    def _value(self, field: Any, value: Any) -> Any:
        """The JSON value of a field, or of one of its elements."""
        match value:
            case Message():
                return self.message(value)
            case Mapping():
                inner = field.message_type.fields_by_number[2]
                return {key: self._value(inner, value[key]) for key in sorted(value)}
            case MutableSequence():
                return [self._value(field, each) for each in value]
            case float():
                return shown_float(value, is_single=field.type == field.TYPE_FLOAT)
            case bytes():
                # proto2 does not check its strings, and the library gives bytes for one that is not UTF-8.
                encoded = b64encode(value).decode()
                return {"@base64": encoded} if field.type == field.TYPE_STRING else encoded
            case int() if field.enum_type is not None and value in field.enum_type.values_by_number:
                symbol = field.enum_type.values_by_number[value]
                self._allowance.spend(len(symbol.name))
                return as_written(symbol.name) or value
        return value
