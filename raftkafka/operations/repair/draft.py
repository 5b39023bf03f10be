"""A settings file that is being changed, key by key.

Pure. Invariant: unchanged lines are preserved byte for byte, with their comments, line ends and encoding.
"""

from __future__ import annotations

import re
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.text_files import decode
from raftkafka.settings.files.hiding import HIDDEN, may_show
from raftkafka.settings.files.properties import COMMENTS, Property, escaped, scan
from raftkafka.settings.files.recognition import check_node_file

_LINE: Final = re.compile(r"[^\r\n]*(?:\r\n|\r|\n|$)")
_END: Final = re.compile(r"[\r\n]*\Z")


@frozen
class Change:
    """One edit of a settings file. `line` counts from 1 in the original file and is 0 for an added line."""

    line: int
    text: str


class Draft:
    """A file under repair. `name` identifies the file in messages. Raises ValueError if the content is not a node's settings."""

    def __init__(self, name: str, content: bytes) -> None:
        self.name = name
        try:
            self._file = decode(content)
            self.original = self.text = self._file.checked(COMMENTS)
            check_node_file(self.text)
        except ValueError as error:
            raise ValueError(f"{name} {error}") from error
        self._why: dict[str, tuple[str, list[str]]] = {}
        self._lines = {each.key: each.line for each in scan(self.text)[0]}

    @property
    def found(self) -> dict[str, Property]:
        """The effective properties, including the changes so far."""
        return {each.key: each for each in scan(self.text)[0]}

    @property
    def changes(self) -> list[Change]:
        """One for each key, with all reasons."""
        return [
            Change(line=self._lines.get(key, 0), text=": ".join([written, "; ".join(why)]))
            for key, (written, why) in self._why.items()
        ]

    @property
    def content(self) -> bytes:
        is_mixed = self.original != self._file.text
        return self._file.mark + self.text.encode("utf-8" if is_mixed else self._file.encoding)

    def value(self, *keys: str) -> str | None:
        """The value of the first of these keys that the file has."""
        found = self.found
        return next((found[key].value for key in keys if key in found), None)

    def put(self, key: str, value: str, why: str, *, beside: str | None = None) -> None:
        """Set a key in place, else on a new line after `beside`, else at the end."""
        found = self.found
        written = f"{key}={escaped(value)}"
        if key in found:
            if found[key].value == value:
                return
            self._replace(found[key], written)
        elif beside is not None and beside in found:
            self._insert(found[beside].last_line, written)
        else:
            self._insert(len(self._split()), written)
        self._note(key, f"{key}={value}", why)

    def rename(self, key: str, name: str, why: str) -> None:
        found = self.found[key]
        self._replace(found, f"{name}={escaped(found.value)}")
        self._note(key, f"{name}={found.value}", why)

    def drop(self, key: str, why: str) -> None:
        """Remove a key, everywhere."""
        while (found := self.found.get(key)) is not None:
            lines = self._split()
            del lines[found.line - 1 : found.last_line]
            self.text = "".join(lines)
        self._note(key, f"without {key}", why)

    def _split(self) -> list[str]:
        """The lines, including their line endings."""
        return [line for line in _LINE.findall(self.text) if line]

    def _replace(self, found: Property, written: str) -> None:
        lines = self._split()
        end = _END.search(lines[found.last_line - 1])
        lines[found.line - 1 : found.last_line] = [written + (end[0] if end is not None else "")]
        self.text = "".join(lines)

    def _insert(self, after: int, written: str) -> None:
        lines = self._split()
        end = next((found[0] for line in lines if (found := _END.search(line)) is not None and found[0]), "\n")
        if lines and not lines[after - 1].endswith(("\r", "\n")):
            lines[after - 1] += end
        lines.insert(after, written + end)
        self.text = "".join(lines)

    def _note(self, key: str, written: str, why: str) -> None:
        name, has_value, value = written.partition("=")
        if has_value and not may_show(name, value):
            written = f"{name}={HIDDEN}"
        self._why[key] = (written, [*self._why.get(key, ("", []))[1], why])
