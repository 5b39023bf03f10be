"""Protobuf schemas, as .proto text or as a base64 FileDescriptorProto. protoc compiles the text. Layer 4."""

from __future__ import annotations

import base64
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Final, Self

from google.protobuf import descriptor_pool
from google.protobuf.descriptor import FileDescriptor
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.message import DecodeError

from raftkafka.schemas.formats import CACHED_MAX, Imports, Problem
from raftkafka.schemas.formats.protobuf_changes import Comparison, messages_in
from raftkafka.schemas.formats.protobuf_text import Printer

_NAME: Final = "default"
"""The file name that Confluent's serializers give to a schema."""
_PROTOC_TIMEOUT_S: Final = 20
_BASE64: Final = re.compile(r"[A-Za-z0-9+/\r\n]+=*")
_IMPORT: Final = re.compile(r"""\bimport\s*(?:public|weak|option)?\s*["']([^"']+)["']""")
_WELL_KNOWN: Final = re.compile(r"(google/(protobuf|type)|confluent(/types?)?)/\w+\.proto")
_MAP_ENTRY: Final = re.compile(r"\boption\s+map_entry\s*=\s*true\s*;")
_MAP_MARK: Final = "__map_entry__"

_Files = dict[str, FileDescriptorProto]
"""By name; each file follows its imports."""


class ParsedSchema:
    def __init__(self, text: str, imports: Imports) -> None:
        files: _Files = {}
        for name, source in imports:
            files[name] = _load(name, source, files)
        file = _load(_NAME, text, files)
        self._imported = list(files.values())
        self._pool = descriptor_pool.DescriptorPool()
        try:
            for each in (*self._imported, file):
                self._pool.AddSerializedFile(each.SerializeToString())
            self._text = Printer(file, self._pool, normalize=False).text()
        except (TypeError, LookupError, AttributeError, DecodeError) as error:
            raise ValueError(f"inconsistent descriptor: {error}") from None
        # Only the text is stored, so a descriptor is valid only if its text compiles.
        self._file = _load(_NAME, self._text, files) if _BASE64.fullmatch(text.strip()) else file

    def text(self, *, normalize: bool) -> str:
        return Printer(self._file, self._pool, normalize=True).text() if normalize else self._text

    def check_new(self, *, defaults: bool) -> None:
        """Protobuf has no further rules for new schemas."""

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
    for name in names:
        if name not in files and _WELL_KNOWN.fullmatch(name) and (descriptor := _installed(name)):
            file = FileDescriptorProto.FromString(descriptor.serialized_pb)
            _add_well_known(file.dependency, files)
            files[name] = file


def _installed(name: str) -> FileDescriptor | None:
    """A well-known file, from the generated module that protobuf, googleapis-common-protos or confluent-kafka installs."""
    module = name.removesuffix(".proto").replace("/", ".") + "_pb2"
    if name.startswith("confluent/"):
        module = f"confluent_kafka.schema_registry.{module}"
    with suppress(ImportError):
        descriptor: FileDescriptor = import_module(module).DESCRIPTOR
        return descriptor
    return None


@lru_cache(maxsize=CACHED_MAX)
def _compile(source: str, imported: bytes) -> bytes:
    """Run protoc in a child process: it reports errors only on file descriptor 2, which belongs to the test."""
    if find_spec("grpc_tools") is None:
        raise ModuleNotFoundError(name="grpc_tools")
    with tempfile.TemporaryDirectory(prefix="raftkafka-protoc-") as directory:
        Path(directory, _NAME).write_bytes(source.encode())
        Path(directory, "in").write_bytes(imported)
        arguments = ["-I.", "--descriptor_set_in=in", "--descriptor_set_out=out", "--retain_options", _NAME]
        # `-m grpc_tools.protoc` would put its own copies of the well-known files before the references.
        program = "import sys, grpc_tools.protoc as protoc; sys.exit(protoc.main(sys.argv))"
        try:
            result = subprocess.run(  # noqa: S603 - fixed arguments
                [sys.executable, "-c", program, *arguments],
                cwd=directory,
                capture_output=True,
                timeout=_PROTOC_TIMEOUT_S,
                check=False,
            )
        except subprocess.TimeoutExpired:
            raise ValueError(f"protoc did not compile it within {_PROTOC_TIMEOUT_S} s") from None
        if result.returncode:
            report = result.stderr.decode(errors="replace")
            first = re.search(rf"^{_NAME}:(?!.*warning:) ?(.*)", report, re.MULTILINE)
            raise ValueError(first[1] if first else f"protoc failed: {report.strip()[-200:]}")
        return Path(directory, "out").read_bytes()
