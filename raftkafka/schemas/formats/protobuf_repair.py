"""Rewrites a text that Confluent's registry accepts into one that protoc accepts.

Invariant: the rewritten schema reads every record as the original does. Field numbers, types and the order of the
messages stay. Names get stand-ins, and options and reserved ranges are set aside.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Iterator
from typing import Final, NamedTuple

from raftkafka.schemas.formats.protobuf_syntax import (
    Option,
    Statement,
    as_written,
    content_of,
    is_string,
    stand_in,
    statements,
)

_NAME: Final = re.compile(r"[\w.-]+", re.ASCII)
_WITHOUT_NAMES: Final = ("syntax", "import", "option", "reserved", "extensions")
_TYPE_BOUND: Final = ("packed", "jstype", "ctype", "lazy", "unverified_lazy", "default")
"""The options that fit only some fields. protoc blames the field for them."""


class _Line(NamedTuple):
    """A line of the rewritten text. Each option has its own, so that an error tells which one protoc refuses."""

    text: str
    statement: Statement | None = None
    option: Option | None = None


class Repair:
    """One text on its way to protoc. Raises ValueError for a text that Confluent refuses too.

    `available` has the files that an import can name, and `references` those that the registration has named.
    `well_known` gives the file that defines a type or option of Google or Confluent.
    """

    def __init__(
        self,
        text: str,
        available: Collection[str],
        references: Collection[str],
        well_known: Callable[[str], str | None],
    ) -> None:
        self._file = statements(text)
        self._well_known = well_known
        self._lines: list[_Line] = []
        self.notes: list[str] = []
        """What the original says and the rewritten text does not, in a form that is the same for every layout."""
        self.is_faithful = True
        """Whether the rewritten text could be stored for the original, because it has only gained well-known imports."""

        top = self._file.body or []
        kinds = {each.words[0] for each in top}
        if "edition" in kinds or not kinds & {"message", "enum", "extend", "service"}:
            raise ValueError("it has an edition, or declares nothing")
        self.written_imports = [_import_of(each) for each in top if each.words[0] == "import"]
        """The name of each import of the original, and whether it is public."""
        self._file.body = [each for each in top if each.words[0] != "import"]
        self._imports = {name: is_public for name, is_public in sorted(self.written_imports) if name in available}
        # Confluent looks for a type in all references, whatever their names are.
        self._imports = dict.fromkeys(references, False) | self._imports
        self.has_all_imports = all(name in available for name, _ in self.written_imports)
        if self._imports.keys() != {name for name, _ in self.written_imports}:
            self.is_faithful = False

        is_proto3 = any(each.words[0] == "syntax" and "proto3" in each.words[-1] for each in top)
        for each in list(self._file.walk()):
            _check_reserved(each)
            self._mend_names(each)
            self._mend_options(each)
            if each.words[0] == "enum" and each.body is not None:
                self._mend_enum(each, is_open=is_proto3)

    def text(self) -> str:
        """The rewritten text. `mend` takes the errors that protoc finds in it."""
        top = self._file.body or []
        self._lines = [line for each in top for line in _lines_of(each)]
        for name, is_public in self._imports.items():
            self._lines.append(_Line(f"import {'public ' * is_public}{json.dumps(name, ensure_ascii=False)};"))
        return "\n".join(each.text for each in self._lines)

    def mend(self, reasons: list[tuple[int, str]]) -> bool:
        """Remove the causes of these errors, which are given with their lines. False if none can be removed."""
        first = {number: reason for number, reason in reversed(reasons) if 0 < number <= len(self._lines)}
        faults = [(self._lines[number - 1], reason) for number, reason in first.items()]
        # Confluent knows these files without an import. An error in the value type of a map has no line.
        texts = [line.text for line, _ in faults] + [reason for number, reason in reasons if not number]
        names = {name for text in texts for name in _NAME.findall(text)}
        missing = {self._well_known(name.removeprefix(".")) or "" for name in names} - {"", *self._imports}
        if missing:
            self._imports |= dict.fromkeys(sorted(missing), False)
            return True
        mended = [self._mend_line(line, reason) for line, reason in faults]
        return any(mended)

    def _mend_line(self, line: _Line, reason: str) -> bool:
        statement = line.statement
        if statement is None or statement.parent is None:
            return False
        if line.option is not None:
            return self._set_aside(statement, [line.option])
        if "reserved" in reason.lower():
            return self._drop_reserved(statement.parent)
        words = statement.words
        if "=" not in words[1:] or statement.body is not None or words[0] == "syntax":
            return False
        at = words.index("=", 1) - 1
        is_value = statement.parent.words[:1] == ["enum"]
        if not is_value and "json" not in reason.lower():
            return self._set_aside(statement, [each for each in statement.options if each.name in _TYPE_BOUND])
        if self._set_aside(statement, [each for each in statement.options if each.name == "json_name"]):
            return True
        if as_written(words[at]) != words[at] or not words[at].isidentifier():
            return False
        # Unlike Java, protoc puts a value into the scope around its enum, and compares names without case or underscores.
        words[at] = stand_in(words[at], statement.parent.words[-1] if is_value else "")
        self.is_faithful = False
        return True

    def _mend_names(self, statement: Statement) -> None:
        words = statement.words
        if words[0] in _WITHOUT_NAMES:
            return
        for at, word in enumerate(words):
            if word == "=":
                break
            if _NAME.fullmatch(word):
                parts = [each if each.isidentifier() or not each else stand_in(each) for each in word.split(".")]
                words[at] = ".".join(parts)
                self.is_faithful &= words[at] == word

    def _mend_options(self, statement: Statement) -> None:
        """Mend what would stop protoc's parser, which then blames the following lines too."""
        self._set_aside(statement, [each for each in statement.options if each.tokens[0] == "["])
        is_text = statement.words[-4:-3] in (["string"], ["bytes"])
        for at, option in enumerate(statement.options):
            if option.name == "default" and is_text and _NAME.fullmatch(option.tokens[0]):
                # Java prints the default of a bytes field without quotes.
                statement.options[at] = option._replace(tokens=(f'"{option.tokens[0]}"',))

    def _mend_enum(self, enum: Statement, *, is_open: bool) -> None:
        body = enum.body or []
        values = [each for each in body if each.words[1:2] == ["="]]
        numbers = [_number("".join(each.words[2:])) for each in values]
        allows_aliases = any(option.name == "allow_alias" for each in body for option in each.options)
        if not values or (is_open and numbers[0] != 0):
            # The first value of an open enum must be zero. A record shows this one, which has no name, as its number.
            zero = Statement(words=[stand_in("", enum.words[-1]), "=", "0"], parent=enum)
            if 0 in numbers:
                zero = values[numbers.index(0)]
                body.remove(zero)
                self._note(enum, f"zero at {numbers.index(0)}")
            body.insert(0, zero)
            self.is_faithful = False
        has_aliases = len(set(numbers)) < len(numbers)
        if has_aliases != allows_aliases:
            for each in list(body):
                self._set_aside(each, [option for option in each.options if option.name == "allow_alias"])
        if has_aliases and not allows_aliases:
            body.append(Statement(words=["option"], options=[Option("allow_alias", ("true",), "")], parent=enum))
            self._note(enum, "aliases")

    def _set_aside(self, statement: Statement, options: list[Option]) -> bool:
        """Take options out of a statement. False if it has none of them."""
        taken = [each for each in statement.options if each in options]
        statement.options = [each for each in statement.options if each not in options]
        for each in taken:
            self._note(statement, f"{each.name}={each.meaning}")
        return bool(taken)

    def _drop_reserved(self, owner: Statement) -> bool:
        """Confluent does not check that reserved numbers and names are unused."""
        if owner.words[:1] == ["oneof"] and owner.parent is not None:
            owner = owner.parent
        reserved = [each for each in owner.body or () if each.words[0] == "reserved"]
        for each in reserved:
            for entry in " ".join(each.words[1:]).replace("'", '"').split(" , "):
                self._note(owner, f"reserved {entry}")
        owner.body = [each for each in owner.body or () if each not in reserved]
        return bool(reserved)

    def _note(self, statement: Statement, fact: str) -> None:
        self.notes.append(f"{_path_of(statement)}: {fact}")
        self.is_faithful = False


