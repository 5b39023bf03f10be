"""Checks the Host and Origin headers of requests. Pure.

A web page can point its own domain at this address (DNS rebinding), and the browser then lets it read our responses.
That domain appears in `Host`, so the listener accepts only known names. An IP address cannot be rebound. Probes and
scrapers send one that no setting can list, so health checks and metrics also accept every address.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Sequence

from raftkafka.model.frozen import frozen
from raftkafka.settings.validate import is_every_interface, is_loopback
from raftkafka.settings.values import Listener


@frozen
class AllowedHosts:
    """`names` are lower-case and without port. On loopback all loopback names are allowed as well."""

    loopback: bool
    names: frozenset[str]
    every: bool = False

    def allow(self, host: str) -> bool:
        """Whether this value of the `Host` header is accepted."""
        name = host_name(host)
        return self.every or name in self.names or (self.loopback and is_loopback(name))


def allowed_hosts(listener: Listener, *, given: Sequence[str], advertised: Iterable[str]) -> AllowedHosts:
    """`given` is `http.allowed.hosts`, which overrides the defaults; `*` allows every name.

    By default, a loopback listener allows loopback names. Other listeners also allow their bind name and the advertised
    names.
    """
    loopback = is_loopback(listener.host)
    if given:
        names = frozenset(host_name(each) if "[" in each else each.lower() for each in given)
        return AllowedHosts(loopback=loopback, names=names, every="*" in names)
    if loopback:
        return AllowedHosts(loopback=True, names=frozenset())
    bound = () if is_every_interface(listener.host) else (listener.host,)
    return AllowedHosts(loopback=True, names=frozenset([each.lower() for each in (*bound, *advertised)]))


def host_name(host: str) -> str:
    """The name in a Host header, without port and brackets, in lower case."""
    host = host.strip().lower()
    if host.startswith("["):
        return host[1:].partition("]")[0]
    return host.partition(":")[0]


def is_address(host: str) -> bool:
    """Whether a Host header names an IPv4 or IPv6 address. Browsers never look such a name up."""
    try:
        ipaddress.ip_address(host_name(host))
    except ValueError:
        return False
    return True


def is_same_origin(origin: str, host: str) -> bool:
    """Whether a page from `origin` was served by `host`. A proxy in front may have added TLS."""
    scheme, separator, authority = origin.strip().lower().partition("://")
    return bool(separator) and scheme in {"http", "https"} and authority == host.strip().lower()
