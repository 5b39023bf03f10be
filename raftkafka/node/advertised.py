"""The addresses that a node tells its clients and peers."""

from __future__ import annotations

import re
import socket
from collections.abc import Sequence
from typing import Final

from raftkafka.model.api.broker_lifecycle import ListenerEndpoint
from raftkafka.settings.values import Listener, Settings

_CONTAINER_ID: Final = re.compile(r"[0-9a-f]{12}")
"""The host name that Docker and Podman draw for each new container."""


def advertised(settings: Settings, ports: Sequence[int]) -> tuple[ListenerEndpoint, ...]:
    """The endpoints of all listeners, which are bound to `ports`."""
    return tuple([endpoint_of(settings, *each) for each in zip(settings.listeners, ports, strict=True)])


def endpoint_of(settings: Settings, listener: Listener, port: int) -> ListenerEndpoint:
    """The listener's entry in `advertised.listeners` if it has one, or else its host with the bound `port`."""
    given = {each.name: each for each in settings.advertised_listeners}
    shown = given.get(listener.name) or Listener(name=listener.name, host=listener.host, port=0)
    return ListenerEndpoint(name=shown.name, host=_reachable(shown.host), port=shown.port or port)


def lasting_address(settings: Settings) -> str:
    """The address of the first listener, without the parts that an ordinary restart changes."""
    listener = settings.listeners[0]
    endpoint = endpoint_of(settings, listener, listener.port)
    return f"{'' if _CONTAINER_ID.fullmatch(endpoint.host) else endpoint.host}:{endpoint.port}"


def _reachable(host: str) -> str:
    """The host to advertise. A listener on all interfaces advertises this machine's name."""
    return socket.gethostname() if host in {"", "0.0.0.0", "::"} else host
