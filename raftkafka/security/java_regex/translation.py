"""Translates a pattern of `java.util.regex` into the syntax of the library `regex` (its version 1). Pure.

Invariant: the translation matches what Java matches, with the same groups, or the pattern is refused.
"""

from __future__ import annotations

from typing import Final

from raftkafka.security.java_regex import pieces
from raftkafka.security.java_regex.characters import bracketed, escaped_class, literal
from raftkafka.security.java_regex.cursor import Cursor, PatternError, UnsupportedError
from raftkafka.security.java_regex.named_classes import short_class
from raftkafka.security.java_regex.pieces import Piece

GROUP_NAME: Final = "[A-Za-z][A-Za-z0-9]*"
_MAX_DEPTH: Final = 50
_MAX_COUNT: Final = 10_000
_COUNTS: Final = {"?": (0, 1), "*": (0, None), "+": (1, None)}
_LINE_ENDS: Final = r"\n\r\x85\u2028\u2029"
_INSIDE_CRLF: Final = r"(?!(?<=\r)\n)"
_BOUNDARY_WORD: Final = r"[\p{L}\p{Nd}_]"
_MARK_ON_A_LETTER: Final = r"\p{Mn}(?<=[\p{L}\p{Nd}]\p{Mn}+)"


class Translation:
    """`text` is the translated pattern. It has `group_count` groups, and `names` gives the numbers of the named ones.

    Raises:
        PatternError: Java refuses the pattern, or it is not supported.
    """

    def __init__(self, pattern: str) -> None:
        self._cursor = Cursor(pattern)
        self._closed: set[int] = set()
        self._referenced: set[int] = set()
        self.group_count = 0
        self.names: dict[str, int] = {}
        whole = self._alternatives(0)
        self.text, self._unreliable = whole.text, whole.unreliable
        if self._cursor.peek():
            raise PatternError("there is a ) without a (")
        for number in self._referenced:
            self.check_use(number)

    def check_use(self, number: int) -> None:
        """Refuse a reference to a group in which Java may leave the text of an attempt that it gave up."""
        if number in self._unreliable:
            raise UnsupportedError(f"a reference to group {number} inside a lookaround, atomic or repeated group")

    def _alternatives(self, depth: int) -> Piece:
        branches = [self._sequence(depth)]
        while self._cursor.take("|"):
            branches.append(self._sequence(depth))
        return pieces.alternatives(branches)

    def _sequence(self, depth: int) -> Piece:
        found: list[Piece] = []
        while self._cursor.peek() not in {"", "|", ")"}:
            piece = self._group(depth + 1) if self._cursor.take("(") else self._atom()
            if piece is not None:
                found.append(self._quantified(piece))
        return pieces.sequence(found)

    def _atom(self) -> Piece:
        cursor = self._cursor
        if cursor.peek() == "{":  # Java applies such a count to the empty string.
            return Piece(text="", may_be_empty=True)
        character = cursor.next()
        if character in _COUNTS:
            raise PatternError(f"there is nothing to repeat before {character}")
        if character == "\\":
            return self._escape(cursor.raw())
        if character in {"^", "$"}:
            return Piece(text=self._anchor(character, multiline="m" in cursor.flags), may_be_empty=True)
        if character == ".":
            return Piece(text="(?s:.)" if "s" in cursor.flags else f"[^{self._line_ends}]")
        return Piece(text=bracketed(cursor) if character == "[" else literal(character, cursor.flags))

    @property
    def _line_ends(self) -> str:
        return r"\n" if "d" in self._cursor.flags else _LINE_ENDS

    def _anchor(self, character: str, *, multiline: bool) -> str:
        ends = f"[{self._line_ends}]"
        crlf, outside_crlf = ("", "") if "d" in self._cursor.flags else (r"\r\n|", _INSIDE_CRLF)
        if character == "^":
            return rf"(?<=\A|{ends}){outside_crlf}(?!\Z)" if multiline else r"\A"
        return outside_crlf + (rf"(?={ends}|\Z)" if multiline else rf"(?=(?:{crlf}{ends})?\Z)")

    def _escape(self, letter: str) -> Piece:
        cursor = self._cursor
        if letter in {"G", "R", "X"} or (letter == "b" and cursor.take("{g")):
            raise UnsupportedError(r"\b{g}" if letter == "b" else f"\\{letter}")
        if letter in {"A", "z", "Z"}:
            text = {"A": r"\A", "z": r"\Z"}.get(letter) or self._anchor("$", multiline=False)
            return Piece(text=text, may_be_empty=True)
        if letter in {"b", "B"}:
            return Piece(text=self._boundary(letter), may_be_empty=True)
        if letter == "k" or "1" <= letter <= "9":
            return self._reference(letter)
        return Piece(text=escaped_class(cursor, letter) or literal(cursor.escaped_character(letter), cursor.flags))

    def _boundary(self, letter: str) -> str:
        """As in Java 17, where `\\b` knows the letters of all scripts even without the flag `U`."""
        flags = self._cursor.flags
        word = f"{short_class('w', flags) if 'U' in flags else _BOUNDARY_WORD}|{_MARK_ON_A_LETTER}"
        return f"(?{'=' if letter == 'b' else '!'}(?<={word})(?!{word})|(?<!{word})(?={word}))"

    def _reference(self, letter: str) -> Piece:
        cursor = self._cursor
        if letter == "k":
            name = cursor.match(f"<({GROUP_NAME})>")
            if name is None or name[1] not in self.names:
                raise PatternError(r"\k must be followed by the name of an earlier group in < and >")
            number = self.names[name[1]]
        else:
            number = int(letter)
            while "0" <= cursor.peek() <= "9" and number * 10 + int(cursor.peek()) <= self.group_count:
                number = number * 10 + int(cursor.next())
        if number not in self._closed or "i" in cursor.flags:
            raise UnsupportedError("a back reference with the flag i, or to a group that has not ended,")
        self._referenced.add(number)
        return Piece(text=f"\\g<{number}>", may_be_empty=True, fits_lookbehind=False)

    def _group(self, depth: int) -> Piece | None:
        """None for flags that apply to the rest of the enclosing group."""
        if depth > _MAX_DEPTH:
            raise UnsupportedError(f"a nesting of more than {_MAX_DEPTH} groups")
        outer_flags = self._cursor.flags
        opening = self._opening()
        if opening is None:
            return None
        number = self.group_count if opening == "(" else 0
        inner = self._alternatives(depth)
        if not self._cursor.take(")"):
            raise PatternError("a group does not end with )")
        self._cursor.flags = outer_flags
        self._closed.add(number)
        return pieces.group(opening, inner, number)

    def _opening(self) -> str | None:
        cursor = self._cursor
        if cursor.take("?"):
            if kind := cursor.match("[:>]|<?[=!]"):
                return f"(?{kind[0]}"
            name = cursor.match(f"<({GROUP_NAME})>")
            if name is None:
                return self._flags()
            if name[1] in self.names:
                raise PatternError(f"two groups have the name {name[1]}")
            self.names[name[1]] = self.group_count + 1
        self.group_count += 1
        return "("

    def _flags(self) -> str | None:
        found = self._cursor.match("([idmsuxUc]*)(?:-([idmsuxUc]*))?([:)])")
        if found is None:
            raise PatternError("(? is followed by neither flags nor a group name of letters and digits")
        added, removed = (set(each.replace("U", "Uu")) for each in (found[1], found[2] or ""))
        if "c" in added:
            raise UnsupportedError("the flag c")
        self._cursor.flags = (self._cursor.flags | added) - removed
        return "(?:" if found[3] == ":" else None

    def _quantified(self, piece: Piece) -> Piece:
        counts = self._counts()
        if counts is None:
            return piece
        lazy = self._cursor.take("?")
        return pieces.repetition(piece, *counts, lazy=lazy, possessive=not lazy and self._cursor.take("+"))

    def _counts(self) -> tuple[int, int | None] | None:
        cursor = self._cursor
        if cursor.peek() in _COUNTS:
            return _COUNTS[cursor.next()]
        if not cursor.take("{"):
            return None
        found = cursor.match(r"([0-9]{1,10})(,([0-9]{0,10}))?\}")
        if found is None:
            raise PatternError(r"{ must begin a count such as {2,5}; write \{ for the character")
        least = int(found[1])
        most = least if found[2] is None else int(found[3]) if found[3] else None
        if most is not None and most < least:
            raise PatternError("a count ends before it begins")
        if max(least, most or 0) > _MAX_COUNT:
            raise UnsupportedError(f"a count above {_MAX_COUNT}")
        return least, most
