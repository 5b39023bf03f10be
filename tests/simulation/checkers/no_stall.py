"""I17: once a cluster has recovered, none of its background work stands still.

A stall there is a false alarm or a real hang. Most runs are shorter than `STALL_S`, so the check waits for the few jobs
that have been busy for a while. Usually there is none, and it costs nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from raftkafka.broker.jobs.problems import STALL_S, Job

if TYPE_CHECKING:
    from tests.simulation.world import SimNode, World

SUSPECT_AFTER_S: Final = 2.0


async def check(world: World) -> list[str]:
    """Look at the nodes of the world and of its neighbors. This may take `STALL_S` of simulated time."""
    began = world.loop.now
    suspects = [
        (node, job, job.busy_since)
        for each in (world, *world.neighbors)
        for node in each.nodes.values()
        for job in _jobs_of(node)
        if job.busy_since is not None and began - job.busy_since >= SUSPECT_AFTER_S
    ]

    def unmoved() -> list[tuple[SimNode, Job, float]]:
        return [
            (node, job, since) for node, job, since in suspects if job.busy_since == since and job in _jobs_of(node)
        ]

    await world.until(lambda: all(world.loop.now - since >= STALL_S for _, _, since in unmoved()), timeout_s=STALL_S)
    return [f"I17: {job.key} stands still on {node.host} since {since:.3f}" for node, job, since in unmoved()]


def _jobs_of(node: SimNode) -> list[Job]:
    if not node.is_up or node.is_paused or node.node is None or node.node._parts is None:
        return []
    return list(node.node.parts.problems._jobs)
