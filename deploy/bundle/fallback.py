"""Returns a node that does not come back from a change to the program and the files with which it served.

The copies stay on the machine until the node is ready again, so any later run can use them. They are in memory, because
they hold keys. Invariants: the cluster secret is never put back, since the other nodes may have dropped it; nor are
settings that would leave data behind.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from . import builds
from .contents import LOGINS, MANIFEST, STORE_SECRET, TRUSTED, properties_of
from .directories import Directories
from .machine import Machine, replace_file


class Fallback:
    def __init__(self, machine: Machine, node_id: int) -> None:
        self._machine, self._node_id = machine, node_id
        self._copies = machine.run / f"raftkafka-{node_id}.fallback"
        self._settings = f"server-{node_id}.properties"

    @property
    def exists(self) -> bool:
        return (self._copies / "build").exists()

    def remember(self, build: str) -> None:
        """Copy the files of a node that serves with `build`."""
        self.forget()
        self._copies.mkdir(mode=0o700)
        for path in filter(Path.is_file, self._files()):
            shutil.copy(path, self._copies)
        replace_file(self._copies / "build", build.encode(), (-1, -1), 0o600)

    def forget(self) -> None:
        (self._copies / "build").unlink(missing_ok=True)
        shutil.rmtree(self._copies, ignore_errors=True)

    def restore(self) -> bool:
        """Put the files back, and return whether any differed. Raises BundleError."""
        if not self.exists:
            return False
        machine, build = self._machine, (self._copies / "build").read_text()
        earlier = Directories(properties_of((self._copies / self._settings).read_bytes()), machine, self._node_id)
        Directories(machine.settings(self._node_id), machine, self._node_id).check_successor(earlier)
        copies = {path: self._copies / path.name for path in self._files() if path.is_file()}
        changed = [path for path, copy in copies.items() if copy.exists() and copy.read_bytes() != path.read_bytes()]
        for path in changed:
            found = path.stat()
            replace_file(path, copies[path].read_bytes(), (found.st_uid, found.st_gid), found.st_mode & 0o777)
        if build == builds.installed(machine):
            return bool(changed)
        link = machine.opt / "bin.new"
        link.unlink(missing_ok=True)
        link.symlink_to(f"versions/{build}/bin")
        link.replace(machine.opt / "bin")
        return True

    def _files(self) -> list[Path]:
        """The record comes last, as in an installation."""
        machine, node_id = self._machine, self._node_id
        names = (TRUSTED, f"node-{node_id}.pem", LOGINS, STORE_SECRET, self._settings, MANIFEST)
        units = [machine.vendor_units / "raftkafka@.service", machine.drop_in(node_id)]
        return [*units, *(machine.etc / name for name in names)]
