"""Hosts, ports and directories for the nodes of a cluster, so that several of them can run on one machine.

Pure. A configured value is kept unless another node on the same machine uses it.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from raftkafka.operations.repair.nodes import Node, are_on_one_machine
from raftkafka.settings import parsers
from raftkafka.settings.parsers import split_list
from raftkafka.settings.validate import is_every_interface, is_loopback
from raftkafka.settings.values import Listener, Settings

RAFT_PORT: Final = 9_093
CLIENT_PORT: Final = 9_092


class _Machine:
    """The resources in use by the nodes on one machine."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes = nodes
        self._ports: dict[int, set[str]] = {}
        self._directories: set[str] = set()

    def port(self, host: str, wanted: int) -> int:
        """`wanted`, or the next free port on this host. A wildcard listener occupies its port for all hosts."""
        host = {"localhost": "127.0.0.1", "0.0.0.0": "", "::": ""}.get(host, host)
        while wanted in self._ports and ({host, ""} & self._ports[wanted] or not host):
            wanted += 1
        self._ports.setdefault(wanted, set()).add(host)
        return wanted

    def directory(self, wanted: str, node_id: int) -> str:
        found = f"{wanted}-{node_id}" if wanted in self._directories else wanted
        self._directories.add(found)
        return found


def separate(nodes: Sequence[Node]) -> None:
    """Choose the listeners of all nodes, and write the other settings that must differ on one machine."""
    left = list(nodes)
    while left:
        machine = _Machine([node for node in left if _are_neighbours(node, left[0])])
        left = [node for node in left if node not in machine.nodes]
        for node in machine.nodes:
            _choose_listeners(node, machine)
        for node in machine.nodes:
            own = node.controllers[0].port if node.controllers else machine.port(node.address, RAFT_PORT)
            node.raft_port = own
        if len(machine.nodes) > 1:
            for node in machine.nodes:
                _write_listener(node, machine, "http.listener", Settings().http_listener)
                _write_listener(node, machine, "schema.registry.listener", None)
                _write_directories(node, machine)


def _are_neighbours(one: Node, other: Node) -> bool:
    return one is other or (one.joins and are_on_one_machine(one, other))


def _choose_listeners(node: Node, machine: _Machine) -> None:
    if not node.listeners:
        # A Kafka controller serves no clients; here it is also a broker.
        node.listeners = [Listener(name="PLAINTEXT", host=node.controllers[0].host, port=CLIENT_PORT)]
    shown = node.endpoint[0] if node.endpoint is not None else ""
    ports: dict[int, int] = {}
    for listeners in (node.listeners, node.controllers):
        for at, listener in enumerate(listeners):
            host = _host(node, listener)
            port = machine.port(host, listener.port) if listener.port else 0
            ports[listener.port] = port
            listeners[at] = replace(listener, host=host, port=port)
    node.advertised = [
        replace(
            each, host=node.address if each.host.lower() == shown else each.host, port=ports.get(each.port, each.port)
        )
        for each in node.advertised
    ]
    if not node.advertised and any(is_every_interface(each.host) for each in node.listeners):
        node.advertised = [replace(each, host=node.address) for each in node.listeners]


def _host(node: Node, listener: Listener) -> str:
    """The host to bind so that the listener is reachable at the node's address, and only locally if that is loopback."""
    if is_loopback(node.address):
        same = {listener.host, node.address} <= {"localhost", "127.0.0.1"}
        return listener.host if same else node.address
    if is_loopback(listener.host) and node.joins:
        return ""
    if is_loopback(listener.host) or is_every_interface(listener.host) or node.advertised:
        return listener.host
    return node.address


def _write_listener(node: Node, machine: _Machine, key: str, default: Listener | None) -> None:
    value = node.draft.value(key)
    try:
        listener = default if value is None else parsers.optional_listener(value)
    except ValueError:
        return
    if listener is None or not listener.port:
        return
    port = machine.port(listener.host, listener.port)
    if port != listener.port:
        why = "another node on this machine uses the original port"
        node.draft.put(key, str(replace(listener, port=port)), why, beside="listeners")


def _write_directories(node: Node, machine: _Machine) -> None:
    key = "log.dirs" if node.draft.value("log.dirs") or not node.draft.value("log.dir") else "log.dir"
    before = split_list(node.draft.value(key) or str(Settings().log_dirs[0]))
    after = [machine.directory(each, node.node_id) for each in before]
    if after != before:
        node.draft.put(key, ",".join(after), "another node on this machine uses the directory")
