"""Chooses the demo's input: the largest log file on this machine."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from itertools import cycle, islice
from pathlib import Path
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen

READ_MAX_BYTES: Final = 64 << 20
_SNIFFED_BYTES: Final = 4096
_LOG_ROOTS: Final = (Path("/var/log"),)
_TEXT_ROOTS: Final = (Path("/var/lib/dpkg"), Path("/usr/share/common-licenses"), Path("/usr/share/doc"))
_FILES_LOOKED_AT_MAX: Final = 20_000


@frozen
class ChosenLog:
    """The file that the demo sends. `note` is set if the file is not a log."""

    path: Path
    note: str = ""


def choose(given: Path | None) -> ChosenLog:
    """Return the given file, else the largest readable text file under /var/log, else any text file with a note.

    Raises:
        ConfigurationError: the given file is not readable text, or no text file was found.
    """
    if given is not None:
        if not _is_text(given):
            raise ConfigurationError(f"{given} is not a readable text file, or is empty")
        return ChosenLog(path=given)
    if (found := _largest_text(_LOG_ROOTS)) is not None:
        return ChosenLog(path=found)
    if (found := _largest_text(_TEXT_ROOTS)) is not None:
        return ChosenLog(
            path=found,
            note=f"there is no readable log below /var/log; this is {found}, some other text. "
            "For a log of your own: make demo LOG=/path/to/file",
        )
    raise ConfigurationError("no readable text was found on this machine; name one: make demo LOG=/path/to/file")


def lines_of(path: Path, count: int) -> list[bytes]:
    """Return `count` lines, repeating the file if it is shorter."""
    with path.open("rb") as file:
        lines = file.read(READ_MAX_BYTES).splitlines()
    # Other tools would treat a carriage return as a line break.
    return list(islice(cycle([line.replace(b"\r", b" ") for line in lines]), count))


def _largest_text(roots: tuple[Path, ...]) -> Path | None:
    sized = sorted(((size, path) for root in roots for size, path in _files(root) if size), reverse=True)
    return next((path for _, path in sized if _is_text(path)), None)


def _files(root: Path) -> Iterator[tuple[int, Path]]:
    looked_at = 0
    for directory, _, names in os.walk(root):
        for name in names:
            looked_at += 1
            if looked_at > _FILES_LOOKED_AT_MAX:
                return
            path = Path(directory, name)
            try:
                status = path.lstat()
            except OSError:
                continue
            if stat.S_ISREG(status.st_mode):
                yield status.st_size, path


def _is_text(path: Path) -> bool:
    try:
        with path.open("rb") as file:
            head = file.read(_SNIFFED_BYTES)
    except OSError:
        return False
    control = sum(byte < 32 and byte not in b"\t\n\r\x1b" for byte in head)
    return bool(head.strip()) and b"\0" not in head and control * 100 < len(head)
