"""Reads a regular expression of Java character by character, and decodes its escapes. Pure."""

from __future__ import annotations

import re
import sys
import unicodedata
from typing import Final

_QUOTATION: Final = re.compile(r"(?s)\\Q(?P<quoted>.*?)(?:\\E|\Z)|\\.")
_COMMENTS: Final = re.compile(r"(?:[ \t-\r]|#[^\0\n\r\x85\u2028\u2029]*)*")
_UNIX_COMMENTS: Final = re.compile(r"(?:[ \t-\r]|#[^\0\n]*)*")
_LETTER_ESCAPES: Final = {"a": "\a", "e": "\x1b", "f": "\f", "n": "\n", "r": "\r", "t": "\t"}
_DIGITS: Final = {
    "0": (8, r"([0-3][0-7]{2}|[0-7]{1,2})"),
    "x": (16, r"([0-9A-Fa-f]{2})|\{([0-9A-Fa-f]+)\}"),
    "u": (16, r"([0-9A-Fa-f]{4})"),
}


class PatternError(ValueError):
    """Java refuses the pattern or the replacement."""


class UnsupportedError(PatternError):
    """Java may accept the pattern, but its result cannot be reproduced exactly."""

    def __init__(self, construct: str) -> None:
        super().__init__(f"{construct} is not supported; write the pattern without it")


class Cursor:
    """A position in a pattern. `flags` holds the letters of the flags that apply there, such as `i`."""

    def __init__(self, pattern: str) -> None:
        self._text = _QUOTATION.sub(_escaped, pattern)
        self._at = 0
        self.flags: frozenset[str] = frozenset()

    def peek(self) -> str:
        """The next character after any spaces and comments of the flag `x`; empty at the end."""
        if "x" in self.flags:
            self.match(_UNIX_COMMENTS if "d" in self.flags else _COMMENTS)
        return self._text[self._at : self._at + 1]

    def next(self) -> str:
        self.peek()
        return self.raw()

    def raw(self) -> str:
        """Consume the next character, even if it is a space."""
        self._at += 1
        return self._text[self._at - 1 : self._at]

    def ahead(self, length: int) -> str:
        return self._text[self._at : self._at + length]

    def take(self, expected: str) -> bool:
        """Consume `expected` if it comes next."""
        self.peek()
        found = self.ahead(len(expected)) == expected
        self._at += len(expected) if found else 0
        return found

    def match(self, pattern: str | re.Pattern[str]) -> re.Match[str] | None:
        """Consume what matches here."""
        found = re.compile(pattern).match(self._text, self._at)
        self._at = self._at if found is None else found.end()
        return found

    def refuse_split_number(self) -> None:
        """With the flag `x`, Java continues a number after a space."""
        before = self._at
        if self.peek().isdigit() and self._at > before:
            raise UnsupportedError("a space between the digits of an escape")

    def escaped_character(self, letter: str) -> str:
        """The character that a backslash and `letter` stand for. Consumes the digits or the name that follow."""
        if letter in _DIGITS:
            return self._numbered(letter)
        if letter == "c" and self.peek():
            return chr(ord(self.next()) ^ 64)
        if letter == "N" and (name := self.match(r"\{([^}]*)\}")):
            return _named(name[1])
        if letter in _LETTER_ESCAPES:
            return _LETTER_ESCAPES[letter]
        if not letter or (letter.isascii() and letter.isalnum()):
            raise PatternError(f"\\{letter} is not a valid escape here")
        return letter

    def _numbered(self, letter: str) -> str:
        base, digits = _DIGITS[letter]
        found = self.match(digits)
        code = -1 if found is None else int(found[found.lastindex or 0], base)
        if not 0 <= code <= sys.maxunicode:
            raise PatternError(f"\\{letter} is not followed by the digits of a character")
        if letter == "0":
            self.refuse_split_number()
        if not "\ud800" <= chr(code) <= "\udfff":
            return chr(code)
        low = self.match(r"\\u([dD][c-fC-F][0-9A-Fa-f]{2})") if letter == "u" and chr(code) < "\udc00" else None
        if low is None:
            raise UnsupportedError("half of a surrogate pair")
        return bytes.fromhex(f"{code:x}{low[1]}").decode("utf-16-be")


def _named(name: str) -> str:
    try:
        return chr(ord(unicodedata.lookup(name.strip())))
    except KeyError, TypeError:  # Python also has names for sequences of characters.
        raise PatternError(f"no character has the name {name}") from None


def _escaped(found: re.Match[str]) -> str:
    r"""Replace `\Q...\E` by escapes. A digit is written in hexadecimal, so that it cannot extend an earlier escape."""
    if found["quoted"] is None:
        return found[0]
    return "".join(
        [f"\\x{ord(each):02x}" if each.isascii() and not each.isalpha() else each for each in found["quoted"]]
    )
