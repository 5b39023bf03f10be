"""The network of a test cluster: a proxy in front of every port, and the cuts between pairs of nodes.

A single node needs no proxy.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from raftkafka.testing.connection_origin import client_caller, raft_caller
from raftkafka.testing.ports import NodePorts
from raftkafka.testing.proxies import Proxy


class Network:
    """Use it on one event loop. A network partition survives kills and restarts until it is healed."""

    def __init__(self, ports: Mapping[int, NodePorts]) -> None:
        self._cuts: set[frozenset[int]] = set()
        self._proxies: dict[int, tuple[Proxy, ...]] = {}
        for node_id, its in ports.items():
            if its.client.inside is not its.client.outside:
                is_cut = partial(self._is_cut, node_id)
                self._proxies[node_id] = (
                    Proxy(door=its.client, identify=client_caller, is_cut=is_cut),
                    Proxy(door=its.raft, identify=raft_caller, is_cut=is_cut),
                )

    def _is_cut(self, one: int, other: int) -> bool:
        return frozenset((one, other)) in self._cuts

    async def connect(self, node_id: int) -> None:
        """The node is about to start."""
        for proxy in self._proxies.get(node_id, ()):
            await proxy.open()

    async def take_down(self, node_id: int) -> None:
        """Refuse new connections to the node, and break those that it has."""
        try:
            for proxy in self._proxies.get(node_id, ()):
                await proxy.refuse()
        finally:
            self.disconnect(node_id)

    def disconnect(self, node_id: int) -> None:
        for proxy in self._proxies.get(node_id, ()):
            proxy.close()

    def partition(self, one: int, other: int) -> None:
        self._cuts.add(frozenset((one, other)))
        self._refresh()

    def heal(self) -> None:
        self._cuts.clear()
        self._refresh()

    def _refresh(self) -> None:
        for proxies in self._proxies.values():
            for proxy in proxies:
                proxy.refresh()
