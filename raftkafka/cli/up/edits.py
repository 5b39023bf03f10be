"""Keeps a user's edits of `node-N.properties` when `rk up` writes the file again. Layer 5.

A comment in the file has a checksum of each setting that `rk up` wrote. Every other line is the user's. The checksums
are in the same file so that one atomic write replaces both.
"""

from __future__ import annotations

import zlib
from collections.abc import Container, Sequence
from pathlib import Path
from typing import Final

from raftkafka.cli.output import say
from raftkafka.cli.private_files import PUBLIC, replace_file
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.settings.files.properties import Property, natural_lines, parse
from raftkafka.model.text_files import text_of

_NOTICE: Final = "# rk up keeps the lines that you add or change. It writes its own again at each start."
_CHECKSUMS: Final = "# Checksums of its own lines:"
# `rk up` finds the nodes and their data by its own values of these.
_FIXED: Final = {
    "broker.id": "the file's name",
    "node.id": "the file's name",
    "log.dirs": "--data-dir",
    "listeners": "--port and --secure",
    "controller.listener": "--port",
    "controller.quorum.voters": "--port and --nodes",
    "http.listener": "--http-port",
    "schema.registry.listener": "--schema-registry-port",
}


def value_in(path: Path, key: str) -> str | None:
    """A setting of a node's file, if both exist. Raises ConfigurationError."""
    return {each.key: each.value for each in parse(_read(path), source=str(path))}.get(key)


def _read(path: Path) -> str:
    """The text of a node's file, empty if there is none yet. Raises ConfigurationError."""
    try:
        return text_of(path.read_bytes())
    except FileNotFoundError:
        return ""
    except ValueError as error:
        raise ConfigurationError(f"{path}: the file {error}") from error


def with_edits(path: Path, generated: str) -> str:
    """The new text of the file: the `generated` settings, with the user's lines in place of those with the same key.

    Raises:
        ConfigurationError: the file is malformed, or changes a setting that follows from the options of `rk up`.
    """
    before = _read(path)
    lines = natural_lines(before)
    found = parse(before, source=str(path))
    wanted = parse(generated, source=str(path))
    written = _written(path, lines, found, wanted) | {_checksum(each) for each in wanted if each.key in _FIXED}
    edits = [each for each in found if _checksum(each) not in written]
    for each in edits:
        if each.key in _FIXED:
            raise ConfigurationError(
                f"{path}:{each.line}: rk up takes {each.key} from {_FIXED[each.key]}; "
                "remove this line, or run the node with rk broker"
            )
    edited = {each.key for each in edits}
    own = [each for each in wanted if each.key not in edited]
    replaced = _line_numbers([each for each in found if each not in edits])
    kept = [
        line
        for number, line in enumerate(lines, start=1)
        if number not in replaced and not line.startswith((_NOTICE, _CHECKSUMS))
    ]
    header = [_NOTICE, " ".join([_CHECKSUMS, *map(_checksum, own)])]
    new = natural_lines(generated)
    return "\n".join([*header, *(new[each.line - 1] for each in own), *kept]).rstrip("\n") + "\n"


def _written(path: Path, lines: Sequence[str], found: Sequence[Property], wanted: Sequence[Property]) -> set[str]:
    """The checksums of the settings that the last start wrote."""
    for line in lines:
        if line.startswith(_CHECKSUMS):
            return set(line.removeprefix(_CHECKSUMS).split())
    # Releases up to 0.4.0 wrote no checksums. The keys tell which lines are theirs, but not whether a value was edited.
    values = {each.key: each.value for each in wanted}
    for each in found:
        if each.key not in _FIXED and values.get(each.key, each.value) != each.value:
            say(f"{path}: {each.key} is now {values[each.key]}; if you had changed it, change it again")
    return {_checksum(each) for each in found if each.key in values or each.key in _FIXED}


def _checksum(setting: Property) -> str:
    return f"{zlib.crc32(f'{setting.key}={setting.value}'.encode(errors='surrogatepass')):08x}"


def _line_numbers(settings: Sequence[Property]) -> Container[int]:
    return {number for each in settings for number in range(each.line, each.last_line + 1)}


def write(path: Path, text: str) -> None:
    """Replace the file's text, and keep its mode, since the user may have added a secret."""
    if text != _read(path):
        mode = path.stat().st_mode & 0o777 if path.exists() else PUBLIC
        replace_file(path.resolve(), text.encode(), mode=mode)
