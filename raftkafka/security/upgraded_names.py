"""Recognizes names that matched no client in release 0.2.0 and match now. Pure.

That release compared hosts and users as strings, and wrote them differently from Java.
"""

from __future__ import annotations

import re
from typing import Final

from raftkafka.model.hosts import address_of, network_of

_ATTRIBUTE: Final = re.compile(r"(?P<type>[A-Z]+|\d+(?:\.\d+)+)=(?P<value>(?:\\.|[^\\,+])*)", re.DOTALL)
_SUBJECT: Final = re.compile(rf"(?:{_ATTRIBUTE.pattern}(?:[,+]|\Z))+", re.DOTALL)
_ESCAPE: Final = re.compile(r"\\.", re.DOTALL)
_OTHER_TOOLS: Final = re.compile(
    r"^/\w+=|(?<!\\), +[\w.]+ ?=|(?:^|,)(?:[\w.]+ =|(?:E|(?i:email|emailAddress|serialNumber))=|(?:cn|ou?|dc)=)"
)


def is_new_host(host: str) -> bool:
    """Whether this is a network, or an address in another spelling than the operating system's."""
    address = address_of(host)
    return network_of(host) is not None if address is None else host != str(address.ip)


def is_new_user(user: str) -> bool:
    """Whether this is the subject of a certificate, in a spelling that only Java has."""
    return _SUBJECT.fullmatch(user) is not None and any(_only_java(each["value"]) for each in _ATTRIBUTE.finditer(user))


def _only_java(value: str) -> bool:
    if value.startswith(("#", r"\00")):
        return True
    # Release 0.2.0 escaped `#` only at the start, and a space only at the start or the end.
    for found in _ESCAPE.finditer(value):
        is_first, is_last = found.start() == 0, found.end() == len(value)
        character = found[0][1]
        if (
            character in "=\r"
            or (character == "#" and not is_first)
            or (character == " " and not (is_first or is_last))
        ):
            return True
    return False


def is_misspelt_subject(user: str) -> bool:
    """Whether this is a subject as OpenSSL or `keytool` shows it. Only a mapping rule or a SASL login gives such a name."""
    return _OTHER_TOOLS.search(user) is not None
