"""The ZooKeeper port, or a real ZooKeeper, as the `--zookeeper` forms of the scripts use it."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Final

from raftkafka.operations.kafka_scripts.entry import instead_of_zookeeper
from raftkafka.operations.kafka_scripts.options import Parsed, UsageError
from raftkafka.operations.kafka_scripts.zookeeper.session import Client, NoNodeError, ZookeeperError

_PORT: Final = 2181
_PATIENCE_S: Final = 30.0
"""The connection and session timeout of Kafka's tools."""
_CHANGE: Final = "/config/changes/config_change_"


def addresses(connect: str) -> list[tuple[str, int]]:
    """Hosts and ports of `host[:port],...[/chroot]`. Raises UsageError."""
    found = []
    for each in connect.partition("/")[0].replace(" ", "").split(","):
        host, colon, port = each.rpartition(":")
        if not colon:
            host, port = each, str(_PORT)
        if not host or not port.isdecimal() or not 0 < int(port) < 65_536:
            raise UsageError(f"--zookeeper {connect}: '{each}' is not host[:port]")
        found.append((host.strip("[]"), int(port)))
    return found


@contextmanager
def connected(parsed: Parsed) -> Iterator[Client]:
    """A client with a session. Raises ZookeeperError."""
    connect = parsed.needed("zookeeper")
    chroot = connect.replace(" ", "").partition("/")[2].strip("/")
    try:
        client = Client.connect(addresses(connect), chroot=chroot and f"/{chroot}", timeout_s=_PATIENCE_S)
    except ConnectionRefusedError:
        raise ZookeeperError(
            f"{connect} refuses connections: set zookeeper.listener, or {instead_of_zookeeper(parsed)}"
        ) from None
    except TimeoutError:
        raise ZookeeperError(f"Timed out waiting for connection with {connect}") from None
    with client:
        yield client


def decoded(data: bytes | None, path: str) -> dict[str, Any]:
    """The JSON document of a node. Raises ZookeeperError."""
    try:
        found = json.loads(data or b"{}")
    except ValueError, RecursionError:
        found = None
    if not isinstance(found, dict):
        raise not_kafkas(path)
    return found


def not_kafkas(path: str) -> ZookeeperError:
    """The error for a znode whose content is not in Kafka's format."""
    return ZookeeperError(f"{path} does not hold what Kafka writes there")


def encoded(document: Mapping[str, Any]) -> bytes:
    return json.dumps(document, separators=(",", ":")).encode()


def read_configs(client: Client, entity: str) -> dict[str, str]:
    """The configs of `topics/T`, `brokers/1`, ...; empty if the znode is missing."""
    path = f"/config/{entity}"
    try:
        data, _ = client.get(path)
    except NoNodeError:
        return {}
    found = decoded(data, path).get("config", {})
    return dict(found) if isinstance(found, dict) else {}


def write_configs(client: Client, entity: str, configs: Mapping[str, str], *, tell: bool) -> None:
    """Set or create the znode, like AdminZkClient. `tell` also notifies the brokers."""
    path, data = f"/config/{entity}", encoded({"version": 1, "config": dict(configs)})
    try:
        client.set(path, data)
    except NoNodeError:
        client.create(path, data, makepath=True)
    if tell:
        client.create(_CHANGE, encoded({"version": 2, "entity_path": entity}), sequence=True, makepath=True)
