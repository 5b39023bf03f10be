"""The layout of a local cluster: ports, directories and a `server.properties` per node.

All listeners are on loopback.
"""

from __future__ import annotations

import os
import secrets
import socket
from collections.abc import Callable, Container, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

from raftkafka.model.errors import StartupError
from raftkafka.model.frozen import frozen
from raftkafka.operations.local.edits import NodeFile, write
from raftkafka.settings.values import Listener

HOST: Final = "127.0.0.1"
OBJECTS: Final = "objects"  # the store that all nodes share, beside their log directories


class Ports(NamedTuple):
    """Clients, Raft, HTTP."""

    client: int
    raft: int
    http: int


@frozen
class NodePlace:
    node_id: int
    directory: Path
    """The log directory. The output of the process goes to a file next to it."""
    ports: Ports
    registry: Listener | None = None

    @property
    def address(self) -> str:
        return f"{HOST}:{self.ports.client}"

    @property
    def console_url(self) -> str:
        return f"http://{HOST}:{self.ports.http}/"

    @property
    def metrics_url(self) -> str:
        return f"http://{HOST}:{self.ports.http}/metrics"

    @property
    def registry_url(self) -> str:
        return str(self.registry).lower()

    @property
    def properties(self) -> Path:
        return self.directory.with_name(f"{self.directory.name}.properties")

    @property
    def log(self) -> Path:
        """The file that receives stdout and stderr of the process."""
        return self.directory.with_name(f"{self.directory.name}.log")


def consecutive_ports(nodes: int, first: int, first_http: int) -> list[Ports]:
    """Predictable ports: client ports start at `first`, Raft ports 100 higher, HTTP ports at `first_http`."""
    return [Ports(first + number, first + 100 + number, first_http + number) for number in range(nodes)]


def port_in_use(places: Sequence[NodePlace]) -> int | None:
    """The first of the nodes' ports that is already in use, by another program or by another of their listeners."""
    ports = [port for place in places for port in place.ports]
    ports += [place.registry.port for place in places if place.registry is not None]
    for port in ports:
        if ports.count(port) > 1:
            return port
        with socket.socket() as probe:
            # Bind as a server does, so that lingering connections of an earlier run do not count.
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((HOST, port))
            except OSError:
                return port
    return None


def without_data(places: Sequence[NodePlace]) -> list[NodePlace]:
    """The nodes whose log directory is missing or empty.

    Raises:
        StartupError: a directory is a broken link. The data may be on a disk that is not mounted.
    """
    for place in places:
        if place.directory.is_symlink() and not place.directory.exists():
            raise StartupError(
                f"{place.directory} links to {place.directory.readlink()}, which is missing; "
                f"bring it back, or remove the link to start node {place.node_id} empty"
            )
    return [place for place in places if not any(place.directory.glob("*"))]


def free_ports(nodes: int) -> list[Ports]:
    """Ports that are currently free, for demos and tests."""
    with ExitStack() as held:
        found: list[int] = []
        for _ in range(3 * nodes):
            # Keep every socket open until the end, so that no port is returned twice.
            probe = held.enter_context(socket.socket())
            probe.bind((HOST, 0))
            found.append(probe.getsockname()[1])
    return [Ports(*found[3 * number : 3 * number + 3]) for number in range(nodes)]


def plan(directory: Path, ports: Sequence[Ports]) -> list[NodePlace]:
    """Place nodes 1, 2, ... under `directory`, an absolute path."""
    return [
        NodePlace(node_id=number, directory=directory / f"node-{number}", ports=some)
        for number, some in enumerate(ports, start=1)
    ]


def with_registry(places: Sequence[NodePlace], first_port: int, *, has_tls: bool) -> list[NodePlace]:
    """The same nodes, each with a schema registry on a port of its own."""
    return [
        replace(place, registry=Listener(name="HTTPS" if has_tls else "HTTP", host=HOST, port=port))
        for port, place in enumerate(places, start=first_port)
    ]


def prepare(
    directory: Path,
    places: Sequence[NodePlace],
    *,
    voters: Container[int] | None = None,
    more: Callable[[NodePlace], Sequence[str]] = lambda place: (),
    order: Sequence[str] = (),
    has_store: bool = False,
    keeps_edits: bool = False,
) -> None:
    """Write the settings of all nodes, and their shared secret if it does not exist yet.

    `voters` are the ids of the voters, None for all nodes; the others join as observers. `more` returns extra lines,
    which override lines with the same key. With `keeps_edits`, a user's lines stay, but may not override those.
    `order` has lines for this start only.

    Raises:
        ConfigurationError: `keeps_edits` is set and an edit cannot be kept. No node's file is changed then.
    """
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    secret = directory / "cluster.secret"
    if not secret.exists():
        write_secret(secret)
    voting = [place for place in places if voters is None or place.node_id in voters]
    files = []
    for place in places:
        text = properties_of(place, places, secret, voting=voting, more=more(place), has_store=has_store)
        text += "".join(f"{line}\n" for line in order)
        # A new node gets copies of the records, so it needs the same edits, for example of the retention.
        source = (place if place.properties.exists() else places[0]).properties
        if keeps_edits:
            text = NodeFile(source).merged(text, secure_keys=[each.partition("=")[0] for each in more(place)])
        files.append((place.properties, text, source))
    for path, text, source in files:
        write(path, text, like=source)


def write_secret(path: Path) -> None:
    """Write a new cluster secret to a file that only its owner can read."""
    # Create the file with its final mode, so that other users can never read it.
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="ascii") as file:
        file.write(secrets.token_hex(32) + "\n")


def properties_of(
    place: NodePlace,
    places: Sequence[NodePlace],
    secret: Path,
    *,
    voting: Sequence[NodePlace] | None = None,
    more: Sequence[str] = (),
    has_store: bool = False,
) -> str:
    """The `server.properties` of one node. `voting` are the voters; None means all nodes."""
    nodes = len(places)
    lines = [
        f"broker.id={place.node_id}",
        f"listeners=PLAINTEXT://{place.address}",
        f"http.listener=HTTP://{HOST}:{place.ports.http}",
        f"log.dirs={place.directory}",
        f"default.replication.factor={min(3, nodes)}",
        f"min.insync.replicas={2 if nodes >= 3 else 1}",
    ]
    if has_store:
        lines.append(f"object.store.url=file://{place.directory.with_name(OBJECTS)}")
    if place.registry is not None:
        lines.append(f"schema.registry.listener={place.registry}")
    if nodes > 1:
        voters = places if voting is None else voting
        named = ",".join(f"{other.node_id}@{HOST}:{other.ports.raft}" for other in voters)
        lines += [f"controller.quorum.voters={named}", f"cluster.secret.file={secret}"]
        if place not in voters:
            lines.append(f"controller.listener=CONTROLLER://{HOST}:{place.ports.raft}")
    if more:
        given = {each.partition("=")[0] for each in more}
        lines = [*[each for each in lines if each.partition("=")[0] not in given], *more]
        if nodes == 1:
            lines.append(f"cluster.secret.file={secret}")
    # In Java properties, a backslash in a path would start an escape.
    return "".join(line.replace("\\", "\\\\") + "\n" for line in lines)
