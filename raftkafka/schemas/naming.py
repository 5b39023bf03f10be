"""How the JSON of a Protobuf record names its message. Pure."""

from __future__ import annotations

import json
from typing import Final

MESSAGE_KEY: Final = "@message"
VALUE_KEY: Final = "@value"
"""Holds JSON that is no object, as that of a ListValue."""


def with_message(text: str, message: str) -> str:
    """The JSON `text` with the full name of its message."""
    text = text.strip()
    opening = f'{{"{MESSAGE_KEY}":{json.dumps(message)}'
    if not text.startswith("{"):
        return f'{opening},"{VALUE_KEY}":{text}}}'
    rest = text[1:].lstrip()
    return opening + (rest if rest.startswith("}") else f",{rest}")
