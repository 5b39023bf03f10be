"""Reads bytes that need no schema: text and JSON.

JSON is validated but not rebuilt, so it keeps its layout, the digits of its numbers and duplicate keys.
"""

from __future__ import annotations

import json
import re
from typing import Final, Literal

_BINARY: Final = re.compile(rb"[\x00-\x08\x0e-\x1a]")
_ESCAPES: Final = re.compile(r"(?:\\u....|\\.)+")
_CONSTANTS: Final = re.compile(r'("(?:[^"\\]|\\.)*+")|NaN|-?Infinity')
_VALIDATOR: Final = json.JSONDecoder(parse_int=len, parse_float=len)


def plain(content: bytes) -> tuple[Literal["text", "json", "bytes"], str | None]:
    """The format and the text. A bare number or word is text."""
    try:
        if _BINARY.search(content):
            return "bytes", None
        text = content.decode().removeprefix("\ufeff")
        return ("json", readable(text)) if text.lstrip().startswith(("{", "[", '"')) else ("text", text)
    except UnicodeDecodeError:
        return "bytes", None
    except ValueError, RecursionError:
        return "text", text


def readable(text: str) -> str:
    """Strict JSON without needless escapes. Raises ValueError or RecursionError."""
    _VALIDATOR.decode(text)
    if "NaN" in text or "Infinity" in text:  # Python's json.dumps writes them without quotes
        text = _CONSTANTS.sub(lambda found: found[1] or f'"{found[0]}"', text)
    if "\\u" in text or "\\/" in text:
        text = _ESCAPES.sub(lambda found: json.encoder.encode_basestring(json.loads(f'"{found[0]}"'))[1:-1], text)
        text = text.encode(errors="backslashreplace").decode()  # a lone surrogate needs its escape
    return text
