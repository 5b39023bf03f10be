"""Share groups that last for one row, and the sessions of their workers."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from typing import Any, Final

from benchmarks.stalls.links import Link
from benchmarks.stalls.scene import Scene
from raftkafka.model.api.configs import AlterableConfig, AlterConfigsResource, IncrementalAlterConfigs, ResourceType
from raftkafka.model.api.consumer_groups import JOIN_EPOCH, LEAVE_EPOCH
from raftkafka.model.api.groups import DeleteGroups
from raftkafka.model.api.share_fetch import (
    CLOSE_EPOCH,
    AcknowledgementBatch,
    ShareAcknowledge,
    ShareFetch,
    SharePartitionRow,
)
from raftkafka.model.api.share_groups import ShareGroupHeartbeat

UPKEEP: Final = "upkeep of share groups"
BEYOND_LOCKS_S: Final = 4_000
"""After this time, every lock has ended and every unused share-partition is idle."""

Held = list[tuple[bytes, int, int, int]]
"""The topic id, partition, first offset and last offset of each acquired range."""


def joining(group: str, member: str, topics: Iterable[str]) -> ShareGroupHeartbeat:
    return ShareGroupHeartbeat(
        group_id=group, member_id=member, member_epoch=JOIN_EPOCH, subscribed_topic_names=tuple(topics)
    )


def leaving(group: str, member: str) -> ShareGroupHeartbeat:
    return ShareGroupHeartbeat(group_id=group, member_id=member, member_epoch=LEAVE_EPOCH)


@asynccontextmanager
async def share_group(scene: Scene, topics: Iterable[str], *configs: tuple[str, str]) -> AsyncIterator[str]:
    """An empty group that reads `topics` from their start. The row must end its sessions and remove its members."""
    group = scene.fresh("sq")
    rows = [
        AlterableConfig(name=name, value=value) for name, value in (("share.auto.offset.reset", "earliest"), *configs)
    ]
    resource = AlterConfigsResource(resource_type=ResourceType.GROUP, resource_name=group, configs=tuple(rows))
    for request in (IncrementalAlterConfigs(resources=(resource,)), joining(group, "m", topics), leaving(group, "m")):
        await scene.operator.ask(request)
    yield group
    await scene.operator.ask(DeleteGroups(groups_names=(group,)))
    await scene.rest()
    await scene.node.order("shift_shares", BEYOND_LOCKS_S)
    await scene.node.order("duty", UPKEEP)


def acknowledgements(held: Held, types_at: Callable[[int], bytes]) -> tuple[SharePartitionRow, ...]:
    """`types_at` gives the types of the range that begins at an offset."""
    found: dict[tuple[bytes, int], list[AcknowledgementBatch]] = {}
    for topic_id, partition, first, last in sorted(held):
        batch = AcknowledgementBatch(first_offset=first, last_offset=last, acknowledge_types=types_at(first))
        found.setdefault((topic_id, partition), []).append(batch)
    return tuple(
        SharePartitionRow(topic_id=topic_id, partition=partition, acknowledgements=tuple(batches))
        for (topic_id, partition), batches in found.items()
    )


def acquired(response: dict[str, Any]) -> Held:
    """Of a response in either protocol."""
    rows = response.get("partitions") or [
        topic | row for topic in response.get("topics", ()) for row in topic["partitions"]
    ]
    return [
        (row["topic_id"], row["partition"], each["first_offset"], each["last_offset"])
        for row in rows
        for each in row["acquired"]
    ]


class Worker:
    """One share session. Each request that it builds must be sent."""

    def __init__(self, link: Link, group: str, member: str = "worker") -> None:
        self.link = link
        self._ids = {"group_id": group, "member_id": member}
        self._epoch = -1

    def _next(self) -> dict[str, Any]:
        self._epoch += 1
        return self._ids | {"session_epoch": self._epoch}

    def fetch(self, partitions: Sequence[dict[str, Any]] = (), **fields: Any) -> ShareFetch:
        rows = fields.pop("rows", None) or tuple([SharePartitionRow(**each) for each in partitions])
        return ShareFetch(**self._next(), partitions=rows, **({"max_wait_ms": 100, "max_records": 1 << 30} | fields))

    def acknowledge(self, rows: tuple[SharePartitionRow, ...], **fields: Any) -> ShareAcknowledge:
        return ShareAcknowledge(**self._next(), partitions=rows, **fields)

    def close(self) -> ShareAcknowledge:
        return ShareAcknowledge(**self._ids, session_epoch=CLOSE_EPOCH)

    async def take(self, partitions: Sequence[dict[str, Any]], records: int = 0) -> Held:
        """Open the session, and fetch until each partition has given a record and `records` are held in all."""
        held = acquired(await self.link.ask(self.fetch(partitions)))
        while len({each[:2] for each in held}) < len(partitions) or sum([b - a + 1 for *_, a, b in held]) < records:
            held += acquired(await self.link.ask(self.fetch()))
        return held
