"""Splits .proto text into statements, with the tolerance of the parser in Confluent's registry.

That parser, Square's Wire, takes names such as `db-main` and options that no file defines.
"""

from __future__ import annotations

import json
import re
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

_TOKEN: Final = re.compile(
    r"""\s+|//[^\n]*|/\*.*?\*/|(/\*.*|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[\w.+-]+|.)""", re.ASCII | re.DOTALL
)
_ESCAPE: Final = re.compile(r"\\(?:([0-7]{1,3})|[xX]([0-9a-fA-F]{1,2})|(.))", re.DOTALL)
_CONTROLS: Final = dict(zip("abfnrtv", "\a\b\f\n\r\t\v", strict=True))
_STAND_IN: Final = re.compile(r"Name0x((?:[2-7][0-9a-f])*)x[0-9a-f]*x")
_DEPTH_MAX: Final = 100


class Option(NamedTuple):
    """One `name = value`."""

    name: str
    tokens: tuple[str, ...]
    """Those of the value."""
    meaning: str
    """The value in a form that does not depend on its layout."""


@dataclass(slots=True, eq=False)
class Statement:
    """The words before a semicolon or a body. An `option` statement has that one word, and one option."""

    words: list[str]
    options: list[Option] = field(default_factory=list)
    body: list[Statement] | None = None
    parent: Statement | None = None

    def walk(self) -> Iterator[Statement]:
        """All statements in the body, at any depth."""
        for each in self.body or ():
            yield each
            yield from each.walk()


def statements(text: str) -> Statement:
    """The file, as a statement without words. Raises ValueError."""
    tokens = deque(each for each in _TOKEN.findall(text.removeprefix("\ufeff")) if each)
    tokens.append("}")
    file = Statement(words=[])
    try:
        _read_body(tokens, file, depth=0)
    except IndexError:
        raise ValueError("the text ends too early") from None
    if tokens:
        raise ValueError("a brace closes nothing")
    return file


def stand_in(name: str, scope: str = "") -> str:
    """An identifier for a name that protoc refuses. Equal names get different ones in different scopes."""
    return f"Name0x{name.encode().hex()}x{scope.encode().hex()}x"


def as_written(text: str) -> str:
    """The text with the original name in the place of each `stand_in`."""
    return _STAND_IN.sub(lambda found: bytes.fromhex(found[1]).decode(), text) if "Name0x" in text else text


def is_string(word: str) -> bool:
    return len(word) > 1 and word[0] in "\"'"


def content_of(literal: str) -> str:
    """The characters of a string literal, as Wire reads them."""
    return _ESCAPE.sub(_character, literal[1:-1])


def without_byte_escapes(text: str) -> str:
    """The text as Wire reads it. For protoc, an escape above 127 is a byte of UTF-8. For Wire, it is a character."""
    return _ESCAPE.sub(lambda found: found[0] if _character(found).isascii() else _character(found), text)


def _character(escape: re.Match[str]) -> str:
    octal, hexadecimal, other = escape.groups()
    if other:
        return _CONTROLS.get(other, other)
    return chr(int(octal, 8) if octal else int(hexadecimal, 16))


def _read_body(tokens: deque[str], parent: Statement, depth: int) -> None:
    """Read statements, and the brace that ends them."""
    _check_depth(depth)
    parent.body = []
    while (word := tokens.popleft()) != "}":
        if word == ";":
            continue
        statement = Statement(words=[word], parent=parent)
        parent.body.append(statement)
        if word == "option" and tokens[0] != "=":
            statement.options.append(_read_option(tokens))
            _expect(tokens, ";")
            continue
        while tokens[0] not in (";", "[", "{", "}"):
            statement.words.append(tokens.popleft())
        if _took(tokens, "["):
            while not _took(tokens, "]"):
                statement.options.append(_read_option(tokens))
                _took(tokens, ",")
        if _took(tokens, "{"):
            _read_body(tokens, statement, depth + 1)
        else:
            _expect(tokens, ";")


def _read_option(tokens: deque[str]) -> Option:
    name = ""
    while not _took(tokens, "="):
        if tokens[0] in (";", "]", "}"):
            raise ValueError("an option has no value")
        name += tokens.popleft()
    taken: list[str] = []
    value = _read_value(tokens, taken, depth=0)
    return Option(name=name, tokens=tuple(taken), meaning=json.dumps(value, sort_keys=True))


def _read_value(tokens: deque[str], taken: list[str], depth: int) -> list[Any]:
    """Move the tokens of a value to `taken`. A single value is a list of one, as for a repeated field."""
    _check_depth(depth)

    def take() -> str:
        taken.append(tokens.popleft())
        return taken[-1]

    first = take()
    values: list[Any] = []
    if first == "{":
        fields: dict[str, list[Any]] = {}
        while (name := take()) != "}":
            if name in (",", ";"):
                continue
            while name.startswith("[") and not name.endswith("]"):
                name += take()
            if tokens[0] == ":":
                take()
            fields.setdefault(name, []).extend(_read_value(tokens, taken, depth + 1))
        values.append(fields)
    elif first == "[":
        while tokens[0] != "]":
            values += _read_value(tokens, taken, depth + 1)
            if tokens[0] == ",":
                take()
        take()
    elif is_string(first):
        text = content_of(first)
        while is_string(tokens[0]):
            text += content_of(take())
        values.append(f'"{text}')
    elif re.fullmatch(r"[\w.+-]+", first, re.ASCII):
        values.append(first)
    else:
        raise ValueError(f"{first:.20} is no value")
    return values


def _took(tokens: deque[str], word: str) -> bool:
    if tokens[0] != word:
        return False
    tokens.popleft()
    return True


def _expect(tokens: deque[str], word: str) -> None:
    if not _took(tokens, word):
        raise ValueError(f"expected {word}")


def _check_depth(depth: int) -> None:
    if depth > _DEPTH_MAX:
        raise ValueError("it is nested too deeply")
