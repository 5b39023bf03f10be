"""Decides what a message or a diff may quote from a settings file. Pure.

Invariant: a value is shown only if its key is known to hold no secret. A secret may also stand in a comment, under a
misspelt key, or in a continued line that has lost its backslash.
"""

from __future__ import annotations

import re
from typing import Final

from raftkafka.settings.files.properties import natural_lines, scan
from raftkafka.settings.files.recognition import is_known, similar
from raftkafka.settings.security_keys import is_secret

HIDDEN: Final = "[hidden]"

_LIKENESS: Final = 0.9
_CREDENTIALS: Final = re.compile(r"//.*[@?]|:[^,]*@|(?:password|secret|key|config|info)\s*=", re.IGNORECASE)
"""A login or a query in a URL, or a secret's line that a stray backslash has joined to the value."""
_QUOTED: Final = re.compile(r"""(?<!\w)['"].*['"](?!\w)""")
_PEM_LINE: Final = re.compile(r"[A-Za-z0-9+/]{24,}")


def may_show(key: str, value: str) -> bool:
    meant = key if is_known(key) else similar(key, cutoff=_LIKENESS)
    return meant is not None and not is_secret(meant) and not is_secret(key) and not has_credentials(value)


def has_credentials(value: str) -> bool:
    """Whether the value of a harmless key seems to hold a secret."""
    return bool(_CREDENTIALS.search(value))


def without_quotes(message: str, key: str, value: str) -> str:
    """A parser's message about an invalid value. The parsers of secrets quote nothing of them."""
    return message if is_secret(key) or not has_credentials(value) else _QUOTED.sub(HIDDEN, message)


def is_pem_line(key: str) -> bool:
    """Whether an unknown key is rather a line of a private key."""
    return bool(_PEM_LINE.fullmatch(key))


def without_secrets(text: str) -> list[str]:
    """The lines of a file in their places. Only the settings that `may_show` keep their text."""
    lines = natural_lines(text)
    shown = [each.strip() and HIDDEN for each in lines]
    for each in scan(text)[0]:
        if may_show(each.key, each.value):
            shown[each.line - 1 : each.last_line] = lines[each.line - 1 : each.last_line]
        elif is_known(each.key):
            shown[each.line - 1] = f"{each.key}={HIDDEN}"
    return shown
