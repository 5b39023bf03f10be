"""The nodes that a cluster's files describe: ids, listeners, addresses.

Pure. A file that cannot be interpreted yields no node, and its errors remain.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from raftkafka.operations.repair.draft import Draft
from raftkafka.settings import parsers
from raftkafka.settings.validate import is_every_interface, is_loopback
from raftkafka.settings.values import Listener, Settings, Voter


@dataclass(slots=True, kw_only=True)
class Node:
    """A node as its file describes it.

    `listeners` (for clients), `advertised` and `controllers` (for Raft) change as ports and hosts are chosen. `quorum`
    has the Raft addresses from the file. `address` is the host at which other nodes reach this one, or "" while
    unknown. `joins` is True if the node is forming a new cluster with the others; the settings of an existing cluster
    member may be deliberate.
    """

    draft: Draft
    node_id: int
    listeners: list[Listener]
    advertised: list[Listener]
    controllers: list[Listener]
    quorum: list[Listener]
    inter_broker: str
    roles: tuple[str, ...]
    address: str = ""
    joins: bool = False
    raft_port: int = 0

    @property
    def endpoint(self) -> tuple[str, int] | None:
        """The node's inter-broker address, or its Raft address if it has none."""
        for told in (self.advertised, self.listeners, self.quorum):
            found = [each for each in told if not is_every_interface(each.host)]
            named = [each for each in found if each.name == self.inter_broker]
            if found:
                return (named or found)[0].host.lower(), (named or found)[0].port
        return None


def nodes_of(drafts: Sequence[Draft]) -> list[Node]:
    """The nodes, or none where a file cannot be understood or two have the same id."""
    nodes = [_node(draft) for draft in drafts]
    found = [node for node in nodes if node is not None]
    if len({node.node_id for node in found}) < len(drafts):
        return []
    joins = len(found) > 1 and not all(draft.value("controller.quorum.voters") for draft in drafts)
    for node in found:
        node.joins = joins
    return found


def _node(draft: Draft) -> Node | None:
    def parsed(key: str, parser: parsers.Parser, default: Any) -> Any:
        value = draft.value(key)
        return default if not value else parser(value)

    try:
        names = {name.upper() for name in parsed("controller.listener.names", parsers.names, ())}
        listeners: tuple[Listener, ...] = parsed("listeners", parsers.listeners, Settings().listeners)
        advertised: tuple[Listener, ...] = parsed("advertised.listeners", parsers.listeners, ())
        key = "node.id" if draft.value("node.id") else "broker.id"
        node_id = parsed(key, parsers.integer(0), int(Settings().node_id))
        voters: tuple[Voter, ...] = parsed("controller.quorum.voters", parsers.voters, ())
        own = [
            Listener(name="CONTROLLER", host=each.host, port=each.port) for each in voters if each.node_id == node_id
        ]
        return Node(
            draft=draft,
            node_id=node_id,
            quorum=[*own, *(each for each in advertised if each.name in names)],
            listeners=[each for each in listeners if each.name not in names],
            advertised=[each for each in advertised if each.name not in names],
            controllers=[each for each in listeners if each.name in names],
            inter_broker=(draft.value("inter.broker.listener.name") or "").upper(),
            roles=parsed("process.roles", parsers.roles, ()),
        )
    except ValueError:
        return None


def find_addresses(nodes: Sequence[Node], given: Mapping[int, str]) -> None:
    """Set each node's address to the given one, or else to the one in its file unless another file has it too."""
    told = Counter(node.endpoint for node in nodes if node.node_id not in given)
    for node in nodes:
        if node.node_id in given:
            node.address = given[node.node_id]
        elif node.endpoint is not None and told[node.endpoint] == 1:
            node.address = node.endpoint[0]


def are_on_one_machine(one: Node, other: Node) -> bool:
    """True for equal addresses, and for loopback ones."""
    return one.address == other.address or (is_loopback(one.address) and is_loopback(other.address))
