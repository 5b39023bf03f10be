"""Asks the ZooKeeper of a Compose file whether this container is its only broker. Layer 5.

Containers share nothing else. The first lone broker (see `node.lone_broker`) leaves its name in a znode. The znode is
persistent, so that a refused container, which is restarted again and again, cannot get in while the first is down.
"""

from __future__ import annotations

import logging
import socket
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Final
from urllib.parse import quote

from raftkafka.cli.scripts.options import UsageError
from raftkafka.cli.scripts.zookeeper.client import addresses
from raftkafka.cli.scripts.zookeeper.session import Address, Client, NodeExistsError, ZookeeperError
from raftkafka.model.settings.validate import is_loopback
from raftkafka.model.settings.values import Settings
from raftkafka.node.lone_broker import lone_broker

_log = logging.getLogger("raftkafka.container")

PATIENCE_S: Final = 10.0
"""How long a new node waits for a ZooKeeper whose container exists. That container usually starts more slowly."""
_TIMEOUT_S: Final = 4.0
_RETRY_S: Final = 0.25
_ZNODE: Final = "/raftkafka-broker"


def claim_zookeeper(settings: Settings) -> None:
    """Raises ConfigurationError if a new node is one of several brokers, and StorageError."""
    if (lone := lone_broker(settings)) is None:
        return
    try:
        servers = addresses(",".join(lone.servers))
    except UsageError:
        servers = []
    if servers and all(is_loopback(host) for host, _ in servers):
        return  # only brokers on this machine can share it, and `as_only_broker` finds those
    name = f"broker {settings.node_id}" if lone.has_id else f"the broker at {_addresses_of(settings)}"
    path = _ZNODE + (lone.chroot and f"-{quote(lone.chroot, safe='', errors='replace')}")
    # A node with a ZooKeeper port may name itself.
    waits = lone.is_new and settings.zookeeper.listener is None
    holder = _holder(servers, path, name, patience_s=PATIENCE_S if waits else 0)
    if holder is None:
        if settings.node_id > 1 and "offsets.topic.replication.factor" not in dict(settings.given):
            lone.found_others(f"{name} with Kafka's default of three replicas for offsets seems to be one of several")
    elif holder != name:
        lone.found_others(f"the znode {path} shows that {holder!r} names the same ZooKeeper")


def _addresses_of(settings: Settings) -> str:
    listeners = settings.advertised_listeners or settings.listeners
    return ",".join(sorted(f"{each.host or socket.gethostname()}:{each.port}" for each in listeners))


def _holder(servers: Sequence[Address], path: str, name: str, *, patience_s: float) -> str | None:
    """Create the znode unless it exists, and return the name in it. None if ZooKeeper cannot be asked."""
    deadline = time.monotonic() + patience_s
    servers = [each for each in servers if _resolves(each)]
    reason = "its name is unknown"
    while servers:
        try:
            with Client.connect(servers, chroot="", timeout_s=_TIMEOUT_S) as client:
                with suppress(NodeExistsError):
                    client.create(path, name.encode())
                return (client.get(path)[0] or b"").decode(errors="replace")
        except (OSError, ZookeeperError) as error:
            reason = str(error) or "it does not answer"
        if time.monotonic() >= deadline:
            break
        time.sleep(_RETRY_S)
    _log.warning("ZooKeeper cannot tell whether there are other brokers: %s", reason)
    return None


def _resolves(server: Address) -> bool:
    try:
        return bool(socket.getaddrinfo(*server))
    except (OSError, UnicodeError):
        return False
