r"""`\t`, `\n`, `\0` and `\\` in arguments, since a shell hands them over as they were typed. Pure."""

from __future__ import annotations

import re
from typing import Final

_ESCAPES: Final = {"n": "\n", "t": "\t", "\\": "\\", "0": "\0"}


def unescaped(text: str) -> str:
    """With line feeds, tabs, backslashes and zero bytes in place of their escapes; others stay as they are."""
    return re.sub(r"\\(.)", lambda found: _ESCAPES.get(found[1], found[0]), text)
