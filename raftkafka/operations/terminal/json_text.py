"""JSON that people can read and search in every language. Pure."""

from __future__ import annotations

import json
import re
from typing import Final

_encode: Final = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode
_encode_ascii: Final = json.JSONEncoder(separators=(",", ":")).encode
_OBEYED: Final = re.compile("[\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069\ud800-\udfff]")
"""Characters to escape: terminal controls, bidirectional overrides, Unicode line separators and surrogates."""


def json_text(value: object, *, ascii_only: bool = False) -> str:
    """Serialize `value` as a single line of JSON."""
    return _encode_ascii(value) if ascii_only else harmless(_encode(value))


def harmless(text: str) -> str:
    """Escape in JSON what a terminal would obey. None of that is printable, which is much faster to check."""
    return text if text.isprintable() else _OBEYED.sub(_escape, text)


def _escape(found: re.Match[str]) -> str:
    return f"\\u{ord(found[0]):04x}"
