"""The reason why a topic stops if the source has other records than its copy. Pure.

A leader finds that out when it resumes a copy, and the controller when it verifies a promotion.
"""

from __future__ import annotations

from raftkafka.ports.source import TopicPartitionTuple


def diverged(source_partition: TopicPartitionTuple, offset: int) -> str:
    """The sentence for the operator."""
    _, index = source_partition
    return (
        f"the source has other records at offset {offset} of partition {index}: it has truncated its log, or the "
        "topic was created again"
    )
