"""The files that a `KafkaContainer` would see in Docker, as files of the host. Layer 6."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path, PurePosixPath

from raftkafka.testing.errors import ClusterError


class ContainerFiles:
    """`mounts` maps a path in the container to a file or directory of the host."""

    def __init__(self, mounts: Mapping[str, Path]) -> None:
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

    def text(self, path: str, *, variable: str) -> str:
        """The content of the file that `variable` names. Raises ClusterError."""
        try:
            return Path(self.on_host(path)).read_text(encoding="utf-8")
        except (OSError, UnicodeDecodeError) as error:
            why = error.strerror if isinstance(error, OSError) else "it is not UTF-8"
            raise ClusterError(f"{variable}: {path} cannot be read ({why}); is it in a volume?") from None
