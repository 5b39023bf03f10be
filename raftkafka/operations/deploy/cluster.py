"""The description of a deployed cluster, and its file `cluster.json`.

Operators edit the file and share it through git. Invariant: it holds no secret that `rk deploy` has made.
"""

from __future__ import annotations

import dataclasses
import ipaddress
import json
import re
from collections.abc import Mapping
from typing import Any, Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.escaping import abridged
from raftkafka.model.frozen import frozen

FILE: Final = "cluster.json"
FORMAT: Final = 2
"""Format 1 has only the deployment, the nodes without settings of their own, the last node id and the settings."""
_LABEL: Final = re.compile(r"(?!-)[a-z0-9-]{1,63}(?<!-)")
_OWN_NAMES: Final = frozenset({"admin.properties", "certs", FILE, "prometheus", "secrets"})


@frozen
class Node:
    node_id: int
    host: str
    votes: bool
    settings: Mapping[str, str | None] = dataclasses.field(default_factory=dict)
    """These override the cluster's. None leaves a key out of the node's file."""

    def address(self, port: int) -> str:
        return f"[{self.host}]:{port}" if ":" in self.host else f"{self.host}:{port}"


@frozen
class Cluster:
    deployment: str
    """A random id, by which install.sh recognizes the bundles of one directory."""
    revision: int = 0
    """Counts the runs that have changed hosts. The hosts store it, so that an outdated clone cannot undo a change."""
    founded: bool = False
    """True once `--install` has seen that the cluster exists. No new machine may then found one."""
    prometheus: str = ""
    """The host whose Prometheus service watches the cluster."""
    nodes: tuple[Node, ...] = ()
    leaving: tuple[Node, ...] = ()
    """The hosts that `--install` has yet to take out."""
    last_node_id: int = 0
    settings: Mapping[str, str]


def encode(cluster: Cluster) -> str:
    return json.dumps({"format": FORMAT, **dataclasses.asdict(cluster)}, indent=2) + "\n"


def decode(content: bytes, source: str) -> Cluster:
    """Raises ConfigurationError."""
    try:
        found = json.loads(content)
        if type(number := found.pop("format")) is not int:
            raise TypeError("the format must be a whole number")
        if number not in (1, FORMAT):
            raise ConfigurationError(f"{source} was written by a newer release: use its rk")
        _check_keys(found, Cluster)
        nodes, leaving = tuple(map(_node, found["nodes"])), tuple(map(_node, found.get("leaving", ())))
        if len({each.node_id for each in nodes}) < len(nodes) or len({each.host for each in nodes}) < len(nodes):
            raise ValueError("two nodes have the same id or host")
        return Cluster(
            deployment=str(found["deployment"]),
            revision=int(found.get("revision", 0)),
            founded=bool(found.get("founded")),
            prometheus=str(found.get("prometheus") or ""),
            nodes=nodes,
            leaving=leaving,
            last_node_id=max([int(found["last_node_id"]), *(each.node_id for each in nodes)]),
            settings={key: _text(value) for key, value in found["settings"].items() if value is not None},
        )
    except KeyError as error:
        raise ConfigurationError(f"{source} is damaged, because it lacks {error}: fix or restore it") from error
    except (ValueError, TypeError, AttributeError, RecursionError) as error:
        raise ConfigurationError(f"{source} is damaged ({abridged(str(error))}): fix or restore it") from error


def _node(found: Mapping[str, Any]) -> Node:
    _check_keys(found, Node)
    return Node(
        node_id=int(found["node_id"]),
        host=canonical(found["host"]),
        votes=bool(found["votes"]),
        settings={key: None if value is None else _text(value) for key, value in found.get("settings", {}).items()},
    )


def _check_keys(found: Mapping[str, Any], kind: type[Cluster | Node]) -> None:
    """The next run would drop a misspelt key silently."""
    for key in sorted(found.keys() - {each.name for each in dataclasses.fields(kind)}):
        raise ValueError(f"unknown key {key!r}")


def _text(value: object) -> str:
    if isinstance(value, dict | list):
        raise TypeError("the value of a setting must be a string, a number or a boolean")
    return value if isinstance(value, str) else json.dumps(value)


def canonical(host: str) -> str:
    """The one spelling of a name or an address. Raises ConfigurationError."""
    try:
        address = ipaddress.ip_address(host.removeprefix("[").removesuffix("]"))
    except ValueError:
        name = host.lower().removesuffix(".")
        labels = name.split(".")
        if not host.isascii() or len(name) > 253 or labels[-1].isdigit() or not all(map(_LABEL.fullmatch, labels)):
            raise ConfigurationError(
                f"{host!r} is neither an IP address nor a host name of letters, digits, dots and hyphens: "
                "give each host as one argument, without a port or a user"
            ) from None
        if name in _OWN_NAMES:
            raise ConfigurationError(
                f"the directory needs the name {name} for itself: give the host's full name or its address"
            ) from None
        return name
    address = getattr(address, "ipv4_mapped", None) or address
    if address.is_unspecified or address.is_multicast or "%" in host:
        raise ConfigurationError(f"{host} is not an address at which other machines can reach a node")
    return str(address)


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.rpartition(".")[2] == "localhost"
