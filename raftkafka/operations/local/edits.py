"""Keeps a user's edits of `node-N.properties` when `rk up` writes the file again.

A comment in the file has a checksum of each setting that `rk up` wrote. Every other line is the user's. The checksums
are in the same file so that one atomic write replaces both.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.text_files import text_of
from raftkafka.operations.private_files import PUBLIC, replace_file
from raftkafka.operations.terminal.output import say
from raftkafka.settings.files.properties import COMMENTS, Property, natural_lines, parse
from raftkafka.settings.files.recognition import check_node_file

_NOTICE: Final = "# rk up keeps the lines that you add or change. Leave the next comment as it is."
_CHECKSUMS: Final = "# Checksums of the generated lines:"
# `rk up` finds the nodes and their data by its own values of these.
_FIXED: Final = {
    "broker.id": "the file's name",
    "node.id": "the file's name",
    "log.dirs": "--data-dir",
    "listeners": "--port and --secure",
    "advertised.listeners": "--port and --secure",
    "controller.listener": "--port",
    "controller.quorum.voters": "--port and --nodes",
    "http.listener": "--http-port",
    "schema.registry.listener": "--schema-registry-port",
}


class NodeFile:
    """A node's file as it is now; empty if there is none. Raises ConfigurationError if it is malformed."""

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            text = text_of(read_bounded(path, SETTINGS), comments=COMMENTS) if path.exists() else ""
            check_node_file(text)
        except ValueError as error:
            raise ConfigurationError(f"{path}: the file {error}") from error
        self._lines = natural_lines(text)
        self._settings = parse(text, source=str(path))
        listed = [line.removeprefix(_CHECKSUMS) for line in self._lines if line.startswith(_CHECKSUMS)]
        self._checksums = listed[0].split() if listed else None

    def generated_value(self, key: str) -> str | None:
        """The value that the last start wrote, unless the user has changed or removed it."""
        return next((each.value for each in self._generated({key}) if each.key == key), None)

    def check_log_directory(self, directory: Path) -> None:
        """Raises ConfigurationError if an edit names another log directory."""
        generated = self._generated({"log.dirs"})
        edits = [each for each in self._settings if each not in generated and each.value != str(directory)]
        self._refuse_fixed(edits, {"log.dirs": _FIXED["log.dirs"]}, {"log.dirs": str(directory)})

    def merged(self, generated: str, *, secure_keys: Iterable[str] = ()) -> str:
        """The `generated` settings, with this file's edits in place of those with the same key.

        Raises:
            ConfigurationError: an edit changes a setting that follows from the options of `rk up`.
        """
        wanted = parse(generated, source=str(self.path))
        values = {each.key: each.value for each in wanted}
        fixed = dict.fromkeys(secure_keys, "--secure") | _FIXED
        replaced = self._generated(values)
        replaced += [each for each in self._settings if each.key in fixed and each.value == values.get(each.key)]
        edits = [each for each in self._settings if each not in replaced]
        self._refuse_fixed(edits, fixed, values)
        if self._checksums is None:
            self._report_changes(replaced, values)
        edited = {each.key for each in edits}
        own = [each for each in wanted if each.key not in edited]
        header = [_NOTICE, " ".join([_CHECKSUMS, *map(_checksum, own)])]
        lines = natural_lines(generated)
        return "\n".join([*header, *(lines[each.line - 1] for each in own), *self._without(replaced)]).rstrip() + "\n"

    def _generated(self, keys: Iterable[str]) -> list[Property]:
        """The settings that the last start wrote. Releases up to 0.4.0 wrote no checksums, so there `keys` decide."""
        if self._checksums is None:
            return [each for each in self._settings if each.key in {*keys, *_FIXED}]
        # A user may repeat a generated line to keep its value, so only the first copy counts as generated.
        first = {_checksum(each): each for each in reversed(self._settings)}
        return [first[checksum] for checksum in self._checksums if checksum in first]

    def _refuse_fixed(self, edits: Iterable[Property], fixed: Mapping[str, str], values: Mapping[str, str]) -> None:
        """Refuse the first edit of a setting in `fixed`, which maps each key to the option that sets it."""
        for each in edits:
            if each.key not in fixed:
                continue
            advice = "remove this line"
            if each.key == "log.dirs":
                advice = f"move the node's data to {values[each.key]} or link it there, then {advice}"
            raise ConfigurationError(
                f"{self.path}:{each.line}: rk up takes {each.key} from {fixed[each.key]}; "
                f"{advice}, or run the node with rk broker"
            )

    def _report_changes(self, replaced: Iterable[Property], values: Mapping[str, str]) -> None:
        """Without checksums, an edited value looks like a generated one."""
        for each in replaced:
            if each.key not in _FIXED and each.value != values[each.key]:
                say(f"{self.path}: {each.key} changes from {each.value} to {values[each.key]}")

    def _without(self, settings: Sequence[Property]) -> list[str]:
        dropped = {number for each in settings for number in range(each.line, each.last_line + 1)}
        return [
            line
            for number, line in enumerate(self._lines, start=1)
            if number not in dropped and not line.startswith((_NOTICE, _CHECKSUMS))
        ]


def _checksum(setting: Property) -> str:
    line = f"{setting.key}={setting.value}"
    return f"{zlib.crc32(line.encode()):08x}"


def write(path: Path, text: str, *, like: Path) -> None:
    """Replace a node's file. It gets the mode of `like`, where its edits come from, since they may hold a secret."""
    content = text.encode()
    if not path.exists() or read_bounded(path, SETTINGS) != content:
        replace_file(path.resolve(), content, mode=like.stat().st_mode & 0o777 if like.exists() else PUBLIC)
