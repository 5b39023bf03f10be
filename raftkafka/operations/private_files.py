"""Writes files that may hold secrets, so that a crash leaves the old or the new content."""

from __future__ import annotations

import fcntl
import itertools
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded

PRIVATE: Final = 0o600
PUBLIC: Final = 0o644


def replace_file(path: Path, content: bytes, *, mode: int = PRIVATE) -> None:
    """Create or replace the file atomically."""
    move_into_place(staged(path, content, mode=mode), path)


def save_copy(path: Path, kind: str) -> Path:
    """Copy the file to the first free one of `NAME.KIND-1`, `NAME.KIND-2` and so on, and return that path."""
    names = (path.with_name(f"{path.name}.{kind}-{number}") for number in itertools.count(1))
    copy = next(each for each in names if not os.path.lexists(each))
    replace_file(copy, read_bounded(path, SETTINGS))
    return copy


def staged_name(path: Path) -> Path:
    return path.with_name(f"{path.name}.new")


def staged(path: Path, content: bytes, *, mode: int = PRIVATE) -> Path:
    """Write the content durably beside `path`, and return the name of that file."""
    new = staged_name(path)
    new.unlink(missing_ok=True)
    # Created with its final mode: there is no moment at which others could read it.
    with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    return new


def move_into_place(new: Path, path: Path) -> None:
    new.replace(path)
    with _opened(path.parent) as directory:
        os.fsync(directory)


@contextmanager
def locked(directory: Path) -> Iterator[None]:
    """Wait until no other command changes this directory."""
    with _opened(directory) as descriptor:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield


@contextmanager
def _opened(directory: Path) -> Iterator[int]:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
