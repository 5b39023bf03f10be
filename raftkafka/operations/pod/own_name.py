"""Keeps a new pod's node out of the cluster until the pod's name leads to it.

A new pod reaches the others at once, so it would join the ISRs and could lead partitions while name servers
still give its previous address to clients and followers.
"""

from __future__ import annotations

import asyncio
import socket
from typing import Final

from raftkafka.client.connection.names import look_up
from raftkafka.operations.terminal.output import say

PUBLISHING_S: Final = 5.0
"""The time that Kubernetes gets to tell its name servers about a pod."""
_RETRY_S: Final = 0.25


async def wait_for_name(host: str, address: str, cache_s: float) -> None:
    """Return when `host` has this address, or when every cached answer must have expired."""
    try:
        async with asyncio.timeout(cache_s + PUBLISHING_S):
            if not await _leads_to(host, address):
                say(f"waiting until the name {host} leads to {address}")
            while not await _leads_to(host, address):  # noqa: ASYNC110 - a name server can only be polled
                await asyncio.sleep(_RETRY_S)
    except TimeoutError:
        say(f"the name {host} does not lead to {address} yet; starting anyway")


async def _leads_to(host: str, address: str) -> bool:
    # The final dot bypasses /etc/hosts, where the kubelet has put the name. That file decides if no name server answers.
    for name in (f"{host}.", host):
        try:
            return address in await look_up(name)
        except OSError as error:
            if error.errno != socket.EAI_AGAIN:
                break
    return False
