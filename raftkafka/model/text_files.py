"""Turns the bytes of a user's file into text.

`UnicodeDammit` follows a byte-order mark, or else takes UTF-8, or else ISO 8859-1, the encoding of Java's properties
files. The last never fails, so the library consults no declaration and no optional detector. It also fits bytes that were
meant otherwise, so the result is checked. Each ValueError ends the sentence "the file ...".
"""

from __future__ import annotations

import re
from itertools import pairwise
from typing import Final

from raftkafka.model.frozen import frozen

_MISREAD_UTF_8: Final = re.compile("[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}")
_MISREAD: Final = re.compile(f"{_MISREAD_UTF_8.pattern}|[\x80-\x9f]")
"""What ISO 8859-1 makes of UTF-8, and of the euro sign, dashes and quotation marks of Windows-1252."""
_EMPTY: Final = (b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff")
"""What editors save for no text. The library misreads it, or logs a warning."""
_LINE_END: Final = re.compile(r"\r\n?|\n")


@frozen
class TextFile:
    """A decoded file. `text` is without the byte-order mark; `encoding` is Python's name."""

    text: str
    encoding: str = "utf-8"
    mark: bytes = b""

    def is_guessed(self, part: str) -> bool:
        """True if this part of the text depends on the guess of ISO 8859-1."""
        return self.encoding == "latin-1" and not part.isascii()

    def first_foreign_line(self) -> int | None:
        """The number, from 1, of the first line with bytes that are not UTF-8."""
        lines = _LINE_END.split(_MISREAD_UTF_8.sub("?", self.text)) if self.is_guessed(self.text) else ()
        return next((number for number, line in enumerate(lines, 1) if not line.isascii()), 1 if lines else None)

    def password(self) -> str:
        """The first line. Raises ValueError if it is guessed, because a client would send other bytes."""
        if self.is_guessed(line := _LINE_END.split(self.text, maxsplit=1)[0]):
            raise ValueError("is not in UTF-8: save the password in that encoding")
        return line

    def checked(self, comments: tuple[str, ...]) -> str:
        """The text, with each line decoded by itself, so that a stray byte changes no other line.

        Raises ValueError for a misread line, unless it begins as one of `comments`.
        """
        if not self.is_guessed(self.text):
            return self.text
        lines = [each.decode(self.encoding) for each in self.text.encode(self.encoding).splitlines(keepends=True)]
        for index, (before, line) in enumerate(pairwise(["", *lines])):
            is_comment = line.lstrip().startswith(comments) and not before.rstrip("\r\n").endswith("\\")
            if not _MISREAD.search(line):
                continue
            if (alone := decode(line.encode(self.encoding))).encoding == "utf-8":
                lines[index] = alone.text
            elif not is_comment:
                raise ValueError(f"is neither UTF-8 nor ISO 8859-1 in line {index + 1}: save it as UTF-8")
        return "".join(lines)


def decode(content: bytes) -> TextFile:
    """Raises ValueError if the bytes are no text. The caller checks the parts that are guessed."""
    wide = wide_encoding(content)
    if b"\0" in content and not wide:
        raise ValueError(
            "is no text file, or UTF-16 without a byte-order mark: it has null characters; save it as UTF-8"
        )
    if content.isascii() or content in _EMPTY:  # Most nodes and commands are spared the import.
        return TextFile(text=content.decode("ascii", "ignore"))
    from bs4 import UnicodeDammit

    found = UnicodeDammit(content, user_encodings=["utf-8", "latin-1"])
    if wide and found.original_encoding in ("utf-8", "latin-1"):
        raise ValueError(f"is damaged: it begins as {wide} text, but does not continue so")
    mark = content.removesuffix(found.detector.markup)
    text = (found.unicode_markup or "").lstrip("\ufeff")  # a program that took the mark for text has saved a second one
    return TextFile(text=text, encoding=found.original_encoding or "utf-8", mark=mark)


def text_of(content: bytes, *, comments: tuple[str, ...] = ()) -> str:
    """The checked text of a file that Java would read. Raises ValueError."""
    return decode(content).checked(comments)


def wide_encoding(start: bytes) -> str | None:
    """The name UTF-16 or UTF-32, if the first bytes of an input have its mark."""
    if b"\xff" not in start[:4]:  # Each such mark has this byte, and UTF-8 never does.
        return None
    from bs4.dammit import EncodingDetector

    _, encoding = EncodingDetector.strip_byte_order_mark(start[:4].ljust(4))
    return encoding[:6].upper() if encoding and encoding != "utf-8" else None
