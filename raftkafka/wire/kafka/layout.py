"""Layouts of Kafka's structures: their fields with version ranges, and a reader and a writer for every version.

Layer 2, sans-IO. A field is declared once for both directions, under the attribute name of our value class. That class
may have more or fewer fields than Kafka's structure: extra fields are ignored, and missing ones get defaults.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.kafka_types import FlexibleReader, FlexibleWriter, Reader, Writer, fitted
from raftkafka.model.shape import decode_error
from raftkafka.model.slices import sliced

NEVER: Final = 1 << 15
"""Above every version."""

Read = Callable[[Reader], Any]
Write = Callable[[Writer, Any], None]


@frozen
class Form:
    """The parameters of a codec. `errors` pairs each code that this version lacks with its substitute."""

    version: int
    flexible: bool
    errors: tuple[tuple[int, int], ...] = ()
    as_dicts: bool = False
    """Read structures as dicts. Clients need this: our response classes have fields that Kafka does not send."""


@frozen
class Kind:
    """A field type. `least_bytes` is the size of its smallest value, which bounds the length of an array. `nothing` is
    written if a value lacks the field. `element` is the element type of an array.
    """

    reader: Callable[[Form], Read]
    writer: Callable[[Form], Write]
    least_bytes: int = 1
    nothing: Any = 0
    element: Kind | None = None


def _plain(read: Read, write: Write, least_bytes: int = 1, nothing: Any = 0) -> Kind:
    return Kind(reader=lambda form: read, writer=lambda form: write, least_bytes=least_bytes, nothing=nothing)


def _error_writer(form: Form) -> Write:
    replaced = dict(form.errors)
    return lambda out, code: out.int16(replaced.get(int(code), int(code)))


INT8: Final = _plain(lambda given: given.int8(), lambda out, value: out.int8(value))
INT16: Final = _plain(lambda given: given.int16(), lambda out, value: out.int16(value), 2)
INT32: Final = _plain(lambda given: given.int32(), lambda out, value: out.int32(value), 4)
INT64: Final = _plain(lambda given: given.int64(), lambda out, value: out.int64(value), 8)
UINT16: Final = _plain(lambda given: given.uint16(), lambda out, value: out.uint16(value), 2)
FLOAT64: Final = _plain(lambda given: given.float64(), lambda out, value: out.float64(value), 8)
BOOL: Final = _plain(lambda given: given.bool(), lambda out, value: out.bool(value))
UUID: Final = _plain(lambda given: given.uuid(), lambda out, value: out.uuid(value), 16, bytes(16))
STRING: Final = _plain(lambda given: given.string(), lambda out, value: out.string(value), nothing="")
BYTES: Final = _plain(lambda given: given.byte_string(), lambda out, value: out.byte_string(value), nothing=b"")
ERROR: Final = Kind(reader=lambda form: lambda given: decode_error(given.int16()), writer=_error_writer, least_bytes=2)
_NULLABLE: Final = {
    STRING: _plain(lambda given: given.nullable_string(), lambda out, value: out.string(value), nothing=None),
    BYTES: _plain(lambda given: given.nullable_byte_string(), lambda out, value: out.byte_string(value), nothing=None),
}


def array(of: Kind, *, nullable: bool = False) -> Kind:
    def reader(form: Form) -> Read:
        read_one = of.reader(form)

        def read(given: Reader) -> tuple[Any, ...] | None:
            count = given.nullable_count(of.least_bytes) if nullable else given.count(of.least_bytes)
            return None if count is None else tuple([read_one(given) for _ in sliced(range(count))])

        return read

    def writer(form: Form) -> Write:
        write_one = of.writer(form)

        def write(out: Writer, values: Any) -> None:
            out.count(None if values is None else len(values))
            for value in values or ():
                write_one(out, value)
                out.mark()

        return write

    return Kind(reader=reader, writer=writer, nothing=None if nullable else (), element=of)


class Field(NamedTuple):
    """A field of versions `since` to `until`, nullable from version `nullable`. A field with a `tag` is tagged, and is
    omitted if it equals `default`. For other fields, `default` applies if the version or our value lacks the field.
    """

    name: str
    kind: Kind
    since: int = 0
    until: int = NEVER
    nullable: int = NEVER
    tag: int | None = None
    default: Any = None

    def kind_in(self, version: int) -> Kind:
        if version < self.nullable:
            return self.kind
        return _NULLABLE[self.kind] if self.kind.element is None else array(self.kind.element, nullable=True)

    def is_in(self, version: int) -> bool:
        return self.since <= version <= self.until


THROTTLE: Final = Field("throttle_time_ms", INT32)
OUTCOME: Final = (Field("error_code", ERROR), Field("error_message", STRING, nullable=0))
OWN_TAG: Final = 10_000
"""Our own tagged fields begin here, far from Kafka's. A broker skips a tag that it does not know."""


