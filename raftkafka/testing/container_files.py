"""The files that a `KafkaContainer` would see in Docker, as files of the host."""

from __future__ import annotations

import posixpath
from collections.abc import Mapping
from pathlib import Path, PurePosixPath

from raftkafka._input_files import SETTINGS, read_bounded


class ContainerFiles:
    """The files that a container would see. `mounts` maps a path in the container to a file or directory of the host.

    With the container's `environment`, this implements `settings.files.surroundings.Surroundings`.
    """

    def __init__(self, mounts: Mapping[str, Path], environment: Mapping[str, str]) -> None:
        self.environment = environment
        self._mounts = mounts
        self.unused = set(mounts)

    def on_host(self, value: str) -> str:
        """The path on the host if `value` is a path below a mount, else `value`. The innermost mount applies."""
        path = PurePosixPath(value)
        inside = max((each for each in self._mounts if path.is_relative_to(each)), key=len, default=None)
        if inside is None:
            return value
        self.unused.discard(inside)
        return str(self._mounts[inside].absolute() / path.relative_to(inside))

    def read(self, path: str) -> bytes:
        return read_bounded(self.on_host(path), SETTINGS)

    def real_path(self, path: str) -> str:
        return posixpath.normpath(path)
