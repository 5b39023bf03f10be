"""What a Protobuf schema says, apart from its spelling.

Java prints a text again before it looks it up, and changes what no reader can see: it puts oneofs after the other fields,
regroups imports and extensions, and writes a map with or without a block for its entry. The order of the other fields
counts, because it is the order of the columns in Kafka Connect. So does the index of each message.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any, Final

from google.protobuf import descriptor_pb2 as pb
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import Message

from raftkafka.schemas.formats.protobuf_files import is_well_known
from raftkafka.schemas.formats.protobuf_indexes import (
    default_json_name,
    groups_of,
    indexes_of,
    maps_of,
    messages_of,
    scope_of,
)
from raftkafka.schemas.formats.protobuf_repair import Repair
from raftkafka.schemas.formats.protobuf_syntax import as_written
from raftkafka.schemas.formats.protobuf_text import oneof_of, options_of, type_of

_NUMBER_MAX: Final = (1 << 29) - 1
"""Java prints this end of a range, and every higher one, as `max`."""


class Meaning:
    """The meaning of `file`, whose messages have the order of their indexes. `repair` is that of its text, if any."""

    def __init__(self, file: pb.FileDescriptorProto, pool: DescriptorPool, repair: Repair | None) -> None:
        self._file = file
        self._pool = pool
        self._repair = repair
        self._messages = dict(messages_of(file))
        self._maps = maps_of(file, any_name=True)

    def text(self) -> str:
        file = self._file
        imports = [(name, at in file.public_dependency) for at, name in enumerate(file.dependency)]
        notes = []
        if self._repair is not None:
            imports = self._repair.written_imports
            # The values of a repeated option keep their order.
            notes = sorted(self._repair.notes, key=lambda each: each.partition("=")[0])
        facts = [
            file.syntax or "proto2",
            file.edition,
            scope_of(file),
            # A well-known file may be used without an import.
            sorted({(name, is_public) for name, is_public in imports if is_public or not is_well_known(name)}),
            self._options(file.options),
            # Java moves groups, and gives them no index.
            list(indexes_of(file, without=groups_of(file)).items()),
            sorted(
                (as_written(name), self._message(each))
                for name, each in self._messages.items()
                if name not in self._maps
            ),
            [self._enum(each) for each in file.enum_type],
            self._extensions(file.extension),
            [self._service(each) for each in file.service],
            notes,
        ]
        return as_written(json.dumps(facts, separators=(",", ":")))

    def _message(self, message: pb.DescriptorProto) -> list[Any]:
        plain = []
        groups = []
        oneofs: dict[str, list[Any]] = {}
        for field in message.field:
            oneof = oneof_of(message, field)
            if field.type == Field.TYPE_GROUP:
                groups.append((field.number, oneof, self._field(field)))
            elif oneof is None:
                plain.append(self._field(field))
            else:
                oneofs.setdefault(oneof, []).append(self._field(field))
        return [
            self._options(message.options),
            plain,
            list(oneofs.items()),
            sorted(groups),
            sorted((each.name, options) for each in message.oneof_decl if (options := self._options(each.options))),
            sorted((each.start, each.end) for each in message.reserved_range),
            sorted(message.reserved_name),
            sorted((each.start, each.end, self._options(each.options)) for each in message.extension_range),
            [self._enum(each) for each in message.enum_type],
            self._extensions(message.extension),
        ]

    def _field(self, field: Field) -> list[Any]:
        kind = type_of(field)
        if kind in self._maps:
            # The name of an entry differs between protoc and Java, and no record holds it.
            kind = f"map<{','.join(map(type_of, self._messages[kind].field))}>"
        return [
            field.name,
            field.number,
            field.label,
            field.proto3_optional,
            kind,
            repr(field.default_value) if field.HasField("default_value") else None,
            "" if field.json_name == default_json_name(field.name) else field.json_name,
            self._options(field.options),
        ]

    def _extensions(self, fields: Iterable[Field]) -> list[Any]:
        return sorted((each.extendee, each.number, self._field(each)) for each in fields)

    def _enum(self, enum: pb.EnumDescriptorProto) -> list[Any]:
        return [
            enum.name,
            self._options(enum.options),
            [(each.name, each.number, self._options(each.options)) for each in enum.value],
            sorted((each.start, min(each.end, _NUMBER_MAX)) for each in enum.reserved_range),
            sorted(enum.reserved_name),
        ]

    def _service(self, service: pb.ServiceDescriptorProto) -> list[Any]:
        methods = [
            (
                each.name,
                (each.input_type, each.client_streaming),
                (each.output_type, each.server_streaming),
                self._options(each.options),
            )
            for each in service.method
        ]
        return [service.name, self._options(service.options), methods]

    def _options(self, options: Message) -> list[str]:
        return options_of(options, self._pool)
