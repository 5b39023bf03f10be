"""Decides whether a reader's Protobuf schema can read the messages of a writer's, by Confluent's rules.

Fields match by number and messages by name. Names of fields, enums and services do not reach the wire, so they may change.

Unlike Confluent's, the rules refuse a field that changes its type as it enters or leaves a `oneof`, two merged `oneof`s,
a renamed `oneof` that loses a field, and a repeated number that becomes a single one. They allow a field to leave a
`oneof`. As there, a field may become required.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field

from raftkafka.schemas.formats import Problem
from raftkafka.schemas.formats.protobuf_indexes import messages_in
from raftkafka.schemas.formats.protobuf_text import oneof_of, type_of

_TEXT: Final = {Field.TYPE_STRING, Field.TYPE_BYTES}
_INTERCHANGEABLE: Final = (
    {Field.TYPE_INT32, Field.TYPE_UINT32, Field.TYPE_INT64, Field.TYPE_UINT64, Field.TYPE_BOOL, Field.TYPE_ENUM},
    {Field.TYPE_SINT32, Field.TYPE_SINT64},
    {Field.TYPE_FIXED32, Field.TYPE_SFIXED32},
    {Field.TYPE_FIXED64, Field.TYPE_SFIXED64},
    {Field.TYPE_FLOAT},
    {Field.TYPE_DOUBLE},
    _TEXT,
)


class _Side:
    """The writer's or the reader's schema: its own file first, then its imports."""

    def __init__(self, files: Sequence[FileDescriptorProto]) -> None:
        self.file = files[0]
        self.own = dict(messages_in(self.file.message_type))
        self.types = {
            f".{file.package}.{name}" if file.package else f".{name}": (name, message)
            for file in files
            for name, message in messages_in(file.message_type)
        }

    def kind(self, field: Field) -> str:
        if field.type_name not in self.types:
            return "scalar"
        if field.type == Field.TYPE_GROUP:
            return "group"  # It has another encoding than a message.
        _, message = self.types[field.type_name]
        return "map" if message.options.map_entry else "message"

    def has_label(self, field: Field) -> bool:
        return field.label != Field.LABEL_OPTIONAL or field.proto3_optional or self.file.syntax in ("", "proto2")


class Comparison:
    """One comparison of two schemas. Each is given as its own file, followed by its imports."""

    def __init__(self, writer: Sequence[FileDescriptorProto], reader: Sequence[FileDescriptorProto]) -> None:
        self._writer = _Side(writer)
        self._reader = _Side(reader)
        self._compared: set[tuple[str, str]] = set()
        """The pairs of message types that a field has led to. This ends recursion."""

    def problems(self) -> Iterator[Problem]:
        """Compare each message of the writer's own file with the reader's message of that name."""
        if self._writer.file.package != self._reader.file.package:
            yield Problem("PACKAGE_CHANGED", "#/")
        for name, message in self._writer.own.items():
            if message.options.map_entry:
                continue
            if name in self._reader.own:
                yield from self._message(message, self._reader.own[name], f"#/{name}")
            else:
                yield Problem("MESSAGE_REMOVED", f"#/{name}")

    def _message(self, writer: DescriptorProto, reader: DescriptorProto, path: str) -> Iterator[Problem]:
        """Compare the fields of two messages by number, and then their oneofs."""
        written = {field.number: field for field in writer.field}
        read = {field.number: field for field in reader.field}
        # The oneofs that the reader still has, by their name or by one of their fields.
        in_oneofs = {field.number for field in reader.field if oneof_of(reader, field)}
        surviving = {oneof_of(writer, field) for field in writer.field if field.number in in_oneofs}
        surviving |= {oneof_of(reader, field) for field in reader.field}
        for number, field in (written | read).items():
            if number in written and number in read:
                yield from self._field(written[number], field, f"{path}/{number}")
            elif field.label == Field.LABEL_REQUIRED:
                change = "ADDED" if number in read else "REMOVED"
                yield Problem(f"REQUIRED_FIELD_{change}", f"{path}/{number}", field.name)
            elif number in written and oneof_of(writer, field) in surviving - {None}:
                yield Problem("ONEOF_FIELD_REMOVED", f"{path}/{number}", field.name)
        # A oneof keeps only one of the fields that the writer may set together.
        for oneof in reader.oneof_decl:
            sources = [
                oneof_of(writer, field)
                for number, field in written.items()
                if number in read and oneof_of(reader, read[number]) == oneof.name
            ]
            if sources.count(None) > 1:
                yield Problem("MULTIPLE_FIELDS_MOVED_TO_ONEOF", f"{path}/{oneof.name}")
            elif len(set(sources)) > 1:
                yield Problem("FIELD_MOVED_TO_EXISTING_ONEOF", f"{path}/{oneof.name}")

    def _field(self, writer: Field, reader: Field, path: str) -> Iterator[Problem]:
        """Compare two fields with the same number."""
        kind = self._reader.kind(reader)
        detail = f"reader: {type_of(reader)}, writer: {type_of(writer)}"
        if kind != self._writer.kind(writer):
            yield Problem("FIELD_KIND_CHANGED", path, detail)
        elif kind == "scalar":
            labelled = self._writer.has_label(writer) and self._reader.has_label(reader)
            # Repeated numbers are packed, and a reader of one number skips them all.
            drops_values = writer.label == Field.LABEL_REPEATED
            if not any({writer.type, reader.type} <= each for each in _INTERCHANGEABLE):
                yield Problem("FIELD_SCALAR_KIND_CHANGED", path, detail)
            elif (labelled or drops_values) and writer.label != reader.label and reader.type not in _TEXT:
                yield Problem("FIELD_NUMERIC_LABEL_CHANGED", path, reader.name)
        else:
            name, written = self._writer.types[writer.type_name]
            read_name, read = self._reader.types[reader.type_name]
            # `problems` compares the messages that both sides define in their own files.
            own = self._writer.own.get(name) == written and self._reader.own.get(name) == read
            if kind != "map" and name != read_name:
                yield Problem("FIELD_NAMED_TYPE_CHANGED", path, detail)
            elif (kind == "map" or not own) and (writer.type_name, reader.type_name) not in self._compared:
                self._compared.add((writer.type_name, reader.type_name))
                yield from self._message(written, read, path)
