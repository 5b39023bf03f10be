"""Tiered storage on a directory, with all partitions tiered."""

from __future__ import annotations

from typing import Any

from benchmarks.stalls.contents import list_offsets, offsets_at, roll, upload, write_all
from benchmarks.stalls.links import demand
from benchmarks.stalls.row import ask, job, nothing
from benchmarks.stalls.rows.jobs import ordered
from benchmarks.stalls.rows.records import delete_records, each, fetch, values
from benchmarks.stalls.scene import PATIENCE_MS, Scene
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.delete_records import DeleteRecords
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.offsets import (
    EARLIEST,
    EARLIEST_LOCAL,
    LATEST,
    LATEST_TIERED,
    MAX_TIMESTAMP,
    ListOffsets,
    OffsetForLeaderEpoch,
    OffsetForLeaderEpochPartition,
)
from raftkafka.model.api.tiers import AlterTiers, DescribeTiers
from raftkafka.model.tiers import Head, HeadChange
from raftkafka.services.tiering.head_commits import CHANGES_MAX


async def _all_reach_the_end(scene: Scene, which: int) -> bool:
    return await offsets_at(scene, which) == await offsets_at(scene, LATEST)


async def _all_are_uploaded(scene: Scene) -> bool:
    return [each + 1 for each in await offsets_at(scene, LATEST_TIERED)] == await offsets_at(scene, LATEST)


async def _close_segments(scene: Scene) -> None:
    await write_all(scene)
    await roll(scene)


async def _keep_uploaded(scene: Scene) -> None:
    await _close_segments(scene)
    await upload(scene)


async def _relieve(scene: Scene) -> None:
    await _keep_uploaded(scene)
    async with scene.measured():
        await scene.node.order("tier", "fill_disk")
    demand(await _all_reach_the_end(scene, EARLIEST_LOCAL), "uploaded segments are still on the disk")


async def _claim(scene: Scene) -> None:
    async with scene.measured():
        why_not = await scene.node.order("tier", "claim")
    demand(why_not is None, why_not)


async def _raise_starts(scene: Scene) -> list[AlterTiers]:
    ends = (await scene.operator.ask(list_offsets(scene.partitions())))["partitions"]
    changes = [
        HeadChange(**partition, leader_epoch=end["leader_epoch"], head=Head(start=end["offset"]))
        for partition, end in zip(scene.partitions(), ends, strict=True)
    ]
    return [
        AlterTiers(broker_id=1, changes=tuple(changes[at : at + CHANGES_MAX]))
        for at in range(0, len(changes), CHANGES_MAX)
    ]


def _all_found(scene: Scene, responses: list[Any]) -> bool:
    return min(values(responses, "offset")) >= 0


_TIERS: dict[str, Any] = {"needs": ("tiers",)}
_REMOTE: dict[str, Any] = {"needs": ("tiers", "uploads")}
_EMPTIED = _REMOTE | {"spends": ("uploads",), "check": lambda s, _: _all_reach_the_end(s, EARLIEST)}

ROWS = [
    job("claim on the object store", _claim, TaskKind.TIER_CLAIM, TaskKind.TIER_PROBE, **_TIERS),
    *ask(
        Fetch,
        lambda s: fetch(s, max_wait_ms=PATIENCE_MS),
        "tiered",
        check=lambda s, got: any(values(got, "records")),
        jobs=(TaskKind.TIER_DOWNLOAD,),
        **_REMOTE,
    ),
    *ask(ListOffsets, lambda s: list_offsets(s.partitions(), 1), "tiered, by time", check=_all_found, **_REMOTE),
    *ask(
        ListOffsets,
        lambda s: list_offsets(s.partitions(), MAX_TIMESTAMP),
        "tiered, newest",
        check=_all_found,
        only="kafka",
        **_REMOTE,
    ),
    *ask(
        OffsetForLeaderEpoch,
        lambda s: OffsetForLeaderEpoch(partitions=each(s, OffsetForLeaderEpochPartition, leader_epoch=0)),
        "tiered",
        only="kafka",
        **_REMOTE,
    ),
    *ask(DescribeTiers, lambda s: DescribeTiers(wait_ms=1_000), **_REMOTE),
    *ask(DescribeTiers, lambda s: DescribeTiers(topics=tuple(s.topics)), "by name", **_REMOTE),
    ordered(TaskKind.TIER_ROUNDS, "tier", "round", **_REMOTE),
    ordered(
        TaskKind.TIER_UPLOAD,
        "tier",
        "round",
        before=_close_segments,
        check=_all_are_uploaded,
        **_TIERS,
    ),
    job(TaskKind.TIER_PRESSURE, _relieve, **_TIERS),
    *ask(DeleteRecords, delete_records, "tiered", only="kafka", jobs=(TaskKind.TIER_COMMITS,), **_EMPTIED),
    *ask(AlterTiers, _raise_starts, as_node=1, items=nothing, **_EMPTIED),
]
