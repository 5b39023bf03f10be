r"""Parses Java properties into keys and values with their line numbers.

The format is that of `java.util.Properties.load`: comments with `#` or `!`, separators `=`, `:` or blanks, a
backslash that continues a line, the escapes `\t \n \r \f \uXXXX`. One deliberate difference: trailing whitespace is
dropped from values, because an invisible space after a port is hard to find.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Iterator
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen

LINES_MAX: Final = 100_000
SETTINGS_MAX: Final = 2_000
COMMENTS: Final = ("#", "!")

_TOO_MANY_LINES: Final = f"has more than {LINES_MAX:,} lines, the limit for properties"
_OTHER_LINES_MAX: Final = 200
"""More than the lines of a pasted key and chain that lack their backslashes, which get a message of their own."""
_SETTING: Final = re.compile(
    r"""\s* (?![^\s=:]{200}) (?:
        [a-z_]+ \s* =                                      # listeners=
        | [\w-]+ \s* = \s* [^=\s]                          # not the padding of Base64
        | [^\s=:,;/{]*? [^\W\d] \. [^\W\d] [^\s=:,;/{]* (?:[\s=:]|$)  # a key with dots, however it is damaged
    )""",
    re.VERBOSE,
)
_WORD_AND_VALUE: Final = re.compile(r"[a-z_]{1,200}[\s:]+\S")
_BLANKS: Final = " \t\f"
_UNICODE_ESCAPE: Final = re.compile(r"[0-9A-Fa-f]{4}")
_LETTER_ESCAPES: Final = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}


@frozen
class Property:
    """A key and its value. `line` (from 1) is the line of the key and `last_line` the end of the value; 0 if the
    property is not from a file.
    """

    key: str
    value: str
    line: int
    last_line: int = 0


@frozen
class Malformed:
    """A line that cannot be parsed, and the reason."""

    line: int
    problem: str


def parse(text: str, *, source: str) -> tuple[Property, ...]:
    r"""All properties of `text` in their order, repeated keys included; `source` names the file in messages.

    Raises:
        ConfigurationError: a malformed `\u` escape, or a line without a key.
    """
    found, malformed = scan(text)
    if malformed:
        raise ConfigurationError(f"{source}:{malformed[0].line}: {malformed[0].problem}")
    return found


def scan(text: str) -> tuple[tuple[Property, ...], tuple[Malformed, ...]]:
    """Like `parse`, but returns the malformed lines instead of raising."""
    if _has_too_many_lines(text):
        return (), (Malformed(line=LINES_MAX + 1, problem=f"the file {_TOO_MANY_LINES}"),)
    found: list[Property] = []
    malformed: list[Malformed] = []
    for line, last_line, logical in _logical_lines(text):
        try:
            found.append(_property(line, last_line, logical))
        except ValueError as error:
            malformed.append(Malformed(line=line, problem=str(error)))
    return tuple(found), tuple(malformed)


def check_kind(text: str) -> None:
    """Refuse a text that has no settings, such as a log or a private key. Java's syntax would make a key of each line.

    Raises:
        ValueError: the message ends the sentence "the file ...", and quotes nothing.
    """
    if _has_too_many_lines(text):
        raise ValueError(_TOO_MANY_LINES)
    lines = {logical for _, _, logical in _logical_lines(text)}
    if len(lines) > SETTINGS_MAX:
        raise ValueError(f"is no properties file: it has more than {SETTINGS_MAX:,} entries, which is the limit")
    others = [each for each in lines if not _SETTING.match(each)]
    # Java also reads `acks all` and `acks: all`.
    is_short = len(lines) < 3 and all(map(_WORD_AND_VALUE.match, others))
    if len(others) > _OTHER_LINES_MAX or (len(others) == len(lines) and not is_short):
        raise ValueError("is no properties file: its lines are not of the form key=value")


def _has_too_many_lines(text: str) -> bool:
    return max(text.count("\n"), text.count("\r")) > LINES_MAX


def _logical_lines(text: str) -> Iterator[tuple[int, int, str]]:
    """Join continued lines and skip comments and empty lines. Yields the first and last line number with each text."""
    parts: list[str] = []
    began = number = 0
    for number, natural in enumerate(natural_lines(text), start=1):
        line = natural.lstrip(_BLANKS)
        if not any(parts):
            parts = []
            if not line or line[0] in COMMENTS:
                continue
            began = number
        # An even number of trailing backslashes is a run of escaped backslashes, not a continuation.
        backslashes = len(line) - len(line.rstrip("\\"))
        if backslashes % 2:
            parts.append(line[:-1])
            continue
        parts.append(line)
        yield began, number, "".join(parts)
        parts = []
    if any(parts):
        yield began, number, "".join(parts)


def natural_lines(text: str) -> list[str]:
    """The lines as an editor counts them."""
    return text.removeprefix("\ufeff").replace("\r\n", "\n").replace("\r", "\n").split("\n")


def escaped(value: str) -> str:
    """A value in printable ASCII, which fits a file in any encoding. Java's escapes are units of UTF-16."""
    units = struct.iter_unpack(">H", value.replace("\\", "\\\\").encode("utf-16-be", "surrogatepass"))
    return "".join([chr(unit) if " " <= chr(unit) <= "~" else f"\\u{unit:04x}" for (unit,) in units])


def _property(line: int, last_line: int, logical: str) -> Property:
    end = _key_end(logical)
    rest = logical[end:].lstrip(_BLANKS)
    if rest[:1] in {"=", ":"}:
        rest = rest[1:].lstrip(_BLANKS)
    key, value = _unescape(logical[:end]), _unescape(rest)
    if not key:
        raise ValueError(f"there is no key before {logical[:1]!r}")
    return Property(key=key, value=value.rstrip(), line=line, last_line=last_line)


def _key_end(logical: str) -> int:
    escaped = False
    for position, char in enumerate(logical):
        if not escaped and (char in "=:" or char in _BLANKS):
            return position
        escaped = char == "\\" and not escaped
    return len(logical)


def _unescape(raw: str) -> str:
    if "\\" not in raw:
        return raw
    out: list[str] = []
    position = 0
    while position < len(raw):
        char = raw[position]
        position += 1
        if char != "\\" or position == len(raw):
            out.append(char)
            continue
        escape = raw[position]
        position += 1
        if escape != "u":
            out.append(_LETTER_ESCAPES.get(escape, escape))
            continue
        digits = raw[position : position + 4]
        if not _UNICODE_ESCAPE.fullmatch(digits):
            # The text is not quoted, because it may be part of a password.
            raise ValueError("malformed escape: four hexadecimal digits must follow '\\u'; write a backslash as '\\\\'")
        out.append(chr(int(digits, 16)))
        position += 4
    try:
        # Java writes a character beyond U+FFFF as two escapes.
        return "".join(out).encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeDecodeError:
        raise ValueError("malformed escape: '\\ud800' to '\\udfff' are valid only in pairs") from None
