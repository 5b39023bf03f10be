"""Calls to members of share groups that fetch from one broker at a time."""

from __future__ import annotations

import asyncio
from typing import Final

from benchmarks.stalls.contents import CLEAR, FILL
from benchmarks.stalls.row import ask, job, nothing
from benchmarks.stalls.rows.share_records import _deep
from benchmarks.stalls.scene import LOGIN, Scene
from benchmarks.stalls.workers import Worker
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.api.share_calls import CallShareMembers, ShareCall

_CALLING_S: Final = 1.0


def _calls(scene: Scene) -> CallShareMembers:
    calls = [ShareCall(group_id=f"g{at}", members=((f"m{at}", 1),), record_count=1) for at in range(scene.size)]
    return CallShareMembers(broker_id=1, calls=tuple(calls))


async def _all_are_away(scene: Scene) -> None:
    """Each client opens a session on partitions with a backlog, and then fetches nothing."""
    async with _deep(scene) as queue:
        await FILL["second"](scene)  # only now, so that it leads none of the partitions
        workers = [Worker(await scene.connect("kafka"), queue.group, f"w{at}") for at in range(scene.crowd)]
        for each in workers:
            await each.link.ask(ApiVersions(client_software_name="librdkafka", client_software_version="2"))
            await each.link.log_in(LOGIN)
        async with scene.measured():
            await asyncio.gather(*[each.link.ask(each.fetch(queue.partitions, max_records=0)) for each in workers])
            await asyncio.sleep(_CALLING_S)
            await asyncio.gather(*[each.link.ask(each.close()) for each in workers])
        await CLEAR["second"](scene)


ROWS = [
    *ask(CallShareMembers, _calls, items=nothing, as_node=1),
    job(TaskKind.SHARE_CALLS, _all_are_away, TaskKind.SHARE_CALLS, TaskKind.SHARE_CALL, needs=("wide",)),
]
