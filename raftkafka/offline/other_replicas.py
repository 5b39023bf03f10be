"""Checks, from a stopped node, whether other replicas of a partition are running.

Layer 5. A running empty replica leads the partition, so the log that the stopped node adopts would be truncated to
match it.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from raftkafka.metadata.image import Image
from raftkafka.model.ids import NodeId

_TIMEOUT_S: Final = 2.0


class OtherReplicas:
    """Tries to connect to each of the other nodes once. `image` reads the metadata of this node, when it is first needed."""

    def __init__(self, node_id: NodeId, image: Callable[[], Image]) -> None:
        self._node_id = node_id
        self._read = image
        self._image: Image | None = None
        self._up: dict[NodeId, bool] = {}

    def running(self, topic: str, partition: int) -> list[NodeId]:
        """Return the other reachable nodes with a replica of this partition, in ascending order."""
        image = self._image = self._image or self._read()
        known = image.topic_by_name(topic)
        state = None if known is None else known.partition(partition)
        replicas = () if state is None else state.replicas
        return sorted([each for each in replicas if each != self._node_id and self._is_up(image, each)])

    def _is_up(self, image: Image, node_id: NodeId) -> bool:
        if node_id not in self._up:
            broker = image.brokers.get(node_id)
            self._up[node_id] = broker is not None and any(_answers(each.host, each.port) for each in broker.listeners)
        return self._up[node_id]


def _answers(host: str, port: int) -> bool:
    with suppress(OSError), socket.create_connection((host, port), timeout=_TIMEOUT_S):
        return True
    return False
