"""JSON that people can read and search in every language. Pure."""

from __future__ import annotations

import json
import re
from json.encoder import encode_basestring, encode_basestring_ascii
from typing import Final

_encode: Final = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode
_encode_ascii: Final = json.JSONEncoder(separators=(",", ":")).encode
_OBEYED: Final = re.compile("[\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069\ud800-\udfff]")
"""Characters to escape: terminal controls, bidirectional overrides, Unicode line separators and surrogates."""


def json_text(value: object, *, ascii_only: bool = False) -> str:
    """Serialize `value` as a single line of JSON."""
    if ascii_only:
        return _encode_ascii(value)
    return _OBEYED.sub(_escape, _encode(value))


def json_string(text: str) -> str:
    """As `json_text`, but faster: ASCII needs no second pass."""
    return encode_basestring_ascii(text) if text.isascii() else _OBEYED.sub(_escape, encode_basestring(text))


def _escape(found: re.Match[str]) -> str:
    return f"\\u{ord(found[0]):04x}"
