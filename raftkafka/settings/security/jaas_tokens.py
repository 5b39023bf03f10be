"""Splits JAAS text into tokens, as `java.io.StreamTokenizer` does for Kafka and for the JDK.

Three of its rules are easy to miss. A single `/` begins a comment. A word cannot begin with a digit, `.` or `-`. A
quoted string also ends at the end of its line.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from raftkafka.model.frozen import frozen

WORD: Final = "word"
END: Final = "end"

_LINE_END: Final = re.compile(r"\r\n?|\n")
_ESCAPE: Final = re.compile(r"\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))", re.DOTALL)
_LETTER_ESCAPES: Final = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}
_GRAMMAR: Final = r"""(?sx)
      (?P<skipped> [\x00-\x20]+ | /\*.*?(?:\*/|\Z) | /[^\r\n]* )
    | (?P<word> (?:[A-Za-z_$%(more)s]|[^\x00-\x9f]) [A-Za-z_$0-9.%(more)s\xa0-\U0010ffff-]* )
    | (?P<quote>["']) (?P<quoted> (?:\\.|[^\\"'\r\n]+|(?!(?P=quote))[^\r\n])* ) (?P=quote)?
    | -?(?=[0-9.]) [0-9]* \.? [0-9]*
    | .
"""


@frozen
class Token:
    """`kind` is WORD, END, or the first character of any other token. Only words and quoted strings have `text`."""

    kind: str
    line: int
    text: str | None = None


def tokens_of(text: str, *, more_letters: str = "") -> Iterator[Token]:
    """The tokens, followed by END any number of times. `more_letters` may also be part of a word."""
    line = last_line = 1
    for found in re.finditer(_GRAMMAR % {"more": re.escape(more_letters)}, text):
        if found["word"]:
            yield Token(kind=WORD, line=line, text=found["word"])
        elif found["quote"]:
            yield Token(kind=found["quote"], line=line, text=_ESCAPE.sub(_unescaped, found["quoted"]))
        elif not found["skipped"]:
            yield Token(kind=found[0][0], line=line)
        last_line = last_line if found["skipped"] else line
        line += len(_LINE_END.findall(found[0]))
    while True:
        yield Token(kind=END, line=last_line)


def _unescaped(escape: re.Match[str]) -> str:
    return chr(int(escape[1], 8)) if escape[1] else _LETTER_ESCAPES.get(escape[2], escape[2])
