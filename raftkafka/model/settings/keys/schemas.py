"""The keys of schema registries."""

from __future__ import annotations

import re
from typing import Final

_URL: Final = re.compile(r"(?i:https?)://([^/?#\s]*@)?([\w.-]+|\[[\da-fA-F:.]+\])(?::(\d{1,5}))?(/[\w.~%/:-]*)?", re.ASCII)


def registry_urls(text: str, *, may_log_in: bool = False) -> str:
    """Raises ValueError, which does not repeat the text, because it may hold a password."""
    urls = [each.strip() for each in text.split(",")]
    for found in map(_URL.fullmatch, urls):
        if found is None or not 0 < int(found[3] or 80) < 1 << 16:
            raise ValueError("must be http://HOST[:PORT][/PATH] or https://..., or several of them with commas")
        if found[1] and not may_log_in:
            raise ValueError("must hold no password; set schema.registry.basic.auth.user.info")
    return ",".join(urls)