def _check_reserved(statement: Statement) -> None:
    """Wire takes only strings and ranges. An enum value or the type of a field may have the keyword as its name."""
    keyword, *words = statement.words
    if keyword != "reserved" or "=" in words:
        return
    if not all(is_string(each) or each in (",", "to", "max") or each.lstrip("-")[:1].isdigit() for each in words):
        raise ValueError("a reserved name has no quotes")


def _lines_of(statement: Statement) -> Iterator[_Line]:
    if statement.words == ["option"]:
        for each in statement.options:
            yield _Line(f"option {_text_of(each)};", statement, each)
        return
    if statement.words[0] == "oneof" and statement.body == []:
        return
    yield _Line(_joined(statement.words), statement)
    for at, each in enumerate(statement.options):
        yield _Line(f"{',' if at else '['} {_text_of(each)}", statement, each)
    yield _Line("]" * bool(statement.options) + (";" if statement.body is None else "{"))
    if statement.body is not None:
        for inner in statement.body:
            yield from _lines_of(inner)
        yield _Line("}")


def _text_of(option: Option) -> str:
    return f"{_joined([option.name])} = {_joined(option.tokens)}"


def _joined(tokens: Collection[str]) -> str:
    """Wire allows every character in a string."""
    return " ".join(tokens).replace("\n", r"\n").replace("\0", r"\000")


def _path_of(statement: Statement | None) -> str:
    """The names that lead to a statement. An `option` statement belongs to its parent."""
    if statement is None or not statement.words:
        return ""
    words = statement.words
    if words == ["option"]:
        return _path_of(statement.parent)
    name = words[words.index("=") - 1] if "=" in words else "".join(words[1:2])
    if words[0] == "extend":
        name = name.rpartition(".")[2]
    return f"{_path_of(statement.parent)}/{as_written(name)}"


def _import_of(statement: Statement) -> tuple[str, bool]:
    *keywords, literal = statement.words
    if not is_string(literal) or keywords[1:] not in ([], ["public"], ["weak"]):
        raise ValueError("an import names no file")
    return content_of(literal), "public" in keywords


def _number(literal: str) -> int:
    is_octal = re.fullmatch(r"-?0[0-7]+", literal)
    return int(literal, 8 if is_octal else 0)
