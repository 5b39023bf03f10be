"""The backup in a directory, its verification and restores. These rows have a node of their own, which has a backup."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Any, Final

from crc32c import crc32c

from benchmarks.stalls.contents import (
    adopt_topics,
    batch,
    delete_acls,
    delete_topics,
    delete_users,
    names,
    offsets_at,
    write_all,
)
from benchmarks.stalls.links import breadth, demand
from benchmarks.stalls.row import Row, ask, in_protocols, job, nothing
from benchmarks.stalls.rows.http import call
from benchmarks.stalls.scene import BACKUP, OBJECTS, PATIENCE_MS, Scene
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api import backup_steps as steps
from raftkafka.model.api.backup import (
    CancelRestore,
    DescribeBackup,
    ListBackups,
    RestoreBackup,
    SaveBackup,
    VerifyBackup,
)
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.backup import UNUSED_OFFSETS_MIN, RestoreState
from raftkafka.services.backup.controller.group_offsets import PARTS_MAX
from raftkafka.services.backup.controller.leader_requests import JOBS_MAX
from raftkafka.storage.backup.names import DATA

_GENERATION: Final = 10**9
"""No point refers to the objects that a row has a leader upload."""
_POLL_S: Final = 0.02


def _in_parts(items: Sequence[Any], size: int) -> list[tuple[Any, ...]]:
    return [tuple(items[at : at + size]) for at in range(0, len(items), size)]


# Rounds


async def _point(scene: Scene, order: str = "round") -> None:
    problem = await scene.node.order("backup", order)
    demand(problem is None, f"the point is partial: {problem}")


async def _round(scene: Scene) -> None:
    await write_all(scene)
    async with scene.measured():
        await _point(scene)


async def _save_now(scene: Scene, protocol: str) -> None:
    await _point(scene)
    await write_all(scene)
    [link] = await scene.links(protocol, 1)
    async with scene.measured():
        found = await link.ask(SaveBackup())
        again = SaveBackup(controller_epoch=found["controller_epoch"], first_round=found["first_round"])
        while (found := await link.ask(again))["time_ms"] < 0:
            demand(not found["error_code"], f"no point is saved: {found}")
            await asyncio.sleep(_POLL_S)


async def _take_over(scene: Scene) -> None:
    await _point(scene)
    await write_all(scene)
    async with scene.measured():
        await _point(scene, "take_over")


async def _merge(scene: Scene) -> None:
    """After a day, all extents leave their shared objects. The second round puts the new ones into a point."""
    await scene.node.order("backup", "before_merges")
    await write_all(scene)
    await _point(scene)
    await scene.node.order("backup", "before_merges")
    await scene.pass_days(1)
    async with scene.measured():
        await _point(scene)
        merged = await scene.node.order("backup", "merged")
        await _point(scene)
    demand(merged >= scene.size, f"only {merged} trails are merged")


async def _sweep(scene: Scene) -> None:
    await _point(scene)
    async with scene.measured():
        await scene.node.order("tier", "sweep")


async def _cut(scene: Scene, _: str) -> None:
    link = await scene.as_node(1)
    async with scene.measured():
        for step in steps.CutStep:
            response = await link.ask(steps.CutLogs(broker_id=1, cut_id=1, step=step, hold_ms=PATIENCE_MS))
    demand(breadth(response) >= scene.size, "the cut lacks logs")


async def _save_logs(scene: Scene) -> list[steps.SaveLogs]:
    whole = {"offset": 0, "epoch": -1, "last_epoch": 0, "age_ms": 0, "is_first": True}
    ends = await offsets_at(scene, LATEST)
    jobs = [steps.SaveJob(**each, **whole, end=end) for each, end in zip(scene.partitions(), ends, strict=True)]
    return [steps.SaveLogs(broker_id=1, generation=_GENERATION, jobs=each) for each in _in_parts(jobs, JOBS_MAX)]


def _all_are_saved(_: Scene, responses: list[Any]) -> bool:
    return all(each["logs"] and all(log["extents"] for log in each["logs"]) for each in responses)


# Reading


async def _list(scene: Scene) -> ListBackups:
    await _point(scene)
    return ListBackups()


async def _show_state(scene: Scene) -> None:
    demand(b'"enabled":true' in await call(scene, "/api/v1/backup"), "the backup is off")


async def _show_points(scene: Scene) -> None:
    await _point(scene)
    demand(b'"time_ms"' in await call(scene, "/api/v1/backup/points"), "no restore point is shown")


async def _verify(scene: Scene, protocol: str) -> None:
    await _point(scene)
    [link], request = await scene.links(protocol, 1), VerifyBackup(verify_id=scene.fresh("verification"))
    async with scene.measured():
        while not (found := await link.ask(request))["is_done"]:
            pass
    demand(found["checked_bytes"] and not found["damaged"], f"the verification ends with {found}")


# Restores


async def _lose_topics(scene: Scene) -> RestoreBackup:
    await _point(scene)
    await scene.operator.ask(delete_topics(scene.topics))
    return RestoreBackup(restore_id=scene.fresh("restore"))


async def _restore(scene: Scene, protocol: str) -> None:
    async def is_done() -> bool:
        return (await scene.operator.ask(DescribeBackup()))["restore"]["state"] == RestoreState.DONE

    ends, request = await offsets_at(scene, LATEST), await _lose_topics(scene)
    await scene.operator.ask_all([delete_acls(scene), delete_users(scene)])
    request = replace(request, includes_revoked=True)
    [link] = await scene.links(protocol, 1)
    await scene.measure([(link, [replace(request, is_plan=True), request])], done=is_done)
    await adopt_topics(scene, scene.topics)
    skipped = [new - old for new, old in zip(await offsets_at(scene, LATEST), ends, strict=True)]
    demand(min(skipped) >= UNUSED_OFFSETS_MIN, "the logs have other ends")
    report = (await scene.operator.ask(DescribeBackup()))["restore"]["report"]
    demand(min(report["groups"], report["acls"], report["users"]) >= scene.size, f"the restore reports {report}")


async def _topic_ids(scene: Scene) -> dict[str, bytes]:
    return {each["name"]: each["topic_id"] for each in (await scene.operator.ask(Metadata()))["topics"]}


@asynccontextmanager
async def _waiting_restore(scene: Scene) -> AsyncIterator[str]:
    """Yields the id of a restore that has created its topics, and finds no batches. It is cancelled afterwards."""

    async def has_topics() -> bool:
        scene.topic_ids.update(found := await _topic_ids(scene))
        return found.keys() >= scene.topics.keys()

    request = await _lose_topics(scene)
    hidden = [each.rename(each.with_suffix(".hidden")) for each in (scene.directory / OBJECTS).rglob(f"*{DATA}")]
    await scene.operator.ask(request)
    await scene.rest()
    await scene.until_idle_and(has_topics)
    yield request.restore_id
    await scene.operator.ask(CancelRestore(restore_id=request.restore_id))
    for each in hidden:
        each.rename(each.with_suffix(DATA))


async def _cancel(scene: Scene, protocol: str) -> None:
    async with _waiting_restore(scene) as restore_id:
        [link] = await scene.links(protocol, 1)
        await scene.measure([(link, [CancelRestore(restore_id=restore_id)])])
        demand((await _topic_ids(scene)).keys().isdisjoint(scene.topics), "topics of the restore are left")


async def _fill(scene: Scene, _: str) -> None:
    content = batch(scene)
    (scene.directory / OBJECTS / "batch").write_bytes(content)
    piece = steps.Piece(name="batch", position=0, size=len(content), crc=crc32c(content), start=0, end=1)
    whole = {"start": 0, "end": 1, "is_whole": True, "offset": 0, "pieces": (piece,), "is_last": True}
    async with _waiting_restore(scene) as restore_id:
        link = await scene.as_node(1)
        async with scene.measured():
            for part in _in_parts(scene.partitions(), JOBS_MAX):
                jobs = tuple([steps.FillJob(**each, **whole) for each in part])
                request = steps.FillLogs(broker_id=1, restore_id=restore_id, jobs=jobs, committing=())
                logs = (await link.ask(request))["logs"]
                while any(each["end"] != 1 for each in logs):
                    demand(not any(each["problem"] for each in logs), f"a log cannot be filled: {logs[:3]}")
                    logs = (await link.ask(request))["logs"]


async def _restore_groups(scene: Scene, _: str) -> None:
    async with _waiting_restore(scene):
        position = steps.Position(**scene.partitions()[0], offset=1)
        groups = [
            steps.GroupPositions(group_id=name, is_share_group=False, positions=(position,))
            for name in names("g", scene.size)
        ]
        link = await scene.as_node(1)
        async with scene.measured():
            for each in _in_parts(groups, PARTS_MAX):
                await link.ask(steps.RestoreGroups(broker_id=1, groups=each))


_SAVED: dict[str, Any] = {"needs": (BACKUP,)}
_WIDE: dict[str, Any] = {"needs": (BACKUP, "wide")}
_LOST = _SAVED | {"spends": ("topics",)}

ROWS: list[Row] = [
    job(TaskKind.BACKUP_ROUNDS, _round, **_SAVED),
    job("rounds of the backup, new controller", _take_over, TaskKind.BACKUP_ROUNDS, **_SAVED),
    job(TaskKind.BACKUP_MERGES, _merge, **_SAVED),
    job("sweep of the backup", _sweep, TaskKind.TIER_SWEEP, **_SAVED),
    *in_protocols(SaveBackup, _save_now, **_SAVED),
    *in_protocols(steps.CutLogs, _cut, **_SAVED),
    *ask(steps.SaveLogs, _save_logs, as_node=1, items=nothing, check=_all_are_saved, **_SAVED),
    *ask(
        DescribeBackup,
        lambda s: DescribeBackup(),
        clients=100,
        items=nothing,
        check=lambda s, got: all(each["is_enabled"] for each in got),
        **_SAVED,
    ),
    *ask(ListBackups, _list, items=nothing, check=lambda s, got: got[0]["backups"][0]["topics"] >= s.size, **_SAVED),
    Row("http GET /backup", _show_state, **_SAVED),
    Row("http GET /backup/points", _show_points, **_SAVED),
    *in_protocols(VerifyBackup, _verify, jobs=(TaskKind.BACKUP_VERIFICATION,), **_SAVED),
    *in_protocols(RestoreBackup, _restore, jobs=(TaskKind.RESTORE,), **_SAVED),
    *in_protocols(steps.FillLogs, _fill, **_LOST),
    *in_protocols(steps.RestoreGroups, _restore_groups, **_LOST),
    *in_protocols(CancelRestore, _cancel, **_LOST),
    job("rounds of the backup, one topic", _round, TaskKind.BACKUP_ROUNDS, **_WIDE),
    *in_protocols(RestoreBackup, _restore, "one topic", **_WIDE),
]
