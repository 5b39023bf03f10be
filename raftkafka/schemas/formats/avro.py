"""Avro schemas. Apache Avro's library validates them and decides their compatibility.

Unlike Confluent's registry, this one also refuses a field whose aliases match two written fields, and another logical
type or scale (`avro_units`). A schema may have comments, which are not stored.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from types import SimpleNamespace
from typing import Any, Final, NamedTuple, Self

from avro.compatibility import (
    ReaderWriterCompatibilityChecker,
    SchemaIncompatibilityType,
    check_schema_names,
    incompatible,
)
from avro.errors import AvroException
from avro.schema import make_avsc_object

from raftkafka.schemas.documents import Json, compact
from raftkafka.schemas.errors import InvalidSchemaError
from raftkafka.schemas.formats import Imports, Parsed, Problem
from raftkafka.schemas.formats.avro_meaning import check_repetitions, meaning
from raftkafka.schemas.formats.avro_types import CONTAINERS, RECORDS, EarlierTypes, Types, full_name
from raftkafka.schemas.formats.avro_units import changed_units

_NO_NAMESPACE: Final = "__none__"
"""The library cannot refer to a type without a namespace from inside a namespace."""


class _Finding(NamedTuple):
    """The problems of one kind in one type."""

    kind: SchemaIncompatibilityType
    paths: frozenset[str]
    details: frozenset[str]


class _Checker(ReaderWriterCompatibilityChecker):
    """The library's check of compatibility, made fast enough for large schemas."""

    def calculate_compatibility(self, reader: Any, writer: Any, location: list[str]) -> Any:
        """The library lists a problem once for each path to it, and builds `fields_dict` again for each field."""
        if reader.type == writer.type == "record":
            writer = SimpleNamespace(
                **{key: getattr(writer, key) for key in ("type", "name", "fullname", "fields_dict")}
            )
            if message := _ambiguous_alias(reader, writer):
                return _linked(incompatible(SchemaIncompatibilityType.name_mismatch, message, [*location, "fields"]))
        result = super().calculate_compatibility(reader, writer, location)
        if SchemaIncompatibilityType.name_mismatch in result.incompatibilities:
            return _linked(result, check_schema_names(reader, writer, location))
        return _linked(result)


def _linked(result: Any, of_name: Any = None) -> Any:
    """Move a type's own locations and messages into findings, before the library merges them with those of other types.

    Only a wrong name, whose result is `of_name`, can occur beside another kind of problem in one type.
    """
    found = dict.fromkeys(result.incompatibilities)
    paths, details = frozenset(result.locations), frozenset(result.messages)

    def finding(kind: SchemaIncompatibilityType) -> _Finding:
        if of_name is None:
            return _Finding(kind, paths, details)
        if kind is SchemaIncompatibilityType.name_mismatch:
            return _Finding(kind, paths & of_name.locations, details & of_name.messages)
        return _Finding(kind, paths - of_name.locations, details - of_name.messages)

    result.incompatibilities = [each if isinstance(each, _Finding) else finding(each) for each in found]
    result.locations, result.messages = {"/"}, set()
    return result


