"""Where a machine keeps raftkafka's files, and how they are replaced."""

from __future__ import annotations

import itertools
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .contents import MANIFEST, properties_of, read_manifest

Owners = tuple[int, int]


@dataclass(frozen=True, kw_only=True)
class Machine:
    etc: Path = Path("/etc/raftkafka")
    state: Path = Path("/var/lib/raftkafka")
    units: Path = Path("/etc/systemd/system")
    vendor_units: Path = Path("/usr/local/lib/systemd/system")
    opt: Path = Path("/opt/raftkafka")
    run: Path = Path("/run")

    def record(self) -> dict[str, Any]:
        """The manifest of the installed bundle, with the digest of each file as that bundle had it. Empty without one."""
        return read_manifest(self.etc / MANIFEST) if (self.etc / MANIFEST).exists() else {}

    def node_ids(self) -> set[int]:
        """The nodes that have run here, or are installed or enabled."""
        used = [each.name for each in self.state.glob("node-*") if each.is_dir() and any(each.iterdir())]
        enabled = [each.stem for each in self.units.glob("*.wants/raftkafka@*.service")]
        numbers = [name.removeprefix("node-").removeprefix("raftkafka@") for name in (*used, *enabled)]
        found, record = {int(each) for each in numbers if each.isdecimal()}, self.record()
        return found | ({record["node_id"]} if record else set())

    def settings(self, node_id: int) -> dict[str, str]:
        path = self.etc / f"server-{node_id}.properties"
        return properties_of(path.read_bytes()) if path.exists() else {}

    def drop_in(self, node_id: int) -> Path:
        return self.units / f"raftkafka@{node_id}.service.d" / "10-bundle.conf"

    def home(self, node_id: int) -> Path:
        """The node's working directory, and its log directory by default."""
        return self.state / f"node-{node_id}"

    def founding_file(self, node_id: int) -> Path:
        """A deployed node may found a cluster only while this file exists. It deletes the file once it has a cluster."""
        return self.home(node_id) / "may-found"


def replace_file(path: Path, content: bytes, owners: Owners, mode: int) -> None:
    """The file appears at once, durably, with its owner and mode."""
    new = path.with_name(f"{path.name}.new")
    new.unlink(missing_ok=True)
    with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(content)
        file.flush()
        os.fchown(file.fileno(), *owners)
        os.fchmod(file.fileno(), mode)
        os.fsync(file.fileno())
    new.replace(path)
    directory = os.open(path.parent, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


def save_copy(path: Path, owners: Owners) -> Path:
    """Copy the file to `NAME.before-N`, which only its owner can read."""
    names = (path.with_name(f"{path.name}.before-{number}") for number in itertools.count(1))
    copy = next(each for each in names if not os.path.lexists(each))
    replace_file(copy, path.read_bytes(), owners, 0o600)
    return copy
