"""Client addresses, and the addresses and networks that ACLs and quotas name.

Addresses are compared by value, so `::1` equals Java's `0:0:0:0:0:0:0:1`. As in Java, an IPv4-mapped address is an IPv4
address, and no IPv6 network contains it.
"""

from __future__ import annotations

import re
from functools import lru_cache
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final, NamedTuple

PARSED_MAX: Final = 65_536
"""The number of cached results."""

_IPV4_NETWORK: Final = re.compile(r"(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})/(\d{1,2})", re.ASCII)
_IPV6_NETWORK: Final = re.compile(r"(\[)?(?P<address>[^\[\]/]*:[^\[\]/]*)(?(1)\])/\+?(?P<length>\d{1,9})", re.ASCII)


class Address(NamedTuple):
    """`zone` identifies the interface of a link-local IPv6 address. It is empty if there is none or it is unknown."""

    ip: IPv4Address | IPv6Address
    zone: str = ""


class Network(NamedTuple):
    """The addresses of one IP version that equal `prefix` without their last `host_bits` bits."""

    version: int
    prefix: int
    host_bits: int


def host_of(peer: object) -> str:
    """The address in a socket's `peername`, with the zone if it has one; empty if the socket has no peer."""
    if not isinstance(peer, tuple):
        return ""
    host = str(peer[0])
    return f"{host}%{peer[3]}" if len(peer) > 3 and peer[3] and "%" not in host else host


@lru_cache(maxsize=PARSED_MAX)
def address_of(text: str) -> Address | None:
    """None if the text is not one IP address."""
    try:
        ip = ip_address(text)
    except ValueError:
        return None
    if isinstance(ip, IPv4Address):
        return Address(ip)
    return Address(ip.ipv4_mapped) if ip.ipv4_mapped else Address(IPv6Address(int(ip)), ip.scope_id or "")


@lru_cache(maxsize=PARSED_MAX)
def network_of(text: str) -> Network | None:
    """None if the text is not a network in CIDR notation.

    As in Kafka, the host bits and the zone are ignored, and leading zeros in an IPv4 network are decimal.
    """
    if found := _IPV4_NETWORK.fullmatch(text):
        *octets, length = map(int, found.groups())
        version, address = 4, address_of(".".join(map(str, octets)))
    elif found := _IPV6_NETWORK.fullmatch(text):
        version, address, length = 6, address_of(found["address"]), int(found["length"])
    else:
        return None
    if address is None or address.ip.version != version or length > address.ip.max_prefixlen:
        return None
    host_bits = address.ip.max_prefixlen - length
    return Network(version, int(address.ip) >> host_bits, host_bits)


def as_java_writes(host: str) -> str:
    """An address as `InetAddress.getHostAddress` writes it: IPv6 has all eight groups. Other text is unchanged."""
    address = address_of(host)
    if address is None:
        return host
    if address.ip.version == 4:
        return str(address.ip)
    groups = ":".join([f"{int(each, 16):x}" for each in address.ip.exploded.split(":")])
    return f"{groups}%{address.zone}" if address.zone else groups
