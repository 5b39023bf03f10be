"""Prints a FileDescriptorProto as .proto text, the form in which `_schemas` stores it.

Messages keep their order, including those that maps and groups declare: a serialized record names its message by index.
"""

from __future__ import annotations

import io
import re
from collections.abc import Iterable, Sequence, Set
from typing import Final, NamedTuple

from google.protobuf import descriptor_pb2 as pb
from google.protobuf import message_factory, text_encoding, text_format
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import Message

from raftkafka.schemas.formats.protobuf_indexes import default_json_name

_EXPONENT_SIGN: Final = re.compile(r'("(?:[^"\\]|\\.)*")|(?<=\de)\+')
"""The plus of `1e+20`, or else a string as the first group."""


class _Declaration(NamedTuple):
    """A oneof, an extension or a plain field. Only the first two are blocks, so a plain field has an empty header."""

    header: str
    options: list[str]
    fields: list[Field]


def oneof_of(message: pb.DescriptorProto, field: Field) -> str | None:
    """The name of the field's oneof, unless protoc generated that oneof for an optional field."""
    if field.HasField("oneof_index") and not field.proto3_optional:
        return message.oneof_decl[field.oneof_index].name
    return None


def type_of(field: Field) -> str:
    return field.type_name or Field.Type.Name(field.type).removeprefix("TYPE_").lower()


def options_of(options: Message, pool: DescriptorPool) -> list[str]:
    """Each option as `name = value`. A repeated option appears once for each of its values."""
    serialized = options.SerializeToString()
    if not serialized:
        return []
    try:
        # Only the schema's own pool knows its custom options.
        kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(options.DESCRIPTOR.full_name))
    except KeyError:
        kind = type(options)
    result = []
    for field, values in kind.FromString(serialized).ListFields():
        name = f"({field.full_name})" if field.is_extension else field.name
        is_single = isinstance(values, str | bytes | int | float | Message)
        for value in [values] if is_single else values:
            out = io.StringIO()
            text_format.PrintFieldValue(field, value, out, as_utf8=True, as_one_line=True)
            result.append(f"{name} = {out.getvalue().strip()}")
    return result