class ParsedSchema(Parsed):
    """A valid Avro schema with the types that it imports. The constructor raises ValueError."""

    def __init__(self, text: str, imports: Imports) -> None:
        self._types = Types()
        for source in dict.fromkeys(source for _, source in imports):
            self._types.read_text(source)
        self._imported = frozenset(self._types.named)
        self._root = self._types.read_text(text)
        check_repetitions(self._types)
        try:
            self._schema = make_avsc_object(self._for_library(self._root, set()), validate_names=False)
        except AvroException as error:
            # Each enclosing type wraps the error and repeats its own definition.
            cause: BaseException = error
            while cause.__context__ is not None:
                cause = cause.__context__
            raise ValueError(str(cause).replace(f"{_NO_NAMESPACE}.", "")) from None

    def text(self, *, normalize: bool) -> str:
        # Like Confluent's registry, accept a wrong default unless the schema is normalized.
        if normalize:
            self._check_defaults()
        return compact(self._types.written(self._root, set(self._imported), sort=normalize))

    def meaning(self) -> str:
        return meaning(self._types, self._root)

    def earlier_texts(self, *, normalize: bool) -> tuple[str, ...]:
        today, earlier = (
            compact(each.written(self._root, set(self._imported), sort=normalize))
            for each in (self._types, EarlierTypes(self._types.named))
        )
        return () if earlier == today else (earlier,)

    def check_new(self, *, defaults: bool, earlier: Sequence[Self] = ()) -> None:
        """An invalid part of a name, such as `pg-main`, may stay if a reference or an earlier version has it.

        `defaults` stands for validateNewSchemas=true, under which an earlier version excuses nothing.
        """
        known = list(self._names(self._imported))
        for version in () if defaults else earlier:
            known += version._names(version._types.named)
        tolerated = {part for name in known for part in name.split(".")}
        for name in self._names(self._types.named):
            if not all(part in tolerated or (part.isascii() and part.isidentifier()) for part in name.split(".")):
                raise InvalidSchemaError(f"{name} is not a valid Avro name; validateNewSchemas=false allows it")
        if defaults:
            self._check_defaults()

    def _names(self, types: Iterable[str]) -> Iterator[str]:
        """The full names of these types, and the symbols of the enums among them."""
        for name in types:
            yield name
            definition = self._types.named[name]
            if definition["type"] == "enum":
                yield from definition["symbols"]

    def _check_defaults(self) -> None:
        fields = self._types.invalid_defaults()
        if fields:
            raise InvalidSchemaError(f"the default of field {fields[0]} does not match its type")

    def formatted(self, form: str) -> str | None:
        return compact(self.resolved()) if form == "resolved" else None

    def resolved(self) -> Any:
        """The schema as JSON, with its logical types and the definitions of the types that it imports."""
        return self._types.written(self._root, set(), sort=False)

    def problems_reading(self, writer: Self) -> list[Problem]:
        if writer is self:  # all pairs of a type with itself collide in the library's table
            return []
        result = _Checker().get_compatibility(self._schema, writer._schema)  # type: ignore[no-untyped-call]
        findings: list[Any] = result.incompatibilities
        problems = []
        for kind in dict.fromkeys(each.kind for each in findings):
            own = [each for each in findings if each.kind is kind]
            path = ", ".join(sorted({path for each in own for path in each.paths} - {"/"})) or "/"
            detail = "; ".join(sorted({detail for each in own for detail in each.details}))
            problems.append(Problem(kind.name.upper(), path, detail.replace(f"{_NO_NAMESPACE}.", "")))
        return [*problems, *changed_units(self._types, self._root, writer._types, writer._root)]

    def _for_library(self, node: Any, defined: set[str]) -> Any:
        """The type with full names and aliases, and without logical types.

        The library does not compare logical types, and warns about unknown ones, which fails strict test suites.
        """
        if isinstance(node, list):
            return [self._for_library(each, defined) for each in node]
        if isinstance(node, dict):
            inner = CONTAINERS.get(node["type"])
            if inner is None:
                return {"type": node["type"]}  # the library would take a bare "string" for a type named n.string
            return {"type": node["type"], inner: self._for_library(node[inner], defined)}
        name = full_name(node, _NO_NAMESPACE)
        if node in defined:
            return name
        defined.add(node)
        definition = self._types.named[node]
        result: Json = {key: definition[key] for key in ("type", "size", "symbols", "default") if key in definition}
        result["name"] = name
        if definition["type"] == "enum":
            result["symbols"] = [_in_ascii(each) for each in result["symbols"]]
            if "default" in result:
                result["default"] = _in_ascii(result["default"])
        aliases = [full_name(each, node.rpartition(".")[0]) for each in definition.get("aliases", ())]
        result["aliases"] = [full_name(each, _NO_NAMESPACE) for each in aliases]
        if definition["type"] in RECORDS:
            result["type"] = "record"
            result["fields"] = [
                each | {"type": self._for_library(each["type"], defined)} for each in definition["fields"]
            ]
        return result


def _ambiguous_alias(reader: Any, writer: Any) -> str | None:
    """Java cannot read a record in which a field has the names of two written fields. The library takes the first."""
    for field in reader.fields:
        names = {field.name, *(field.props.get("aliases") or ())}
        found = sorted(each for each in names if each in writer.fields_dict)
        if len(found) > 1:
            return f"field {field.name} and its aliases match several fields: {', '.join(found)}"
    return None


def _in_ascii(symbol: str) -> str:
    """The library accepts only ASCII in the symbols of a nested enum."""
    return "".join(each if each.isascii() else f"_u{ord(each):x}_" for each in symbol)
