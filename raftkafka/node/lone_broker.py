"""Keeps brokers that expect to meet in ZooKeeper from founding a cluster each.

A *lone* broker has `zookeeper.connect` and no voters. That is right for a single broker, so a start is refused only on
signs of other brokers. Invariant: a node that already has a cluster is never refused, because its data must open.

The signs are another broker in this network namespace that names the same ZooKeeper, and an id above 1 together with
several ZooKeeper servers, or with a replication factor or `min.insync.replicas` above 1. A container also asks
ZooKeeper (`operations.container.zookeeper_claim`).
"""

from __future__ import annotations

import errno
import hashlib
import logging
import re
import socket
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from typing import Final

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.node.raft_files import with_raft_files
from raftkafka.settings.values import Settings

_log = logging.getLogger("raftkafka.node")

_COUNTS: Final = (
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "min.insync.replicas",
)
_REMEDY: Final = (
    "Nodes do not find each other through ZooKeeper, so each would be a cluster of its own. List them in "
    "controller.quorum.voters (KAFKA_CONTROLLER_QUORUM_VOTERS), such as 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093. "
    "If this is the only broker, remove zookeeper.connect (KAFKA_ZOOKEEPER_CONNECT)"
)


@frozen
class LoneBroker:
    """`servers` and `chroot` are the parts of `zookeeper.connect`. Without `has_id`, Kafka would generate the id."""

    servers: tuple[str, ...]
    chroot: str
    has_id: bool
    is_new: bool

    def found_others(self, sign: str) -> None:
        """Raises ConfigurationError for a new node, and warns for one that has a cluster."""
        if self.is_new:
            raise ConfigurationError(f"{sign}. {_REMEDY}")
        _log.warning("%s. %s", sign, _REMEDY)


def lone_broker(settings: Settings) -> LoneBroker | None:
    """None if the node has voters or names no ZooKeeper. Raises StorageError."""
    given = dict(settings.given)
    servers, _, chroot = "".join(given.get("zookeeper.connect", "").split()).partition("/")
    if settings.voters or not servers:
        return None
    with closing(OsDisk()) as disk:
        return LoneBroker(
            servers=tuple(sorted(filter(None, servers.lower().split(",")))),
            chroot=chroot.strip("/"),
            has_id=given.get("node.id", given.get("broker.id", "-1")) != "-1",
            is_new=not with_raft_files(settings, disk),
        )


@contextmanager
def as_only_broker(settings: Settings) -> Iterator[None]:
    """Look for other brokers in the settings and on this machine, and be visible to them during the block.

    Raises ConfigurationError and StorageError.
    """
    with ExitStack() as held:
        if (lone := lone_broker(settings)) is not None:
            given = dict(settings.given)
            signs = [f"{key}={given[key]}" for key in _COUNTS if given.get(key, "1") != "1"]
            signs += ["several ZooKeeper servers"] * (len(lone.servers) > 1)
            if settings.node_id > 1 and signs:
                lone.found_others(f"broker {settings.node_id} with {signs[0]} seems to be one of several")
            name = f"{','.join(sorted(map(_spelled, lone.servers)))}/{lone.chroot}"
            # Two brokers with the same id were never one cluster. They are copies, as in tests that run side by side.
            is_copy = lone.has_id and _is_taken(f"{name} {settings.node_id}", held)
            if not is_copy and _is_taken(name, held):
                lone.found_others("another broker on this machine names the same ZooKeeper")
        yield


def _spelled(server: str) -> str:
    """One spelling for the usual names of the same server."""
    return re.sub(r"^(127\.0\.0\.1|\[::1\])(?=:|$)", "localhost", server).removesuffix(":2181")


def _is_taken(name: str, held: ExitStack) -> bool:
    """Take a name among Linux's abstract sockets, which need no file and end with the process. Nothing listens there."""
    if sys.platform == "linux":
        try:
            digest = hashlib.sha256(ascii(name).encode()).hexdigest()
            held.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0raftkafka-{digest}")
        except OSError as error:
            return error.errno == errno.EADDRINUSE
    return False
