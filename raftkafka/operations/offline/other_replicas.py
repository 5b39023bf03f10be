"""Checks, from a stopped node, whether other replicas of a partition are running.

A running replica leads the partition, and may take records for the offsets that the stopped node imports.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Final

from raftkafka.metadata.image import Image
from raftkafka.model.ids import NodeId

_TIMEOUT_S: Final = 2.0


class OtherReplicas:
    """Tries to connect to each of the other nodes once. `image` reads the metadata of this node, when it is first needed."""

    def __init__(self, node_id: NodeId, image: Callable[[], Image]) -> None:
        self._node_id = node_id
        self._read = cache(image)
        self._up: dict[NodeId, bool] = {}

    def nodes(self, topic: str, partition: int) -> list[NodeId]:
        """Return the other nodes with a replica of this partition, in ascending order."""
        known = self._read().topic_by_name(topic)
        state = None if known is None else known.partition(partition)
        replicas = () if state is None else state.replicas
        return sorted([each for each in replicas if each != self._node_id])

    def running(self, topic: str, partition: int) -> list[NodeId]:
        """Return those of `nodes` that are reachable."""
        return [each for each in self.nodes(topic, partition) if self._is_up(each)]

    def _is_up(self, node_id: NodeId) -> bool:
        if node_id not in self._up:
            broker = self._read().brokers.get(node_id)
            self._up[node_id] = broker is not None and any(_answers(each.host, each.port) for each in broker.listeners)
        return self._up[node_id]


def _answers(host: str, port: int) -> bool:
    with suppress(OSError), socket.create_connection((host, port), timeout=_TIMEOUT_S):
        return True
    return False
