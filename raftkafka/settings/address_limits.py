"""Parses `max.connections.per.ip.overrides`."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.hosts import address_of

_ENTRY: Final = re.compile(r"(?P<host>\S+?)\s*:\s*(?P<count>[0-9]{1,10})")
_HOST_NAME: Final = re.compile(r"[A-Za-z0-9_-]{1,63}(\.[A-Za-z0-9_-]{1,63})*\.?")


@frozen
class AddressLimit:
    """The maximum number of connections from one host. `host` is an address or a host name."""

    host: str
    connections_max: int

    def __str__(self) -> str:
        return f"{self.host}:{self.connections_max}"


@lru_cache(maxsize=16)  # a stored list is parsed again whenever a broker config is checked
def address_limits(text: str) -> tuple[AddressLimit, ...]:
    """`host:count,host:count`. An IPv6 address may be in brackets. Raises ValueError."""
    limits = []
    for entry in filter(None, map(str.strip, text.split(","))):
        found = _ENTRY.fullmatch(entry)
        host = "" if found is None else found["host"].removeprefix("[").removesuffix("]")
        if found is None or not (address_of(host) or _HOST_NAME.fullmatch(host)):
            raise ValueError(f"{entry[:300]!r} is not an address or host name with a count, such as 192.0.2.7:100")
        limits.append(AddressLimit(host=host, connections_max=int(found["count"])))
    return tuple(limits)
