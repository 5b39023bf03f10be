"""Runs protoc on one text."""

from __future__ import annotations

import os
import re
import tempfile
from contextlib import ExitStack
from hashlib import sha256
from typing import IO, Final

from grpc_tools import protoc  # type: ignore[import-untyped]

from raftkafka.schemas.cache import Cache
from raftkafka.schemas.errors import Code, RegistryError

FILE_NAME: Final = "default"
"""The file name that Confluent's serializers give to a schema."""
_ERROR: Final = re.compile(rf"^(?:{FILE_NAME}|/dev/fd/\d+):(?!.*warning:) ?((?:(\d+):\d+: )?(.*))", re.MULTILINE)

_compiled: Final[Cache[bytes]] = Cache(16 << 20)
"""Many schemas share their imports."""


class CompileError(ValueError):
    """protoc has refused a text. The message is its first error, with the position."""

    def __init__(self, report: str) -> None:
        found = _ERROR.findall(report)
        super().__init__(found[0][0] if found else f"protoc failed: {report.strip()[-200:]}")
        self.reasons: list[tuple[int, str]] = [(int(line or 0), reason) for _, line, reason in found]
        """Each error with its line, which counts from 1. It is 0 if protoc names none."""


def compiled(source: str, imported: bytes) -> bytes:
    """The FileDescriptorSet of `source`. Raises CompileError.

    protoc runs in this process. Its search path is the one file, so an import can name only a file of `imported`.
    """
    key = sha256(sha256(imported).digest() + source.encode()).digest()
    result = _compiled.get(key)
    if result is not None:
        return result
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
        options = {f"proto_path={FILE_NAME}": text, "descriptor_set_in": given, "descriptor_set_out": out}
        paths = [f"--{option}=/dev/fd/{file.fileno()}" for option, file in options.items()]
        if protoc.main(["protoc", *paths, "--retain_options", FILE_NAME]):
            errors.seek(0)
            raise CompileError(errors.read().decode(errors="replace"))
        out.seek(0)
        result = out.read()
    _compiled.put(key, result, len(result))
    return result


def _unnamed_file(content: bytes) -> IO[bytes]:
    """On Linux it is in memory: a container may have no writable directory."""
    file = os.fdopen(os.memfd_create(FILE_NAME), "w+b") if hasattr(os, "memfd_create") else tempfile.TemporaryFile()  # noqa: SIM115
    file.write(content)
    file.seek(0)
    return file
