"""Takes a *cut*: an end for each log, such that transactions are whole and no group is ahead of a log (O11).

Runs on the controller. All nodes finish each step before the next one begins:

1. READY finds the nodes that answer, so that no commit waits for a dead one.
2. HOLD: all transaction coordinators hold back their commits. A transaction is in the cut if its commit was decided before
   that, so its records and offsets are below the ends.
3. OFFSETS: the leaders note the ends of `__consumer_offsets`. These come first, so that the committed offsets point to
   records which the later ends include.
4. LOGS: the leaders note the ends of all other logs.
5. RELEASE: the commits go on, and the nodes report.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup_steps import CutLog, CutLogs, CutLogsResponse, CutStep
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId, ProducerId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.ports.peer import CUTS
from raftkafka.services.backup.controller.leader_requests import ask, confirm_leadership, partition_name

OUTSIDE_HOLD_S: Final = 5.0
"""How long a node may take for the first step and the last one, while no commit waits for it."""


class Cut(NamedTuple):
    """The state of the cluster at one moment, which a restore point is to save."""

    time_ms: int
    """When all ends had been noted, by the controller's clock."""
    image: Image
    logs: Mapping[TopicIdPartition, CutLog | None]
    """The range of each partition, or None if its leader has not reported it."""
    committing: Sequence[ProducerId]
    """The producers whose transactions are committed, but whose markers may lie beyond the ends."""
    problem: str | None
    """Why the cut is not consistent, if so."""


async def take_cut(context: ControllerContext, services: Services, hold_s: float) -> Cut:
    """Take a cut that holds commits for at most `hold_s`. Raises ApiError if this node is no longer the controller."""
    cut_id = context.random.getrandbits(63)
    nodes = [node_id for node_id, broker in context.store.image.brokers.items() if broker.is_listed]
    for step in CutStep:
        time_ms = services.clock.now_ms()  # The cut gets the time at which its last step begins.
        request = CutLogs(broker_id=context.live.file.node_id, cut_id=cut_id, step=step, hold_ms=int(hold_s * 1000))
        timeout_s = OUTSIDE_HOLD_S if step in (CutStep.READY, CutStep.RELEASE) else hold_s
        answers = await _ask_all(context, nodes, request, timeout_s=timeout_s)
        nodes = list(answers)  # A node that misses a step takes no part in the later ones.

    # The reports are compared with an image that has every election up to now.
    await confirm_leadership(services)
    return await in_slices(_cut_from, list(answers.values()), context.store.image, time_ms=time_ms)


async def _ask_all(
    context: ControllerContext, nodes: Iterable[NodeId], request: CutLogs, *, timeout_s: float
) -> dict[NodeId, CutLogsResponse]:
    """The responses of those nodes that answer in time."""
    answers: dict[NodeId, CutLogsResponse] = {}

    async def ask_one(node_id: NodeId) -> None:
        with suppress(ApiError):
            answers[node_id] = await ask(context, node_id, request, purpose=CUTS, timeout_s=timeout_s)

    await asyncio.gather(*[ask_one(node_id) for node_id in sorted(nodes)])
    return answers


def _cut_from(answers: Sequence[CutLogsResponse], image: Image, *, time_ms: int) -> Cut:
    """Join the nodes' reports. A partition's row counts only if its node has led it throughout. May pause."""
    reported = {(row.topic_id, row.partition, row.leader_epoch): row for each in answers for row in sliced(each.logs)}
    logs: dict[TopicIdPartition, CutLog | None] = {}
    problem = None
    for key, state in sliced(image.partitions()):
        row = reported.get((key.topic_id, key.partition, state.leader_epoch))
        # `__transaction_state` is not saved. Its rows only prove that the commits were held. A missing one is kept,
        # so that the restore point shows that no topic's transactions can be trusted.
        if row is None or image.topics[key.topic_id].name != TRANSACTIONS_TOPIC:
            logs[key] = row
        if row is None and problem is None:
            problem = _why_unreported(partition_name(image, key), state.leader)
    committing = [producer_id for each in answers for producer_id in each.committing]
    return Cut(time_ms=time_ms, image=image, logs=logs, committing=committing, problem=problem)


def _why_unreported(partition: str, leader: NodeId) -> str:
    if leader < 0:
        return f"{partition} has no leader"
    return f"{partition} lacks in-sync replicas or is not ready on node {leader}, or that node is too slow"
