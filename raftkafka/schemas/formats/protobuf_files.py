"""Turns the sources of a Protobuf schema and of its imports into descriptors."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from importlib import import_module
from typing import Final, NamedTuple

from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.message import DecodeError

from raftkafka.schemas.formats.protobuf_indexes import entries_of, enums_of, groups_of, maps_of, messages_of, scope_of
from raftkafka.schemas.formats.protobuf_protoc import CompileError, compiled
from raftkafka.schemas.formats.protobuf_repair import Repair
from raftkafka.schemas.formats.protobuf_syntax import as_written

META: Final = "confluent/meta.proto"
META_NUMBER: Final = 1088
"""The field number of Confluent's options."""
_BASE64: Final = re.compile(r"[A-Za-z0-9+/\r\n]+=*")
_IMPORT: Final = re.compile(r"""\bimport\s*(?:public|weak|option)?\s*["']([^"']+)["']""")
_GOOGLE: Final = re.compile(r"google/(protobuf|type)/[a-z0-9_]+\.proto")
_GOOGLE_FILES: Final = {
    "protobuf": "any api descriptor duration empty field_mask source_context struct timestamp type wrappers",
    "type": """calendar_period color date datetime dayofweek decimal expr fraction interval latlng money month
        phone_number postal_address quaternion timeofday""",
}
"""Confluent knows the types of these files even without an import."""
_CONFLUENT: Final = {
    META: """package confluent; import "google/protobuf/descriptor.proto";
        message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
        message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }"""
    + "".join(
        f"extend google.protobuf.{kind.title().replace('_', '')}Options {{ Meta {kind}_meta = {META_NUMBER}; }}"
        for kind in ("file", "message", "field", "enum", "enum_value")
    ),
    "confluent/type/decimal.proto": """package confluent.type;
        message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }""",
    "confluent/type/variant.proto": "package confluent.type; message Variant { bytes metadata = 1; bytes value = 2; }",
    "confluent/types/decimal.proto": 'import public "confluent/type/decimal.proto";',
}
"""Confluent's clients import these files without a reference."""
_MAP_ENTRY: Final = re.compile(r"\boption\s+map_entry\s*=\s*true\s*;")
_MAP_MARK: Final = "__map_entry__"
_REPAIRS_MAX: Final = 40
"""Runs of protoc for one text. A run finds one bad option of each field, message or enum."""


class Loaded(NamedTuple):
    """One file. The messages of `file` have the order of the descriptor that was sent, or else protoc's."""

    file: FileDescriptorProto
    implicit: frozenset[str] = frozenset()
    """The messages that a text declares by a map or a group."""
    repair: Repair | None = None
    """Set if protoc refuses the text as it stands."""


def is_descriptor(source: str) -> bool:
    return _BASE64.fullmatch(source.strip()) is not None


def is_well_known(name: str) -> bool:
    return name in _CONFLUENT or _GOOGLE.fullmatch(name) is not None


