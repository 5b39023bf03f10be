"""Finds the replicas that the rows of a request name. A row has a `topic_id` and a `partition`."""

from collections.abc import Sequence
from typing import Any

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.slices import sliced_sparsely
from raftkafka.storage.append.appender import Appender

Target = tuple[Appender, Partition]
"""A replica, after its append state."""
ByTopic = dict[bytes, dict[int, Target]]
"""By topic id, and then by the partition's index."""


def target_of(by_topic: ByTopic, row: Any) -> Target | None:
    of_topic = by_topic.get(row.topic_id)
    return None if of_topic is None else of_topic.get(row.partition)


def leads_all(by_topic: ByTopic, rows: Sequence[Any]) -> bool:
    """Whether this node leads the partition of each row. May pause."""
    for row in sliced_sparsely(rows):
        if (target := target_of(by_topic, row)) is None:
            return False
        state = target[0]
        if state.leader is None:
            return False
    return True
