r"""Java's `\d`, `\w`, `\p{...}` and their kin as sets in the syntax of the library `regex`. Pure.

Java's classes hold only ASCII unless the flag `U` is set or the name refers to Unicode.
"""

from __future__ import annotations

import re
from collections.abc import Set
from typing import Final

from raftkafka.security.java_regex.cursor import PatternError, UnsupportedError

_CATEGORY: Final = re.compile(r"L[ultmoC]?|M[nec]?|N[dlo]?|Z[slp]?|C[cfosn]?|P[dsecoif]?|S[mcko]?")
_HEX_DIGIT: Final = r"\p{Nd}\p{Hex_Digit}"
_GRAPHIC: Final = r"[^\p{Z}\p{Cc}\p{Cs}\p{Cn}]"
_WORD: Final = r"\p{Alphabetic}\p{M}\p{Nd}\p{Pc}\p{Join_Control}"
_POSIX: Final = {
    # name: in ASCII, in Unicode
    "Lower": ("a-z", r"\p{Lowercase}"),
    "Upper": ("A-Z", r"\p{Uppercase}"),
    "Alpha": ("A-Za-z", r"\p{Alphabetic}"),
    "Digit": ("0-9", r"\p{Nd}"),
    "Alnum": ("0-9A-Za-z", r"\p{Alphabetic}\p{Nd}"),
    "Punct": (r"\x21-\x2f\x3a-\x40\x5b-\x60\x7b-\x7e", r"\p{P}"),
    "Graph": (r"\x21-\x7e", _GRAPHIC),
    "Print": (r"\x20-\x7e", _GRAPHIC + r"\p{Zs}"),
    "Blank": (r"\x20\t", r"\p{Zs}\t"),
    "Cntrl": (r"\x00-\x1f\x7f", r"\p{Cc}"),
    "XDigit": ("0-9A-Fa-f", _HEX_DIGIT),
    "Space": (r"\x20\t-\r", r"\p{White_Space}"),
}
_UNICODE_POSIX: Final = {name.upper(): in_unicode for name, (_, in_unicode) in _POSIX.items()}
_PLAIN: Final = {name: in_ascii for name, (in_ascii, _) in _POSIX.items()} | {
    "ASCII": r"\x00-\x7f",
    "L1": r"\x00-\xff",
    "all": r"\x00-\U0010ffff",
    "LD": r"\p{L}\p{Nd}",
    "javaLowerCase": r"\p{Lowercase}",
    "javaUpperCase": r"\p{Uppercase}",
    "javaTitleCase": r"\p{Lt}",
    "javaAlphabetic": r"\p{Alphabetic}",
    "javaIdeographic": r"\p{Ideographic}",
    "javaDigit": r"\p{Nd}",
    "javaDefined": r"\P{Cn}",
    "javaLetter": r"\p{L}",
    "javaLetterOrDigit": r"\p{L}\p{Nd}",
    "javaSpaceChar": r"\p{Z}",
    "javaWhitespace": r"\t-\r\x1c-\x1f[\p{Z}&&[^\xa0\u2007\u202f]]",
    "javaISOControl": r"\p{Cc}",
    "javaMirrored": r"\p{Bidi_Mirrored}",
}
_BINARY: Final = _UNICODE_POSIX | {
    "ALPHABETIC": r"\p{Alphabetic}",
    "ASSIGNED": r"\P{Cn}",
    "CONTROL": r"\p{Cc}",
    "HEXDIGIT": _HEX_DIGIT,
    "HEX_DIGIT": _HEX_DIGIT,
    "IDEOGRAPHIC": r"\p{Ideographic}",
    "JOINCONTROL": r"\p{Join_Control}",
    "JOIN_CONTROL": r"\p{Join_Control}",
    "LETTER": r"\p{L}",
    "LOWERCASE": r"\p{Lowercase}",
    "NONCHARACTERCODEPOINT": r"\p{Noncharacter_Code_Point}",
    "NONCHARACTER_CODE_POINT": r"\p{Noncharacter_Code_Point}",
    "PUNCTUATION": r"\p{P}",
    "TITLECASE": r"\p{Lt}",
    "UPPERCASE": r"\p{Uppercase}",
    "WHITESPACE": r"\p{White_Space}",
    "WHITE_SPACE": r"\p{White_Space}",
    "WORD": _WORD,
}
_SHORT: Final = {
    "d": _POSIX["Digit"],
    "s": _POSIX["Space"],
    "w": ("0-9A-Za-z_", _WORD),
    "h": (r"\t\u180e\p{Zs}",) * 2,
    "v": (r"\n-\r\x85\u2028\u2029",) * 2,
}
SHORT_CLASSES: Final = frozenset([*_SHORT, *map(str.upper, _SHORT)])


def short_class(letter: str, flags: Set[str]) -> str:
    """The set for a backslash and one of SHORT_CLASSES."""
    return f"[{'^' * letter.isupper()}{_SHORT[letter.lower()]['U' in flags]}]"


def named_class(name: str, flags: Set[str]) -> str:
    r"""The members of `\p{name}`, without brackets. The library checks the names of scripts and blocks."""
    kind, has_kind, value = name.partition("=")
    if has_kind:
        found = _of_kind(kind.lower(), value)
    elif name.startswith("In"):
        found = _of_kind("block", name[2:])
    elif name.startswith("Is"):
        found = _BINARY.get(name[2:].upper()) or _plain(name[2:]) or _of_kind("script", name[2:])
    else:
        found = ("U" in flags and _UNICODE_POSIX.get(name.upper())) or _plain(name)
    if found is None and name.startswith("java"):
        raise UnsupportedError(f"\\p{{{name}}}")
    if found is None:
        raise PatternError(f"\\p{{{name}}} is not a class of characters")
    return _in_any_case(found) if "i" in flags else found


def _plain(name: str) -> str | None:
    return f"\\p{{gc={name}}}" if _CATEGORY.fullmatch(name) else _PLAIN.get(name)


def _of_kind(kind: str, value: str) -> str | None:
    if kind in {"gc", "general_category"}:
        return _plain(value)
    known = {"sc": "Script", "script": "Script", "blk": "Block", "block": "Block"}.get(kind)
    return f"\\p{{{known}={value}}}" if known and re.fullmatch(r"[A-Za-z][A-Za-z0-9_ -]*", value) else None


def _in_any_case(members: str) -> str:
    if members in {"a-z", "A-Z"}:
        return "A-Za-z"
    if members in {r"\p{gc=Lu}", r"\p{gc=Ll}", r"\p{gc=Lt}"}:
        return r"\p{gc=LC}"
    if members in {r"\p{Lowercase}", r"\p{Uppercase}", r"\p{Lt}"}:
        return r"\p{Lowercase}\p{Uppercase}\p{Lt}"
    return members
