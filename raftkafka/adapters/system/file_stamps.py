"""Tells whether a file has changed, without reading it."""

from __future__ import annotations

from pathlib import Path

Stamp = tuple[int, ...] | None


def stamp_of(path: Path | None) -> Stamp:
    """None if there is no such file. Take the stamp before the file is read."""
    try:
        found = None if path is None else path.stat()
    except OSError, ValueError:
        return None
    # The change time shows a new owner or mode, and a copy that has kept the size and the modification time.
    return None if found is None else (found.st_mtime_ns, found.st_ctime_ns, found.st_size, found.st_ino)
