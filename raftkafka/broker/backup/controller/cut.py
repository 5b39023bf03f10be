"""Takes a *cut*: an end for each log, such that transactions are whole and no group is ahead of a log (O11).

Layer 3, on the controller. All coordinators hold their commits. A transaction is in the cut if its commit was decided
before that, so its records and offsets are below the ends. The offsets' ends come first, so they point to records that the
later ends include. A row counts only if its node has led the partition throughout.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from raftkafka.broker.backup.controller.leader_requests import ask, confirm_office, named
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.requests.services import Services
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup_steps import CutLog, CutLogs, CutLogsResponse, CutStep
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId, ProducerId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.ports.peer import CUTS

OUTSIDE_HOLD_S: Final = 5.0
"""How long a node may take for the first step and the last one, while no commit waits for it."""


class Cut(NamedTuple):
    """`logs` has None for a partition whose end is unknown. A cut with a `problem` is not consistent."""

    time_ms: int
    image: Image
    logs: Mapping[TopicIdPartition, CutLog | None]
    committing: Sequence[ProducerId]
    problem: str | None


async def take_cut(site: ControllerContext, services: Services, hold_s: float) -> Cut:
    """Raises ApiError if this node is no longer the controller."""
    cut_id, own_id = site.random.getrandbits(63), site.live.file.node_id
    answers = {key: CutLogsResponse() for key, each in site.store.image.brokers.items() if each.is_listed}

    async def take(node_id: NodeId, step: CutStep) -> None:
        request = CutLogs(broker_id=own_id, cut_id=cut_id, step=step, hold_ms=int(hold_s * 1000))
        timeout_s = OUTSIDE_HOLD_S if step in (CutStep.READY, CutStep.RELEASE) else hold_s
        del answers[node_id]
        with suppress(ApiError):
            answers[node_id] = await ask(site, node_id, request, CutLogsResponse, CUTS, timeout_s=timeout_s)

    for step in CutStep:
        time_ms = services.clock.now_ms()
        await asyncio.gather(*[take(each, step) for each in sorted(answers)])
    await confirm_office(services)
    return await in_slices(_judged, time_ms, site.store.image, list(answers.values()))


def _judged(time_ms: int, image: Image, answers: Sequence[CutLogsResponse]) -> Cut:
    rows = {(row.topic_id, row.partition, row.leader_epoch): row for each in answers for row in sliced(each.logs)}
    logs, problem = dict[TopicIdPartition, CutLog | None](), None
    for key, state in sliced(image.partitions()):
        row = rows.get((*key, state.leader_epoch))
        if image.topics[key.topic_id].name != TRANSACTIONS_TOPIC:
            logs[key] = row
        if row is None and problem is None:
            late = f"lacks in-sync replicas or is not ready on node {state.leader}, or that node is too slow"
            problem = f"{named(image, key)} {'has no leader' if state.leader < 0 else late}"
    return Cut(time_ms, image, logs, [one for each in answers for one in each.committing], problem)
