"""Chooses the proxy of a request to an outside service.

The environment decides, by `http_proxy`, `https_proxy` and `no_proxy`. Invariant: a request to loopback uses no proxy,
because the proxy would reach its own machine. httpx2's own choice lacks that rule, and does not name the proxy.
"""

from __future__ import annotations

import re
import urllib.request
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Final
from urllib.parse import quote, urlsplit

_SCHEME: Final = re.compile(r"[^:/]+://")


def proxy_url_of(url: str) -> str | None:
    """The URL of the proxy for `url`, with its login. None if the request goes directly."""
    parts, proxies = urlsplit(url), urllib.request.getproxies()
    proxy = proxies.get(parts.scheme, "").strip()
    if not proxy or _is_exempt(parts.hostname or "", proxies.get("no", "")):
        return None
    if urllib.request.proxy_bypass(parts.netloc):
        return None
    scheme, rest = proxy.split("://", 1) if _SCHEME.match(proxy) else ("http", proxy)
    # A "#" or "/" in the password would otherwise end the host, and make a host of the user's name.
    login, at, address = rest.rpartition("@")
    return f"{scheme}://{quote(login, safe=':%')}{at}{address}"


def proxy_of(url: str) -> str | None:
    """The host and port of that proxy, for messages."""
    proxy = proxy_url_of(url)
    return proxy and proxy.rpartition("@")[2].rpartition("//")[2].rstrip("/")


def _is_exempt(host: str, no_proxy: str) -> bool:
    """Whether the host is loopback, or an address in a network of `no_proxy`. urllib compares only names."""
    try:
        address = ip_address(host)
    except ValueError:
        return f".{host}".rstrip(".").endswith(".localhost")
    address = getattr(address, "ipv4_mapped", None) or address
    for entry in no_proxy.split(","):
        with suppress(ValueError):
            if address in ip_network(entry.strip(), strict=False):
                return True
    return address.is_loopback or address.is_unspecified
