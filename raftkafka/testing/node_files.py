"""Writes the files and settings of a test cluster's nodes."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.adapters.system.settings_files import load_file
from raftkafka.client.connection.pool import Connect
from raftkafka.node.secret_files import with_secrets
from raftkafka.operations.as_node import as_node
from raftkafka.operations.local.layout import NodePlace, Ports, write_secret
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.in_process import InProcessNodes
from raftkafka.testing.nodes import Nodes
from raftkafka.testing.ports import NodePorts
from raftkafka.testing.processes import ProcessNodes
from raftkafka.testing.properties import OWN_CLIENT_ID, node_properties, text_of


def make_nodes(directory: Path, ports: Mapping[int, NodePorts], *, processes: bool, given: Mapping[str, str]) -> Nodes:
    """Nodes with their files below `directory`, an absolute path; none is launched yet.

    Raises:
        ClusterError: the directory has a cluster's files already, or `given` has a key that is not the test's to set.
        ConfigurationError: `given` has a key that does not exist, or a wrong value.
    """
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    secret = directory / "cluster.secret"
    try:
        write_secret(secret)
    except FileExistsError:
        raise ClusterError(f"{directory} has the files of another cluster") from None
    places = {node_id: place_of(node_id, directory, its) for node_id, its in ports.items()}
    for node_id, place in places.items():
        properties = node_properties(
            node_id, ports, directory=place.directory, secret=secret, http=processes, given=given
        )
        place.properties.write_text(text_of(properties), encoding="utf-8")
    # Load the settings for processes too, so that a wrong key is reported before any node starts.
    settings = {
        node_id: with_secrets(
            load_file(read_bounded(place.properties, SETTINGS), source=str(place.properties)).settings
        )
        for node_id, place in places.items()
    }
    return ProcessNodes(places) if processes else InProcessNodes(settings)


def own_connect(place: NodePlace, given: Mapping[str, str]) -> Connect | None:
    """How the cluster's own clients connect: as the first super user if the test has secured the listener, else as any client.

    They accept any certificate: a test may have no truststore, or certificates for other host names. The nodes are on
    loopback, and prove that they know the cluster secret.
    """
    is_secured = (
        "super.users" in given if "authorizer.class.name" in given else "listener.security.protocol.map" in given
    )
    if not is_secured:
        return None
    return as_node(str(place.properties), client_id=OWN_CLIENT_ID, checks_certificate=False)[1]


def place_of(node_id: int, directory: Path, ports: NodePorts) -> NodePlace:
    numbers = Ports(ports.client.inside.number, ports.raft.inside.number, ports.http.number)
    return NodePlace(node_id=node_id, directory=directory / f"node-{node_id}", ports=numbers)
