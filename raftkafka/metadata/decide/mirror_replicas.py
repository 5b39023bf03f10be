"""Decides how many replicas a mirrored topic gets. Pure.

A user who creates a topic during a restart gets an error and tries again. A link must go on copying, so it counts the
brokers that are shut down too. They copy their replicas when they are back.
"""

from __future__ import annotations

from dataclasses import replace

from raftkafka.metadata.image import Image, Topic
from raftkafka.model.slices import sliced_rows


def with_all_brokers(image: Image) -> Image:
    """For placement only: brokers that are shut down look like those that have crashed, which get replicas."""
    stopped = {
        node_id: replace(each, in_controlled_shutdown=False, fenced=True)
        for node_id, each in image.brokers.items()
        if each.in_controlled_shutdown
    }
    if not stopped:
        return image
    whole = replace(image, brokers={**image.brokers, **stopped})
    whole.indexed_by(image.topic_index())
    return whole


def broker_count(image: Image) -> int:
    """The brokers that take replicas, running or not."""
    return sum(map(image.takes_replicas, image.brokers))


def factor_for(image: Image, theirs: int, default: int) -> int:
    """The source's replication factor as far as this cluster has brokers, and at least the default."""
    return max(default, min(theirs, broker_count(image)))


def fewest_replicas(topic: Topic) -> int:
    """Replicas that are still being added do not count. May pause."""
    return min([len(each.replicas) - len(each.adding) for each in sliced_rows(topic.partitions)])
