"""The regular expressions of JSON Schemas, which their authors write for Java or JavaScript."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Any, Final

import regex

_UNBALANCED: Final = ("unterminated character set", "missing )", "unbalanced parenthesis")
_PREFIX: Final = re.compile(r"\^((?:[\w:@/-](?![?*{]))*)")


def matches(pattern: str, text: str) -> bool | None:
    """None if the pattern has a syntax that is unknown here."""
    compiled = _compiled(pattern)
    if isinstance(compiled, str):
        return None
    return compiled.search(text) is not None


def is_malformed(pattern: str) -> bool:
    r"""Whether its brackets do not pair. Any other error may be valid syntax elsewhere, such as Java's \Q."""
    compiled = _compiled(pattern)
    return isinstance(compiled, str) and compiled.startswith(_UNBALANCED) and r"\Q" not in pattern


def exclude_each_other(one: str, other: str) -> bool:
    """True only if no text matches both, because they demand different beginnings."""
    first, second = _prefix(one), _prefix(other)
    return not first.startswith(second) and not second.startswith(first)


def _prefix(pattern: str) -> str:
    found = _PREFIX.match(pattern)
    return found[1] if found and "|" not in pattern else ""


@lru_cache(maxsize=256)
def _compiled(pattern: str) -> Any:
    r"""The compiled pattern, or the error's message. `regex` knows more syntax, such as \p{L}, but compiles slowly."""
    try:
        return re.compile(pattern)
    except re.error, OverflowError:
        pass
    try:
        return regex.compile(pattern)
    except (regex.error, OverflowError, ValueError) as error:
        return str(error)