class Printer:
    """Prints a schema. `pool` holds the file and its imports. `normalize` sorts imports, fields and enum values.

    The map entries in `maps` are printed as `map<>`, and the others as blocks. `is_earlier` gives the literals of earlier
    releases, which Java misreads: escapes for the bytes of UTF-8, and exponents with a plus.
    """

    def __init__(
        self,
        file: pb.FileDescriptorProto,
        pool: DescriptorPool,
        maps: Set[str],
        *,
        normalize: bool,
        is_earlier: bool = False,
    ) -> None:
        self._file = file
        self._pool = pool
        self._maps = maps
        self._is_earlier = is_earlier
        self._normalize = normalize
        self._syntax = file.syntax or "proto2"

    def text(self) -> str:
        """The whole file: syntax and package, imports, options, types, and services."""
        file = self._file
        if self._syntax == "editions":
            edition = pb.Edition.Name(file.edition).removeprefix("EDITION_")
            head = [f'edition = "{edition}";']
        else:
            head = [f'syntax = "{self._syntax}";']
        if file.package:
            head.append(f"package {file.package};")

        imports = []
        for index, name in enumerate(file.dependency):
            keyword = "import public" if index in file.public_dependency else "import"
            imports.append(f"{keyword} {self._quoted(name)};")
        if self._normalize:
            imports.sort()

        # The top level of a file has the layout of a message's body.
        top = pb.DescriptorProto(nested_type=file.message_type, enum_type=file.enum_type, extension=file.extension)
        sections = [
            head,
            imports,
            self._statements(file.options),
            self._body(top, f".{file.package}" if file.package else ""),
            *map(self._service, file.service),
        ]
        text = "\n\n".join("\n".join(each) for each in sections if each) + "\n"
        return text if self._is_earlier or "e+" not in text else _EXPONENT_SIGN.sub(r"\1", text)

    def _body(self, message: pb.DescriptorProto, scope: str) -> list[str]:
        """The lines between the braces of the message whose full name is `scope`."""
        nested = {f"{scope}.{each.name}": each for each in message.nested_type}
        groups = {each.type_name for each in (*message.field, *message.extension) if each.type == Field.TYPE_GROUP}
        # The nested messages that a map or a group declares by itself.
        implicit = {name: each for name, each in nested.items() if name in self._maps or name in groups}
        waiting = list(nested)
        lines = self._statements(message.options) + self._reserved(message, end_excess=1)

        def declare(count: int) -> None:
            """Print the next nested messages, so that an implicit one keeps its index."""
            for name in waiting[:count]:
                if name not in implicit:
                    lines.extend(_block(f"message {nested[name].name}", self._body(nested[name], name)))
            del waiting[:count]

        declarations = self._declarations(message, sort=self._normalize and not groups, implicit=implicit)
        for header, options, fields in declarations:
            for field in fields:
                if field.type_name in implicit and field.type_name in waiting:
                    declare(waiting.index(field.type_name))
            inner = options + [line for field in fields for line in self._field(field, implicit.get(field.type_name))]
            lines += _block(header, inner) if header else inner
        for each in message.extension_range:
            lines.append(f"extensions {_range(each.start, each.end - 1)}{_bracketed(self._options(each.options))};")
        declare(len(waiting))
        return lines + [line for each in message.enum_type for line in self._enum(each)]

    def _declarations(
        self, message: pb.DescriptorProto, *, sort: bool, implicit: dict[str, pb.DescriptorProto]
    ) -> list[_Declaration]:
        """The fields of a message, grouped as they are printed. `sort` orders them by number."""
        fields = list(message.field)
        if sort:
            # Maps keep their relative order, because each one declares a message.
            maps = iter([each for each in fields if each.type_name in implicit])
            fields = [
                next(maps) if each.type_name in implicit else each
                for each in sorted(fields, key=lambda each: each.number)
            ]
        blocks: dict[str, _Declaration] = {}
        for field in fields:
            oneof = oneof_of(message, field)
            if not oneof:
                blocks[field.name] = _Declaration(header="", options=[], fields=[field])
                continue
            if oneof not in blocks:
                options = self._statements(message.oneof_decl[field.oneof_index].options)
                blocks[oneof] = _Declaration(header=f"oneof {oneof}", options=options, fields=[])
            blocks[oneof].fields.append(field)
        extensions = [
            _Declaration(header=f"extend {each.extendee}", options=[], fields=[each]) for each in message.extension
        ]
        return [*blocks.values(), *extensions]

    def _field(self, field: Field, declared: pb.DescriptorProto | None) -> list[str]:
        """The lines of a field. `declared` is the message that it declares if it is a map or a group."""
        options = self._options(field.options)
        if field.json_name not in ("", default_json_name(field.name)):
            options.insert(0, f"json_name = {self._quoted(field.json_name)}")
        if field.HasField("default_value"):
            # A descriptor holds the default of a bytes field in escaped form.
            literals = {
                Field.TYPE_STRING: self._quoted(field.default_value),
                Field.TYPE_BYTES: f'"{field.default_value}"',
            }
            options.insert(0, f"default = {literals.get(field.type, field.default_value)}")
        tail = f"= {field.number}{_bracketed(options)}"
        label = ""
        needs_label = self._syntax == "proto2" and not field.HasField("oneof_index")
        if needs_label or field.label == Field.LABEL_REPEATED or field.proto3_optional:
            label = Field.Label.Name(field.label).removeprefix("LABEL_").lower() + " "
        if declared is None:
            return [f"{label}{type_of(field)} {field.name} {tail};"]
        if declared.options.map_entry:
            return [f"map<{', '.join(map(type_of, declared.field))}> {field.name} {tail};"]
        return _block(f"{label}group {declared.name} {tail}", self._body(declared, field.type_name))

    def _enum(self, enum: pb.EnumDescriptorProto) -> list[str]:
        values = list(enum.value)
        if self._normalize:
            # The first value is the default.
            values[1:] = sorted(values[1:], key=lambda each: each.number)
        lines = [f"{each.name} = {each.number}{_bracketed(self._options(each.options))};" for each in values]
        return _block(f"enum {enum.name}", self._statements(enum.options) + self._reserved(enum, end_excess=0) + lines)

    def _service(self, service: pb.ServiceDescriptorProto) -> list[str]:
        lines = self._statements(service.options)
        for method in service.method:
            request = _streamed(method.input_type, is_stream=method.client_streaming)
            response = _streamed(method.output_type, is_stream=method.server_streaming)
            header = f"rpc {method.name} ({request}) returns ({response})"
            options = self._statements(method.options)
            lines += _block(header, options) if options else [f"{header};"]
        return _block(f"service {service.name}", lines)

    def _reserved(self, owner: pb.DescriptorProto | pb.EnumDescriptorProto, *, end_excess: int) -> list[str]:
        """The end of a range is exclusive in a message, and inclusive in an enum."""
        entries = [_range(each.start, each.end - end_excess) for each in owner.reserved_range]
        entries += [name if self._syntax == "editions" else self._quoted(name) for name in owner.reserved_name]
        if self._normalize:
            entries.sort()
        return [f"reserved {each};" for each in entries]

    def _statements(self, options: Message) -> list[str]:
        return [f"option {each};" for each in self._options(options)]

    def _options(self, options: Message) -> list[str]:
        return options_of(options, self._pool)

    def _quoted(self, text: str) -> str:
        return f'"{text_encoding.CEscape(text.encode(), as_utf8=not self._is_earlier)}"'


def _block(header: str, lines: Iterable[str]) -> list[str]:
    return [f"{header} {{", *(f"  {line}" for line in lines), "}"]


def _bracketed(options: Sequence[str]) -> str:
    return f" [{', '.join(options)}]" if options else ""


def _streamed(type_name: str, *, is_stream: bool) -> str:
    return f"stream {type_name}" if is_stream else type_name


def _range(first: int, last: int) -> str:
    return str(first) if first == last else f"{first} to {last}"
