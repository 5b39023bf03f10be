"""How `__consumer_offsets` is created."""

from __future__ import annotations

from raftkafka.model.api.topics import NewTopic
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.settings.values import GroupSettings


def offsets_topic(settings: GroupSettings, *, replication_factor: int) -> NewTopic:
    return NewTopic(
        name=OFFSETS_TOPIC,
        num_partitions=settings.offsets_topic_num_partitions,
        replication_factor=replication_factor,
        configs=(
            ("cleanup.policy", "compact"),
            # Commits take a few bytes, and only the coordinator writes here.
            ("compression.type", "producer"),
            ("segment.bytes", str(settings.offsets_topic_segment_bytes)),
        ),
    )
