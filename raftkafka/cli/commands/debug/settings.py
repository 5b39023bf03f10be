"""Writes settings for a bundle.

Invariant: a value is shown only if its key is known, and known to hold no secret. Comments are never shown.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from raftkafka.cli.commands.debug.secrets import HIDDEN, Secrets
from raftkafka.settings.files.hiding import has_credentials
from raftkafka.settings.files.properties import escaped, scan
from raftkafka.settings.files.recognition import SHAPING
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.security_keys import SECURITY_KEYS, is_secret

Pairs = Iterable[tuple[str, str]]

_KNOWN: Final = frozenset({*BY_NAME, *SECURITY_KEYS, *SHAPING, "bootstrap.servers", "security.protocol", "client.id"})
_LISTENER_PREFIX: Final = re.compile(r"^listener\.name\.[\w-]+\.((plain|scram-sha-\d+|oauthbearer|gssapi)\.)?")
_KEY: Final = re.compile(r"[a-z][a-z0-9_-]*(\.[a-z0-9_-]+)+")
_UNKNOWN_SECRET_MIN: Final = 8
"""A shorter value of an unknown key is hidden here, but not searched for in the logs: most are numbers and switches."""


def pairs_in(text: str) -> list[tuple[str, str]]:
    """The settings of a properties file, which may be damaged."""
    return [(each.key, each.value) for each in scan(text)[0]]


def learn_settings(pairs: Pairs, secrets: Secrets) -> None:
    """Tell `secrets` what `shown` hides."""
    for key, value in pairs:
        secrets.learn_urls(value)
        if not value and len(key) >= _UNKNOWN_SECRET_MIN and _unprefixed(key) not in _KNOWN:
            secrets.learn(key)  # a value that has slipped onto a line of its own
        elif is_secret(key):
            # A CA's certificate counts as secret, but its markers and lines are in no log.
            if not key.endswith((".certificates", ".certificate.chain")):
                secrets.learn(value)
        elif not _is_harmless(key) and len(value) >= _UNKNOWN_SECRET_MIN:
            secrets.learn(value)


def shown(pairs: Pairs) -> str:
    """One line for each setting."""
    return "".join([f"{_line(key, value)}\n" for key, value in pairs])


def _line(key: str, value: str) -> str:
    if _is_harmless(key):
        return f"{key}={HIDDEN if has_credentials(value) else escaped(value)}"
    if _KEY.fullmatch(key) and value:
        return f"{key}={HIDDEN}"
    # A line of a PEM key or a JAAS config that has lost its backslash reads as a key.
    return "# a line that is not a known setting"


def _is_harmless(key: str) -> bool:
    return _unprefixed(key) in _KNOWN and not is_secret(key)


def _unprefixed(key: str) -> str:
    return _LISTENER_PREFIX.sub("", key, count=1)