class Structure:
    """`of` is the class of the values: a value class, `dict`, or `tuple` for positional fields."""

    def __init__(self, of: Callable[..., Any], *fields: Field) -> None:
        self.of = of
        self.fields = fields
        is_value = dataclasses.is_dataclass(of)
        self._known = {each.name for each in dataclasses.fields(of)} if is_value else None  # type: ignore[arg-type]

    @property
    def kind(self) -> Kind:
        return Kind(reader=self.reader, writer=self.writer)

    def reader(self, form: Form) -> Read:
        present = [field for field in self.fields if field.is_in(form.version)]
        plain = [(each.name, each.kind_in(form.version).reader(form)) for each in present if each.tag is None]
        tagged = {
            each.tag: (each.name, each.kind_in(form.version).reader(form)) for each in present if each.tag is not None
        }
        absent = {
            each.name: each.default for each in self.fields if each.tag is not None or not each.is_in(form.version)
        }
        reader_class = type(_reader(form))
        make = dict if form.as_dicts else self._maker()

        def read(given: Reader) -> Any:
            values = dict(absent)
            for name, read_one in plain:
                values[name] = read_one(given)
            for tag, raw in given.end_of_structure().items():
                if tag in tagged:
                    name, read_one = tagged[tag]
                    values[name] = read_one(reader_class(raw, form.version))
            return make(values)

        return read

    def _maker(self) -> Callable[[dict[str, Any]], Any]:
        of, known = self.of, self._known
        if of is tuple:
            return lambda values: tuple(values.values())
        if known is None:
            return of
        return lambda values: of(**{name: value for name, value in values.items() if name in known})

    def writer(self, form: Form) -> Write:
        present = [field for field in self.fields if field.is_in(form.version)]
        plain = [
            (self._getter(each, form.version), each.kind_in(form.version).writer(form))
            for each in present
            if each.tag is None
        ]
        tagged = [
            (each.tag, self._getter(each, form.version), each.default, each.kind_in(form.version).writer(form))
            for each in present
            if each.tag is not None
        ]
        writer_class = type(_writer(form))

        def write(out: Writer, value: Any) -> None:
            for get, write_one in plain:
                write_one(out, get(value))
            if form.flexible:
                encoded = {}
                for tag, get, default, write_one in tagged:
                    item = get(value)
                    if item != default:
                        one = writer_class()
                        write_one(one, item)
                        encoded[tag] = one.done()
                out.tagged(encoded)

        return write

    def _getter(self, field: Field, version: int) -> Callable[[Any], Any]:
        name = field.name
        default = field.kind_in(version).nothing if field.default is None else field.default
        if self.of is tuple:
            place = [each.name for each in self.fields].index(name)
            return lambda value: value[place]
        if name == "error_message":
            # It may quote the longest string of a request, so it is cut to fit.
            def message(value: Any) -> str | None:
                text = value.get(name, default) if type(value) is dict else getattr(value, name, default)
                return None if text is None else fitted(text)

            return message
        # An error response is a dict even if normal responses are value classes.
        return lambda value: value.get(name, default) if type(value) is dict else getattr(value, name, default)


def rows(name: str, of: Callable[..., Any], *fields: Field, **options: Any) -> Field:
    """A field that is an array of structures. `options` are those of `Field`."""
    return Field(name, array(Structure(of, *fields).kind), **options)


def nullable_structure(of: Structure) -> Kind:
    """A structure preceded by a byte that is negative for null."""

    def reader(form: Form) -> Read:
        read = of.reader(form)
        return lambda given: None if given.int8() < 0 else read(given)

    def writer(form: Form) -> Write:
        write_one = of.writer(form)

        def write(out: Writer, value: Any) -> None:
            out.int8(-1 if value is None else 1)
            if value is not None:
                write_one(out, value)

        return write

    return Kind(reader=reader, writer=writer, nothing=None)


def _reader(form: Form) -> Reader:
    return (FlexibleReader if form.flexible else Reader)(b"", form.version)


def _writer(form: Form) -> Writer:
    return (FlexibleWriter if form.flexible else Writer)()


def replaced_in(errors: tuple[tuple[ErrorCode, ErrorCode, int], ...], version: int) -> tuple[tuple[int, int], ...]:
    """The pairs of error code and substitute that apply in `version`."""
    return tuple([(int(code), int(other)) for code, other, until in errors if version <= until])
