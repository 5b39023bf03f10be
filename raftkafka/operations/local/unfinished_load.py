"""The note that `rk up --load` keeps in the cluster's directory until its capture is completely loaded.

A load that times out keeps the note, and the next `rk up` finishes it, also without `--load`. A refused load is
abandoned, like one whose note an operator has removed: its staged files are deleted, and its topics stay.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

from raftkafka.model.errors import StartupError

if TYPE_CHECKING:
    from raftkafka.operations.capture.contents import Capture


class UnfinishedLoad:
    """The file has the capture's checksum and its path. The methods raise OSError."""

    def __init__(self, directory: Path) -> None:
        self._path = directory / "capture.loading"

    @property
    def way_out(self) -> str:
        """The last sentence of every error that leaves the note in place."""
        return f"To give the load up, and start with topics that may lack records or group offsets, remove {self._path}"

    def exists(self) -> bool:
        return self._path.exists()

    def begin(self, capture: Capture) -> None:
        written = self._path.with_suffix(".tmp")
        written.write_bytes(os.fsencode(f"{capture.checksum:08x} {os.path.abspath(capture.path)}"))
        written.replace(self._path)

    def end(self) -> None:
        self._path.unlink(missing_ok=True)

    def capture(self, given: Capture | None) -> Capture | None:
        """The capture whose load was interrupted, if any. That is `given` if it has the same content.

        Raises:
            StartupError: its file is gone or has changed.
        """
        from raftkafka.operations.capture.contents import CaptureError
        from raftkafka.operations.capture.file import read_capture

        if not self.exists():
            return None
        checksum, _, path = os.fsdecode(self._path.read_bytes()).partition(" ")
        if given is not None and f"{given.checksum:08x}" == checksum:
            return given
        try:
            found = read_capture(path)
        except CaptureError as error:
            why = str(error)
        else:
            if f"{found.checksum:08x}" == checksum:
                return found
            why = "the file has changed"
        raise StartupError(
            f"the load of {path} was interrupted, and cannot go on: {why}. Give the same capture with --load, or choose "
            f"another --data-dir. {self.way_out}"
        )
