"""Broker addresses and their parsing. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.tls import SecurityProtocol

DEFAULT_PORT: Final = "9092"
_PROTOCOL: Final = re.compile(r"\s*([A-Za-z][A-Za-z0-9_]*)://")


class Address(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


def parse_bootstrap(servers: str | Sequence[str]) -> tuple[Address, ...]:
    """Parse `"host:port,host:port"` or a sequence of such strings. IPv6 hosts need brackets; the default port is 9092.

    A host may have a security protocol prefix (`SASL_SSL://host:9093`), as in `listeners`.

    Raises:
        ConfigurationError: the list is empty, a port is invalid, or the protocol is unknown.
    """
    entries = servers.split(",") if isinstance(servers, str) else list(servers)
    addresses = [_address(entry) for entry in filter(None, (entry.strip() for entry in entries))]
    if not addresses:
        raise ConfigurationError("bootstrap_servers names no server")
    return tuple(addresses)


def protocol_of(servers: str | Sequence[str]) -> str | None:
    """The security protocol prefix of the first host, if any."""
    found = _PROTOCOL.match(servers if isinstance(servers, str) else next(iter(servers), ""))
    return None if found is None else found[1].upper()


def _address(entry: str) -> Address:
    protocol = _PROTOCOL.match(entry)
    if protocol is not None and protocol[1].upper() not in SecurityProtocol.__members__:
        known = ", ".join(SecurityProtocol.__members__)
        raise ConfigurationError(
            f"bootstrap_servers: {entry!r}: the protocol must be one of {known}, not {protocol[1]}"
        )
    place = entry if protocol is None else entry[protocol.end() :].rstrip("/")
    host, _, port = place.rpartition(":") if ":" in place and not place.endswith("]") else (place, "", DEFAULT_PORT)
    if not host or not port.isdecimal() or not 0 < int(port) < 65536:
        raise ConfigurationError(f"bootstrap_servers: {entry!r} is not host:port")
    return Address(host.strip("[]"), int(port))
