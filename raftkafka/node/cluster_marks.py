"""The *marks* that show, outside a node's directories, that the node has belonged to a cluster. No I/O.

One mark is a hidden file beside the settings, and one is an object in the object store. Earlier releases read neither.
Clusters may share a folder or an object store, so each name identifies one node.
"""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.node.advertised import lasting_address
from raftkafka.settings.values import Settings
from raftkafka.storage.directory.identity import properties

ORDER: Final = "cluster.found.again"
_DIRECTORY_KEYS: Final = ("log.dirs", "log.dir", "metadata.log.dir")


@frozen
class Mark:
    """A mark that was found."""

    location: str
    """Its path or URL."""
    order: int = 0
    """The value of `cluster.found.again` with which the node has last run. That order is used up."""

    @staticmethod
    def decode(content: bytes, location: str) -> Mark:
        """A damaged mark is still a mark."""
        order = properties(content, separator="=").get(ORDER, "")
        return Mark(location=location, order=int(order) if order.isdecimal() else 0)


def encode_mark(settings: Settings, cluster_id: str) -> bytes:
    lines = [
        f"# Node {settings.node_id} has joined this cluster. If it loses its data, it founds no other without an order.",
        f"cluster.id={cluster_id}",
        f"{ORDER}={settings.found_again}",
    ]
    return "".join(f"{each}\n" for each in lines).encode()


def file_of_mark(settings_file: Path, node_id: int, overrides: Mapping[str, str]) -> Path:
    """An edit of `log.dirs` keeps the mark, since it may be a mistake. Overrides make several nodes of one file."""
    directories = [overrides[key] for key in _DIRECTORY_KEYS if key in overrides]
    suffix = f"-{_digest(*directories)}" if directories else ""
    return settings_file.with_name(f".{settings_file.name}.joined-{node_id}{suffix}")


def object_of_mark(settings: Settings) -> str:
    """An empty node knows neither its cluster nor that cluster's prefix, so only its settings can name the object."""
    directory = (settings.metadata_log_dir or settings.log_dirs[0]).absolute()
    return f"nodes/{settings.node_id}-{_digest(lasting_address(settings), str(directory))}"


def _digest(*texts: str) -> str:
    return sha256(ascii(texts).encode()).hexdigest()[:16]
