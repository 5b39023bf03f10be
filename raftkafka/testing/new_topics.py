"""Waits until the in-process nodes can serve a topic that has just been created.

A node opens a new log a few milliseconds after the metadata names it. A client that comes earlier is refused and backs off for
100 to 500 ms, which is most of a small test's time. So responses that reveal a new topic wait for these milliseconds.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable, Iterable
from typing import Final

from raftkafka.metadata.image import Image, Topic
from raftkafka.model.ids import PartitionIndex, TopicId, TopicIdPartition
from raftkafka.node.lifecycle import Node

WAIT_MAX_S: Final = 0.5
"""A node that is cut off never learns of the topic."""
_POLL_S: Final = 0.001


class NewTopics:
    def __init__(self, running: Callable[[], Iterable[Node]]) -> None:
        self._running = running
        self._partitions: dict[TopicId, int] = {}

    async def wait(self, image: Image) -> None:
        new = [each for each in image.topics.values() if self._partitions.get(each.topic_id) != len(each.partitions)]
        now = asyncio.get_running_loop().time
        deadline = now() + WAIT_MAX_S
        for topic in new:
            while now() < deadline:
                if all(_serves(node, topic) for node in self._running()):
                    break
                await sleep(_POLL_S)
            self._partitions[topic.topic_id] = len(topic.partitions)


def _serves(node: Node, topic: Topic) -> bool:
    parts = node.parts
    for index in range(len(topic.partitions)):
        key = TopicIdPartition(topic.topic_id, PartitionIndex(index))
        state = node.image.partition(key)
        if state is None or (node.settings.node_id in state.replicas and parts.replicas.get(key) is None):
            return False
    return all(each.is_loaded for each in parts.groups) and all(each.is_loaded for each in parts.transactions)
