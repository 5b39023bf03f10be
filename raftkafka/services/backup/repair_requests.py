"""How the controller asks a leader to upload again what the store has lost of a partition's remote log.

The request is an upload of a range that no log has.
The response's row describes the follower with the oldest records, if there is one: `reach` is its start, and `problem` the remedy.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.backup_steps import SaveJob
from raftkafka.model.ids import NO_EPOCH, Offset, TopicIdPartition

BeginRepair = Callable[[Partition], Awaitable[None]]
"""Tiered storage provides this function. It returns once the upload is queued."""

_NO_OFFSET: Final = Offset(-1)


def repair_job(key: TopicIdPartition) -> SaveJob:
    """The job that asks for a repair."""
    return SaveJob(
        topic_id=key.topic_id,
        partition=key.partition,
        offset=_NO_OFFSET,
        end=_NO_OFFSET,
        epoch=NO_EPOCH,
        last_epoch=NO_EPOCH,
        age_ms=0,
        is_first=False,
    )


def asks_for_repair(job: SaveJob) -> bool:
    return job.offset == job.end == _NO_OFFSET
