"""Finds the entry of `max.connections.per.ip.overrides` for an address.

Invariant: a new list never waits for a name server. Its addresses apply at once, and a host name once it is resolved.
"""

from __future__ import annotations

import asyncio
import logging
import socket
from collections.abc import Mapping, Sequence
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address
from typing import Final

from raftkafka.model.errors import StartupError
from raftkafka.model.hosts import address_of
from raftkafka.settings.address_limits import AddressLimit

_LOG: Final = logging.getLogger("raftkafka.network")

RETRY_S: Final = 60.0
"""After this time, the next connection starts another lookup of the names that were unknown."""

_Ips = list[IPv4Address | IPv6Address]


class AddressOverrides:
    """The list in force, with the addresses of its host names."""

    def __init__(self, limits: Sequence[AddressLimit] = ()) -> None:
        self._limits = limits
        self._resolved: dict[str, _Ips] = {}
        self._limit_of: dict[IPv4Address | IPv6Address, int] = {}
        self._unknown: list[str] = []
        self._lookup: asyncio.Future[dict[str, _Ips]] | None = None
        self._retry_at = 0.0
        self._index({})

    async def resolve(self) -> None:
        """Look up the names of the settings file. Raises StartupError if one is unknown."""
        if self._unknown:
            self._index(await asyncio.to_thread(_look_up, self._unknown))
        if self._unknown:
            raise StartupError(f"{_cannot_resolve(self._unknown)}; correct it or give its address")

    def replace(self, limits: Sequence[AddressLimit]) -> None:
        if limits != self._limits:
            self._limits, self._retry_at = limits, 0.0
            self._index({})
            self._look_up_if_due()

    def of(self, host: str) -> int | None:
        """The limit of a client's address, or None if it has no entry."""
        self._look_up_if_due()
        address = address_of(host) if self._limit_of else None
        return None if address is None else self._limit_of.get(address.ip)

    def _index(self, found: Mapping[str, _Ips]) -> None:
        known = {**self._resolved, **found}
        self._resolved, self._limit_of, self._unknown = {}, {}, []
        for each in self._limits:
            if (address := address_of(each.host)) is not None:
                self._limit_of[address.ip] = each.connections_max
            elif each.host in known:
                self._resolved[each.host] = known[each.host]
                self._limit_of |= dict.fromkeys(known[each.host], each.connections_max)
            else:
                self._unknown.append(each.host)

    def _look_up_if_due(self) -> None:
        if self._unknown and self._lookup is None and (loop := asyncio.get_running_loop()).time() >= self._retry_at:
            self._retry_at = loop.time() + RETRY_S
            self._lookup = loop.run_in_executor(None, _look_up, self._unknown)
            self._lookup.add_done_callback(self._on_looked_up)

    def _on_looked_up(self, lookup: asyncio.Future[dict[str, _Ips]]) -> None:
        self._lookup = None
        self._index(lookup.result())
        if not self._retry_at:  # the list has changed meanwhile
            self._look_up_if_due()
        elif self._unknown:
            _LOG.warning("%s, so its entry has no effect yet", _cannot_resolve(self._unknown))


def _cannot_resolve(hosts: Sequence[str]) -> str:
    return f"max.connections.per.ip.overrides: the host name {hosts[0]} cannot be resolved"


def _look_up(hosts: Sequence[str]) -> dict[str, _Ips]:
    """The addresses of the names that are known. It blocks."""
    found: dict[str, _Ips] = {}
    for host in hosts:
        with suppress(OSError, UnicodeError):
            peers = [address_of(str(peer[0])) for *_, peer in socket.getaddrinfo(host, None)]
            found[host] = [each.ip for each in peers if each is not None]
    return found
