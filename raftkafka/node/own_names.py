"""Waits until the names that a node listens on lead to this machine.

The name of a pod enters the cluster's DNS some time after the pod has started, and may have its previous
address until then. A single node with a name other than its machine's does not wait: that is probably a typing error.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import socket
from asyncio.tasks import sleep
from typing import Final

from raftkafka.client.connection.names import is_literal, look_up
from raftkafka.model.limited_log import LimitedLog
from raftkafka.settings.values import Settings

_log = logging.getLogger("raftkafka.node")

PATIENCE_S: Final = 60.0
"""Twice the time for which Kubernetes caches a missing name, and less than systemd's start timeout."""
RETRY_S: Final = 0.5


async def wait_for_own_names(settings: Settings) -> None:
    """Return when the names can be bound, or after `PATIENCE_S`. The listeners then report what is wrong."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + PATIENCE_S
    log = LimitedLog(_log, again_s=PATIENCE_S)
    for host in _own_names(settings):
        while loop.time() < deadline and (problem := await _problem(host)) is not None:
            text = f"cannot listen on {host} yet, waiting up to {deadline - loop.time():.0f} s: {problem}"
            log.write(logging.WARNING, text, now=loop.time(), key=(host, problem))
            await sleep(RETRY_S)


def _own_names(settings: Settings) -> list[str]:
    own_entry = next((each for each in settings.voters if each.node_id == settings.node_id), None)
    raft = settings.controller_listener or own_entry
    bound = [
        *settings.listeners,
        raft,
        settings.http_listener,
        settings.schema_registry_listener,
        settings.zookeeper.listener,
    ]
    names = dict.fromkeys([each.host for each in bound if each is not None and not is_literal(each.host)])
    names.pop("localhost", None)
    has_peers = any(each.node_id != settings.node_id for each in settings.voters)
    machine = _first_label(socket.gethostname())
    return [each for each in names if has_peers or _first_label(each) == machine]


def _first_label(name: str) -> str:
    return name.partition(".")[0].lower()


async def _problem(host: str) -> str | None:
    try:
        addresses = await look_up(host)
    except OSError as error:
        return error.strerror or "the name server does not answer"
    if any(_is_local(each) for each in addresses):
        return None
    return f"its address {addresses[0]} is not one of this machine"


def _is_local(address: str) -> bool:
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as trial:
            trial.bind((address, 0))
    except OSError as error:
        # Waiting does not cure the other errors.
        return error.errno != errno.EADDRNOTAVAIL
    return True
