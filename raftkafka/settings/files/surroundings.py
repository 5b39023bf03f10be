"""What a settings file may refer to: environment variables and other files. `adapters.system.surroundings` has the real ones."""

from __future__ import annotations

import errno
import posixpath
from collections.abc import Mapping
from dataclasses import field
from typing import Final, Protocol

from raftkafka.model.frozen import frozen


class Surroundings(Protocol):
    """The environment and the files of the process that uses the settings."""

    @property
    def environment(self) -> Mapping[str, str]: ...

    def read(self, path: str) -> bytes:
        """The content of a file. Raises OSError."""

    def real_path(self, path: str) -> str:
        """The absolute path without symbolic links. Raises OSError if nothing exists there."""


class UnavailableError(ValueError):
    """A file or variable is missing here. The settings may still be right for another machine."""


@frozen
class GivenSurroundings:
    """Surroundings that consist of these variables and files only."""

    environment: Mapping[str, str] = field(default_factory=dict)
    files: Mapping[str, bytes] = field(default_factory=dict)

    def read(self, path: str) -> bytes:
        if path not in self.files:
            raise FileNotFoundError(errno.ENOENT, "No such file or directory")
        return self.files[path]

    def real_path(self, path: str) -> str:
        return posixpath.normpath(path)


NOTHING: Final = GivenSurroundings()
