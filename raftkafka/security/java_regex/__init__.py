"""Java's regular expressions and replacements, as far as they can be reproduced exactly. Pure.

These cannot: the escapes for the end of the last match, a line break and a grapheme, the flag `c`, a lookbehind without
a maximum length, a repetition of something that can be empty, and references to some groups inside lookarounds, atomic
groups and repetitions.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

import regex

from raftkafka.security.java_regex.cursor import PatternError
from raftkafka.security.java_regex.translation import GROUP_NAME, Translation

__all__ = ["JavaPattern", "PatternError", "Replacement"]

Replacement = Sequence[str | int]
"""Literal text and the numbers of groups."""

_REPLACEMENT_PART: Final = re.compile(rf"(?s)\\(.)|([^\\$])|\$\{{({GROUP_NAME})\}}|\$([0-9]+)|.")


class JavaPattern:
    """A compiled `java.util.regex.Pattern`. Raises PatternError."""

    def __init__(self, pattern: str) -> None:
        self._translation = Translation(pattern)
        self.group_count = self._translation.group_count
        try:
            self._compiled = regex.compile(self._translation.text, regex.VERSION1)
        except regex.error as error:
            raise PatternError(r"a \p{...} names no known class, script or block") from error

    def matches(self, text: str) -> bool:
        """Whether the pattern matches the whole text."""
        return self._compiled.fullmatch(text) is not None

    def replacement(self, text: str) -> Replacement:
        """Parse a replacement with `$1`, `${name}` and backslashes. Raises PatternError."""
        parts: list[str | int] = []
        for found in _REPLACEMENT_PART.finditer(text):
            escaped, plain, name, digits = found.groups()
            if escaped or plain:
                parts.append(escaped or plain)
            elif name in self._translation.names:
                parts.append(self._translation.names[name])
            elif digits and int(digits[0]) <= self.group_count:
                # The number takes as many digits as still name a group.
                length = max(each for each in range(1, len(digits) + 1) if int(digits[:each]) <= self.group_count)
                parts += [int(digits[:length]), *digits[length:]]
            else:
                raise PatternError(rf"{found[0]} in the replacement names no group; write \$ for a dollar sign")
        for part in parts:
            if isinstance(part, int):
                self._translation.check_use(part)
        return tuple(parts)

    def replace_all(self, text: str, replacement: Replacement) -> str:
        """Replace every match, as `String.replaceAll` does: an empty match may follow directly on another match."""
        pieces: list[str] = []
        copied = start = 0
        while start <= len(text) and (found := self._compiled.search(text, start)):
            pieces.append(text[copied : found.start()])
            pieces += [each if isinstance(each, str) else found[each] or "" for each in replacement]
            copied = found.end()
            start = copied if found[0] else copied + 1
        return "".join(pieces) + text[copied:]
