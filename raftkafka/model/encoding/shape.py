"""From the annotations of a value class to its form in CBOR: an array of its fields in their order.

Invariant: what `decode` returns has the declared type and range, everything else is a ProtocolError.
Sizes need no check of their own here: a body was bounded in bytes before it was decoded, and an element takes one or more.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from dataclasses import fields as dataclass_fields
from enum import IntEnum
from types import NoneType, UnionType
from typing import Annotated, Any, Final, NoReturn, Union, get_args, get_origin, get_type_hints

from raftkafka.model.encoding import fields
from raftkafka.model.encoding.fields import RANGES, Length, Range
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.model.ids import GroupId, MemberId
from raftkafka.model.slices import sliced_rows

UUID_BYTES: Final = fields.UUID.size
STRING_MAX_CHARS: Final = 32_767


def malformed(what: str) -> NoReturn:
    raise ProtocolError(f"malformed message: {what}")


@dataclass(frozen=True, slots=True)
class Field:
    """How one field is written and read. `text` is its name in docs/reference/protocol-apis.md."""

    text: str
    encode: Callable[[Any], Any]
    decode: Callable[[object], Any]


def _same(value: Any) -> Any:
    return value


def _integer(range_: Range) -> Field:
    name, low, high = range_

    def decode(value: object) -> int:
        if type(value) is not int or not low <= value <= high:
            malformed(f"expected {name}")
        return value

    return Field(name, int, decode)


def _enumeration(kind: type[IntEnum]) -> Field:
    known = {int(each): each for each in kind}

    def decode(value: object) -> IntEnum:
        if type(value) is not int or value not in known:
            malformed(f"expected a {kind.__name__}")
        return known[value]

    return Field("int8", int, decode)


def _decode_bool(value: object) -> bool:
    if type(value) is not bool:
        malformed("expected bool")
    return value


def _decode_string(value: object) -> str:
    if type(value) is not str or len(value) > STRING_MAX_CHARS:
        malformed("expected string")
    return value


def _decode_bytes(value: object) -> bytes:
    if type(value) is not bytes:
        malformed("expected bytes")
    return value


def _fixed(length: Length) -> Field:
    name, size = length

    def decode(value: object) -> bytes:
        if type(value) is not bytes or len(value) != size:
            malformed(f"expected {name}")
        return value

    return Field(name, bytes, decode)


_ERRORS: Final[dict[int, ErrorCode]] = {int(code): code for code in ErrorCode}


def decode_error(value: object) -> ErrorCode:
    """A code that this version does not know (a newer peer's) reads as UNKNOWN_SERVER_ERROR."""
    if type(value) is not int or not -(1 << 15) <= value < 1 << 15:
        malformed("expected error code")
    return _ERRORS.get(value, ErrorCode.UNKNOWN_SERVER_ERROR)


BOOL: Final = Field("bool", bool, _decode_bool)
STRING: Final = Field("string", _same, _decode_string)
BYTES: Final = Field("bytes", bytes, _decode_bytes)
ERROR: Final = Field("error", int, decode_error)
INT64: Final = _integer(fields.INT64)
COUNT: Final = _integer(fields.COUNT)
ID: Final = _integer(fields.ID)
OFFSET: Final = _integer(fields.OFFSET)
UUID: Final = _fixed(fields.UUID)


def _decode_float(value: object) -> float:
    if type(value) is not float or not math.isfinite(value):
        malformed("expected float64")
    return value


def _decode_any_float(value: object) -> float:
    if type(value) is not float:
        malformed("expected float64")
    return value


FLOAT64: Final = Field("float64", float, _decode_float)
"""A finite number."""
_ANY_FLOAT: Final = Field("float64", float, _decode_any_float)


def _decode_stored_integer(value: object) -> int:
    if type(value) is not int:
        malformed("expected int64")
    _, low, high = fields.INT64
    return low if value < low else min(value, high)


def _decode_stored_string(value: object) -> str:
    if type(value) is not str:
        malformed("expected string")
    return value[:STRING_MAX_CHARS]


_STORED_INTEGER: Final = Field("int64", int, _decode_stored_integer)
_STORED: Final[dict[Field, Field]] = {FLOAT64: _ANY_FLOAT, STRING: Field("string", _same, _decode_stored_string)}


def _message(field: Field) -> Field:
    """An error message may quote the longest string of a request, so it is cut to fit."""
    return Field(field.text, lambda text: text and fitted(text), field.decode)


def nullable(field: Field) -> Field:
    return Field(
        f"{field.text} or null",
        lambda value: None if value is None else field.encode(value),
        lambda value: None if value is None else field.decode(value),
    )


def array(field: Field) -> Field:
    encode_one, decode_one = field.encode, field.decode

    def encode(values: Any) -> list[Any]:
        return [encode_one(value) for value in sliced_rows(values)]

    def decode(value: object) -> tuple[Any, ...]:
        if type(value) is not list:
            malformed(f"expected array of {field.text}")
        return tuple([decode_one(item) for item in sliced_rows(value)])

    return Field(f"array of {field.text}", encode, decode)


def mapping(key: Field, item: Field) -> Field:
    def decode(value: object) -> dict[Any, Any]:
        if type(value) is not dict:
            malformed(f"expected map of {item.text}")
        return {key.decode(name): item.decode(each) for name, each in value.items()}

    return Field(
        f"map of {item.text}",
        lambda value: {key.encode(name): item.encode(each) for name, each in value.items()},
        decode,
    )


def pair(first: Field, second: Field) -> Field:
    def decode(value: object) -> tuple[Any, Any]:
        if type(value) is not list or len(value) != 2:
            malformed("expected a pair")
        return first.decode(value[0]), second.decode(value[1])

    return Field(
        f"[{first.text}, {second.text}]", lambda value: [first.encode(value[0]), second.encode(value[1])], decode
    )


_PLAIN: Final[dict[Any, Field]] = {
    bool: BOOL,
    str: STRING,
    GroupId: STRING,
    MemberId: STRING,
    bytes: BYTES,
    float: FLOAT64,
    ErrorCode: ERROR,
}


def field_of(hint: Any, *, any_number: bool = False) -> Field:
    """How a field with this annotation is written and read.

    `any_number` is for stored metadata, where a refused value would stop every node for good. Only types are checked. An
    integer beyond int64 reads as the nearest int64, and a string is cut at its limit: release 0.3.0 could commit both.
    """

    def inner(part: Any) -> Field:
        return field_of(part, any_number=any_number)

    if get_origin(hint) is Annotated:
        hint, *notes = get_args(hint)
        if fields.RAISED_TO_NONE in notes:
            return replace(inner(hint), encode=lambda value: max(value, -1))
        for note in notes:
            if isinstance(note, Range | Length):
                return _of(note, any_number=any_number)
    if hint in RANGES:
        return _of(RANGES[hint], any_number=any_number)
    if hint in _PLAIN:
        return _STORED.get(_PLAIN[hint], _PLAIN[hint]) if any_number else _PLAIN[hint]
    parts = get_args(hint)
    if get_origin(hint) in {Union, UnionType}:
        [other] = [part for part in parts if part is not NoneType]
        return nullable(inner(other))
    if get_origin(hint) is tuple:
        return array(inner(parts[0])) if parts[1] is Ellipsis else pair(inner(parts[0]), inner(parts[1]))
    if get_origin(hint) is Mapping:
        return mapping(inner(parts[0]), inner(parts[1]))
    return _enumeration(hint) if issubclass(hint, IntEnum) else Shape(hint, any_number=any_number).field


def _of(limits: Range | Length, *, any_number: bool) -> Field:
    if isinstance(limits, Range):
        return _STORED_INTEGER if any_number else _integer(limits)
    return _fixed(limits)


def native_fields(of: type) -> dict[str, Any]:
    """The fields of a value class that the native protocol carries, with their annotations."""
    hints = get_type_hints(of, include_extras=True)
    names = [each.name for each in dataclass_fields(of)]
    by_hand = {fields.KAFKA_ONLY, fields.LAST_IF_ANY}
    return {name: hints[name] for name in names if by_hand.isdisjoint(get_args(hints[name]))}


def is_optional(hint: Any) -> bool:
    """Whether a message may end before a field with this annotation."""
    return fields.LAST_UNLESS_DEFAULT in get_args(hint)


class Shape[T]:
    """Encodes a value class as an array of its fields in declaration order, omitting Kafka-only fields. `by_hand` lists
    fields with a faster codec.
    """

    def __init__(self, of: type[T], *, any_number: bool = False, **by_hand: Field) -> None:
        hints = native_fields(of)
        self.fields = {name: by_hand.get(name) or field_of(hint, any_number=any_number) for name, hint in hints.items()}
        if "error_message" in self.fields:
            self.fields["error_message"] = _message(self.fields["error_message"])
        self.name = of.__name__
        self.of = of
        self._encoders = tuple([(name, field.encode) for name, field in self.fields.items()])
        self._decoders = tuple([(name, field.decode) for name, field in self.fields.items()])
        defaults = {each.name: each.default for each in dataclass_fields(of)}  # type: ignore[arg-type]
        self._omitted = [(name, defaults[name]) for name in reversed(hints) if is_optional(hints[name])]
        self._least = len(self.fields) - len(self._omitted)

    def encode(self, value: T) -> list[object]:
        items = [encode(getattr(value, name)) for name, encode in self._encoders]
        for name, default in self._omitted:
            if getattr(value, name) != default:
                break
            items.pop()
        return items

    def decode(self, value: object) -> T:
        if type(value) is not list or not self._least <= len(value) <= len(self._decoders):
            malformed(f"expected {self.name}")
        return self.of(**{name: decode(item) for (name, decode), item in zip(self._decoders, value, strict=False)})

    @property
    def field(self) -> Field:
        return Field(self.name, self.encode, self.decode)
