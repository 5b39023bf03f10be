"""Protobuf schemas, as .proto text or as a base64 FileDescriptorProto. protoc compiles the text. Layer 4."""

from __future__ import annotations

import base64
import os
import re
import tempfile
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from hashlib import sha256
from importlib import import_module
from typing import IO, Final, Self

from google.protobuf import descriptor_pool
from google.protobuf.descriptor import FileDescriptor
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.message import DecodeError
from grpc_tools import protoc  # type: ignore[import-untyped]

from raftkafka.schemas.cache import Cache
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.schemas.formats import Imports, Parsed, Problem
from raftkafka.schemas.formats.protobuf_changes import Comparison, messages_in
from raftkafka.schemas.formats.protobuf_text import Printer

_NAME: Final = "default"
"""The file name that Confluent's serializers give to a schema."""
_BASE64: Final = re.compile(r"[A-Za-z0-9+/\r\n]+=*")
_IMPORT: Final = re.compile(r"""\bimport\s*(?:public|weak|option)?\s*["']([^"']+)["']""")
_GOOGLE: Final = re.compile(r"google/(protobuf|type)/[a-z0-9_]+\.proto")
_CONFLUENT: Final = {
    "confluent/meta.proto": """package confluent; import "google/protobuf/descriptor.proto";
        message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
        message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }"""
    + "".join(
        f"extend google.protobuf.{kind.title().replace('_', '')}Options {{ Meta {kind}_meta = 1088; }}"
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

_Files = dict[str, FileDescriptorProto]
"""By name; each file follows its imports."""
_compiled: Final[Cache[bytes]] = Cache(16 << 20)
"""Many schemas share their imports."""


class ParsedSchema(Parsed):
    """A valid Protobuf schema. `descriptor` is the schema's own file. `pool` holds it with its imports."""

    def __init__(self, text: str, imports: Imports) -> None:
        files: _Files = {}
        for name, source in imports:
            files[name] = _load(name, source, files)
        file = _load(_NAME, text, files)
        self._imported = list(files.values())
        self.pool = descriptor_pool.DescriptorPool()
        try:
            for each in (*self._imported, file):
                self.pool.AddSerializedFile(each.SerializeToString())
            self._text = Printer(file, self.pool, normalize=False).text()
        except (TypeError, LookupError, AttributeError, DecodeError) as error:
            raise ValueError(f"inconsistent descriptor: {error}") from None
        self.descriptor: FileDescriptor = self.pool.FindFileByName(_NAME)
        # Only the text is stored, so a descriptor is valid only if its text compiles.
        self._file = _load(_NAME, self._text, files) if _BASE64.fullmatch(text.strip()) else file

    def text(self, *, normalize: bool) -> str:
        return Printer(self._file, self.pool, normalize=True).text() if normalize else self._text

    def formatted(self, form: str) -> str | None:
        return base64.b64encode(self._file.SerializeToString()).decode() if form == "serialized" else None

    def problems_reading(self, writer: Self) -> list[Problem]:
        return list(Comparison([writer._file, *writer._imported], [self._file, *self._imported]).problems())


def _load(name: str, source: str, files: _Files) -> FileDescriptorProto:
    """Parse one file, and add its well-known imports to `files`."""
    if _BASE64.fullmatch(source.strip()):
        try:
            file = FileDescriptorProto.FromString(base64.b64decode(source))
        except (ValueError, DecodeError):
            raise ValueError("it is neither .proto text nor a base64 FileDescriptorProto") from None
        _add_well_known(map(str, file.dependency), files)
    else:
        _add_well_known(_IMPORT.findall(source), files)
        # Confluent's registry stores the maps of a descriptor as explicit entry messages, which protoc refuses.
        source = _MAP_ENTRY.sub(f'reserved "{_MAP_MARK}";', source)
        compiled = _compile(source, FileDescriptorSet(file=files.values()).SerializeToString())
        file = FileDescriptorSet.FromString(compiled).file[0]
        for _, message in messages_in(file.message_type):
            if _MAP_MARK in message.reserved_name:
                message.ClearField("reserved_name")
                message.options.map_entry = True
    file.name = name
    return file


def _add_well_known(names: Iterable[str], files: _Files) -> None:
    """Google's files come from the generated modules that protobuf and googleapis-common-protos install."""
    for name in names:
        if name not in files and name in _CONFLUENT:
            files[name] = _load(name, f'syntax = "proto3"; {_CONFLUENT[name]}', files)
        elif name not in files and _GOOGLE.fullmatch(name):
            with suppress(ModuleNotFoundError):
                module = import_module(name.removesuffix(".proto").replace("/", ".") + "_pb2")
                file = FileDescriptorProto.FromString(module.DESCRIPTOR.serialized_pb)
                _add_well_known(file.dependency, files)
                files[name] = file


def _compile(source: str, imported: bytes) -> bytes:
    """Run protoc in this process. Its search path is the one file, so an import can name only a file of `imported`."""
    key = sha256(sha256(imported).digest() + source.encode()).digest()
    compiled = _compiled.get(key)
    if compiled is not None:
        return compiled
    with ExitStack() as stack:
        try:
            text = stack.enter_context(_unnamed_file(source.encode()))
            given = stack.enter_context(_unnamed_file(imported))
            out = stack.enter_context(_unnamed_file(b""))
            errors = stack.enter_context(_unnamed_file(b""))
            # protoc reports errors only on descriptor 2.
            original = os.dup(2)
        except OSError as error:
            raise RegistryError(Code.FAILED, f"The schema parser cannot create a temporary file: {error}") from None
        stack.callback(os.close, original)
        stack.callback(os.dup2, original, 2)
        os.dup2(errors.fileno(), 2)
        options = {f"proto_path={_NAME}": text, "descriptor_set_in": given, "descriptor_set_out": out}
        paths = [f"--{option}=/dev/fd/{file.fileno()}" for option, file in options.items()]
        if protoc.main(["protoc", *paths, "--retain_options", _NAME]):
            errors.seek(0)
            report = errors.read().decode(errors="replace")
            first = re.search(rf"^(?:{_NAME}|/dev/fd/\d+):(?!.*warning:) ?(.*)", report, re.MULTILINE)
            raise ValueError(first[1] if first else f"protoc failed: {report.strip()[-200:]}")
        out.seek(0)
        compiled = out.read()
    _compiled.put(key, compiled, len(compiled))
    return compiled


def _unnamed_file(content: bytes) -> IO[bytes]:
    """On Linux it is in memory: a container may have no writable directory."""
    file = os.fdopen(os.memfd_create(_NAME), "w+b") if hasattr(os, "memfd_create") else tempfile.TemporaryFile()  # noqa: SIM115
    file.write(content)
    file.seek(0)
    return file
