"""The contents of a bundle, and its archive.

Invariant: nothing leaves this class, for the archive or the screen, before all known secrets are removed from it.
"""

from __future__ import annotations

import io
import tarfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from raftkafka.cli.commands.debug.secrets import Secrets
from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.private_files import PRIVATE, replace_file
from raftkafka.operations.terminal.output import sentence

FILE_BYTES_MAX: Final = 8 << 20
MISSING: Final = "missing.txt"
_FOLDER: Final = "raftkafka-debug"


class Bundle:
    """Text files by name, and what could not be collected."""

    def __init__(self) -> None:
        self.secrets = Secrets()
        self._files: dict[str, str] = {}
        self._missing: list[str] = []

    def __contains__(self, name: str) -> bool:
        return name in self._files

    def __len__(self) -> int:
        return len(self._files)

    def add(self, name: str, text: str) -> None:
        """Of a long text only the last whole lines stay, because a secret that is cut would not be recognized."""
        if len(content := text.encode(errors="replace")) >= FILE_BYTES_MAX:
            text = content[-FILE_BYTES_MAX:].partition(b"\n")[2].decode()
            self.lacks(f"the beginning of {name}", f"a file has at most {FILE_BYTES_MAX >> 20} MiB")
        self._files[name] = text.removesuffix("\n") + "\n"

    def discard(self, name: str) -> None:
        del self._files[name]

    def lacks(self, what: str, why: str) -> None:
        self._missing.append(f"{what}: {why}")

    @contextmanager
    def trying(self, what: str) -> Iterator[None]:
        """Note a failure of the block, and go on."""
        try:
            yield
        except (RaftKafkaError, OSError) as error:
            self.lacks(what, sentence(error))

    def missing(self) -> list[str]:
        return [" ".join(self.secrets.removed_from(each).split()) for each in self._missing]

    def write(self, path: Path) -> None:
        """Write a tar.gz that only its owner can read. Raises OSError."""
        files = {MISSING: "".join([f"{each}\n" for each in self.missing()]), **self._files}
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w:gz", compresslevel=6) as archive:
            for name, text in sorted(files.items()):
                content = self.secrets.removed_from(text).encode(errors="replace")
                entry = tarfile.TarInfo(f"{_FOLDER}/{name}")
                entry.size, entry.mode, entry.mtime = len(content), PRIVATE, int(time.time())
                archive.addfile(entry, io.BytesIO(content))
        replace_file(path, packed.getvalue())
