"""Fetches log start and end offsets from partition leaders."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final, NamedTuple

from raftkafka.broker.turns import in_slices
from raftkafka.client.types import TopicPartition
from raftkafka.console.context import Context, or_none
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.offsets import EARLIEST, LATEST, ListOffsetsPartitionResponse
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.ids import NO_NODE
from raftkafka.model.slices import sliced

WAIT_S: Final = 3.0


class Extent(NamedTuple):
    """An offset range; `latest` is exclusive."""

    earliest: int
    latest: int


async def extents(context: Context, topics: Iterable[TopicMetadata]) -> dict[TopicPartition, Extent]:
    """Return each partition's range, omitting those without a leader or whose leader does not respond in time."""
    # A topic that is being restored has no end yet, and its leader's answer would wait for it.
    mirrored_by = context.broker.view.mirrored_by
    by_leader = await in_slices(_by_leader, (it for it in sliced(topics) if mirrored_by(it.name) != RESTORE_MARK))
    # One unresponsive leader must not hide the others' results.
    parts = await asyncio.gather(*(_of(context, each) for _, each in sorted(by_leader.items())))
    return {partition: extent for part in parts for partition, extent in part.items()}


def _by_leader(topics: Iterable[TopicMetadata]) -> dict[int, list[TopicPartition]]:
    by_leader: dict[int, list[TopicPartition]] = {}
    for topic in topics:
        for each in sliced(topic.partitions):
            if each.leader_id != NO_NODE:
                by_leader.setdefault(each.leader_id, []).append(TopicPartition(topic.name, each.partition))
    return by_leader


async def _of(context: Context, partitions: list[TopicPartition]) -> dict[TopicPartition, Extent]:
    admin = await context.clients.admin()

    async def both() -> tuple[dict[TopicPartition, ListOffsetsPartitionResponse], ...]:
        return tuple([await admin.list_offsets(dict.fromkeys(partitions, each)) for each in (EARLIEST, LATEST)])

    found = await or_none(asyncio.wait_for(both(), WAIT_S))
    if found is None:
        return {}
    earliest, latest = found
    return await in_slices(
        lambda: {each: Extent(earliest[each].offset, latest[each].offset) for each in sliced(partitions)}
    )