class Files:
    """The imports of one schema."""

    def __init__(self) -> None:
        self.by_name: dict[str, FileDescriptorProto] = {}
        """Each file follows its imports."""
        self._for_protoc: dict[str, FileDescriptorProto] = {}

    def add(self, name: str, source: str) -> None:
        """Load a reference. Raises ValueError."""
        self._keep(self.load(name, source).file)

    def load(self, name: str, source: str) -> Loaded:
        """Parse one file, and add its well-known imports. Raises ValueError."""
        if is_descriptor(source):
            try:
                loaded = Loaded(FileDescriptorProto.FromString(base64.b64decode(source)))
            except ValueError, DecodeError:
                raise ValueError("it is neither .proto text nor a base64 FileDescriptorProto") from None
            self.add_well_known(map(str, loaded.file.dependency))
        else:
            try:
                loaded = self.compile(source)
            except CompileError as refusal:
                loaded = self._repair(source, refusal)
        loaded.file.name = name
        return loaded

    def add_well_known(self, names: Iterable[str]) -> None:
        for name in names:
            if name in self.by_name:
                continue
            if name in _CONFLUENT:
                self.add(name, f'syntax = "proto3"; {_CONFLUENT[name]}')
            elif file := _google_file(name):
                self.add_well_known(file.dependency)
                self._keep(file)

    def _keep(self, file: FileDescriptorProto) -> None:
        self.by_name[file.name] = self._for_protoc[file.name] = file
        # protoc refuses an import with a map entry that it would not have generated itself.
        if foreign := entries_of(file) - maps_of(file, any_name=False):
            copy = self._for_protoc[file.name] = FileDescriptorProto.FromString(file.SerializeToString())
            for name, message in messages_of(copy):
                if name in foreign:
                    message.options.ClearField("map_entry")

    def compile(self, source: str) -> Loaded:
        """Parse a text without repairs. Raises CompileError."""
        self.add_well_known(_IMPORT.findall(source))
        # protoc refuses a map entry that has a `message` block, as in every text that Java prints of a descriptor.
        marked = _MAP_ENTRY.sub(f'reserved "{_MAP_MARK}";', source)
        imported = FileDescriptorSet(file=self._for_protoc.values()).SerializeToString()
        file = FileDescriptorSet.FromString(compiled(marked, imported)).file[0]
        implicit = entries_of(file) | groups_of(file)
        for _, message in messages_of(file):
            if _MAP_MARK in message.reserved_name:
                message.ClearField("reserved_name")
                message.options.map_entry = True
        return Loaded(file, frozenset(implicit))

    def _repair(self, source: str, refusal: CompileError) -> Loaded:
        """Compile a text that only Confluent's parser takes. Raises ValueError if it would fail there too."""
        references = [name for name in self.by_name if not is_well_known(name)]
        try:
            repair = Repair(source, self.by_name, references, _file_that_defines)
        except ValueError:
            raise refusal from None
        for _ in range(_REPAIRS_MAX):
            try:
                loaded = self.compile(repair.text())
            except CompileError as error:
                if repair.mend(error.reasons):
                    continue
                # Only the positions of the first run are those of the source.
                left = [reason for _, reason in error.reasons]
                if left and refusal.reasons and refusal.reasons[0][1] not in left and repair.has_all_imports:
                    raise ValueError(as_written(left[0])) from None
                break
            if _has_unique_names(loaded.file):
                return loaded._replace(repair=repair)
            break
        raise refusal


def _has_unique_names(file: FileDescriptorProto) -> bool:
    """Stand-ins hide from protoc that a name appears twice."""
    scopes = [[each.name for each in message.field] for _, message in messages_of(file)]
    scopes += [[each.name for each in enum.value] for enum in enums_of(file)]
    return all(len(set(map(as_written, names))) == len(names) for names in scopes)


def _google_file(name: str) -> FileDescriptorProto | None:
    """Google's files come from the generated modules that protobuf and googleapis-common-protos install."""
    if _GOOGLE.fullmatch(name):
        with suppress(ModuleNotFoundError):
            module = import_module(name.removesuffix(".proto").replace("/", ".") + "_pb2")
            return FileDescriptorProto.FromString(module.DESCRIPTOR.serialized_pb)
    return None


def _file_that_defines(name: str) -> str | None:
    """The well-known file that has the type or option with this full name."""
    if re.fullmatch(r"confluent\.(file|message|field|enum|enum_value)_meta", name):
        return META
    if name in ("confluent.type.Decimal", "confluent.type.Variant"):
        return name.lower().replace(".", "/") + ".proto"
    found = re.match(r"google\.(protobuf|type)\.\w+", name)
    return _google_types(found[1]).get(f".{found[0]}") if found else None


@cache
def _google_types(folder: str) -> dict[str, str]:
    found: dict[str, str] = {}
    for stem in _GOOGLE_FILES[folder].split():
        if file := _google_file(f"google/{folder}/{stem}.proto"):
            names = [each.name for each in file.message_type] + [each.name for each in file.enum_type]
            found |= {scope_of(file) + name: file.name for name in names}
    return found
