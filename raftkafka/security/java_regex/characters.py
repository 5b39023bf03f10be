"""Translates the parts of a Java pattern that match one character: literals and classes. Pure.

Letter case is spelled out in the result, because the library's own case folding differs from Java's.
"""

from __future__ import annotations

import functools
import string
from collections.abc import Set
from typing import Final

from raftkafka.security.java_regex.cursor import Cursor, PatternError, UnsupportedError
from raftkafka.security.java_regex.named_classes import SHORT_CLASSES, named_class, short_class

_END_OF_CASED_LETTERS: Final = 0x1_F000


def literal(character: str, flags: Set[str]) -> str:
    """The set that matches this character."""
    if "i" not in flags or (not character.isascii() and "u" not in flags):
        return f"[{_code(character)}]"
    if "u" not in flags:
        return f"[{_code(character.lower())}{_code(character.upper())}]"
    if character == "ß":  # In Java it matches the capital sharp s only beside another literal.
        raise UnsupportedError("ß with the flag u")
    folded = _lower(_upper(character))
    same = {character, folded, *[each for each, _, other in _cased_letters() if other == folded]}
    return f"[{''.join(map(_code, sorted(same)))}]"


def escaped_class(cursor: Cursor, letter: str) -> str | None:
    """The set for a backslash and `letter`; None if they do not stand for a class."""
    if letter in SHORT_CLASSES:
        return short_class(letter, cursor.flags)
    if letter not in {"p", "P"}:
        return None
    name = cursor.match(r"\{([^}]*)\}|([^{])")
    if name is None:
        raise PatternError(f"\\{letter} must be followed by a name in braces")
    return f"[{'^' * (letter == 'P')}{named_class(name[2] or name[1], cursor.flags)}]"


def bracketed(cursor: Cursor) -> str:
    """The set for a class in brackets. The cursor is behind its `[`."""
    negation = cursor.raw() if cursor.ahead(1) == "^" else ""
    operands = [""]
    begins_with_bracket = is_mixed = False
    # A "]" in the first place is a member.
    while operands == [""] or not cursor.take("]"):
        if cursor.take("&&"):
            if not operands[-1] or cursor.peek() in {"&", "]"}:
                raise UnsupportedError("&& without a class on each side")
            if is_mixed:  # Java would apply this && to the members behind the inner class only.
                raise UnsupportedError("an inner class followed by other members between two &&")
            operands.append("")
            begins_with_bracket = cursor.peek() == "["
        elif cursor.peek() == "&" and (len(operands) > 1 or "x" in cursor.flags):
            raise UnsupportedError("an & without a backslash in this class")
        elif cursor.take("["):
            operands[-1] += bracketed(cursor)
        else:
            operands[-1] += _member(cursor)
            is_mixed = begins_with_bracket
    return f"[{negation}{'&&'.join([f'[{each}]' for each in operands])}]"


def _member(cursor: Cursor) -> str:
    first = cursor.next()
    if not first:
        raise PatternError("a class does not end with ]")
    if first == "\\":
        letter = cursor.raw()
        if letter == "v" and cursor.ahead(1) == "-":
            first = "\v"
        elif found := escaped_class(cursor, letter):
            return found
        else:
            first = cursor.escaped_character(letter)
    if cursor.peek() != "-" or cursor.ahead(2) in {"-[", "-]"}:
        return literal(first, cursor.flags)
    cursor.next()
    last = cursor.next()
    if last == "\\":
        letter = cursor.raw()
        last = "\v" if letter == "v" else cursor.escaped_character(letter)
    if last < first:
        raise PatternError("a range in a class ends before it begins")
    return _range(first, last, cursor.flags)


def _range(first: str, last: str, flags: Set[str]) -> str:
    others: list[str] = []
    if {"i", "u"} <= flags:
        others = [each for each, *cases in _cased_letters() if any(first <= case <= last for case in cases)]
    elif "i" in flags:
        others = [each for each in string.ascii_letters if first <= each.swapcase() <= last]
    return f"[{_code(first)}-{_code(last)}{''.join(map(_code, others))}]"


def _code(character: str) -> str:
    return f"\\U{ord(character):08x}"


@functools.cache
def _cased_letters() -> tuple[tuple[str, str, str], ...]:
    """Each letter that has another case, with its capital and the small letter of that capital."""
    letters = [each for each in map(chr, range(_END_OF_CASED_LETTERS)) if each.upper() != each.lower()]
    return tuple([(each, _upper(each), _lower(_upper(each))) for each in letters])


def _upper(character: str) -> str:
    """Java maps a character to one character, where Python's `upper` may give several."""
    return next(each for each in (character.upper(), character.title(), character) if len(each) == 1)


def _lower(character: str) -> str:
    return character.lower()[0]
