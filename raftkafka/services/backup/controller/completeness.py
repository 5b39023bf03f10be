"""Judges whether a restore point is complete for one topic, although it is partial for the cluster.

Runs on the controller. Invariant: such a restore point keeps all promises of a complete one for that topic. It has
all of the topic's records and all offsets of groups, and every commit of a transaction was held during its cut (O11).
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.backup import SELECTIVE_RESTORES
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.backup.controller.point_choice import choose_point
from raftkafka.services.backup.controller.store_doubts import is_doubted
from raftkafka.services.backup.reader import BackupReader
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Point

READS_MAX: Final = 20
"""The most partial restore points that one choice reads. The operator waits for the plan."""


def is_complete_for(point: Point, topic: str) -> bool:
    """Whether the restore point is complete for the topic of this name, or for the cluster if that is empty. May pause."""
    if point.id.is_complete:
        return True
    # Release 0.5.0 has not recorded which commits were held.
    if not topic or point.image.feature_level < SELECTIVE_RESTORES:
        return False
    # `__transaction_state` has a trail only for a partition whose commits were not held, and that trail is never whole.
    needed = filter(None, map(point.image.topic_by_name, (topic, OFFSETS_TOPIC, TRANSACTIONS_TOPIC)))
    keys = (TopicIdPartition(each.topic_id, state.index) for each in needed for state in each.partitions)
    trails = (point.trails[key] for key in sliced(keys) if key in point.trails)
    return all(trail.is_whole and not is_doubted(trail) for trail in trails)


async def newest_complete_partial(
    reader: BackupReader, prefix: str, newest_first: Sequence[PointId], request: RestoreBackup
) -> Point | None:
    """The first of these restore points that is complete for the request's topic, unless a complete one comes before it."""
    if not request.topic or request.allows_partial:
        return None
    for point_id in takewhile(lambda each: not each.is_complete, newest_first[:READS_MAX]):
        try:
            point = await reader.point(prefix, point_id)
        except BadObjectError:
            continue
        if await in_slices(is_complete_for, point, request.topic):
            return point
    return None


async def point_at(reader: BackupReader, prefix: str, ids: Sequence[PointId], request: RestoreBackup) -> Point:
    """The newest restore point up to the request's time that the request accepts. `ids` are oldest first.

    Raises StoreError, or ApiError with one line for the operator.
    """
    early_enough = list(ids)
    if request.at_ms >= 0:  # The order is that of `choose_point`.
        early_enough = sorted([each for each in ids if each.time_ms <= request.at_ms], key=lambda each: each.time_ms)
    point = await newest_complete_partial(reader, prefix, early_enough[::-1], request)
    if point is not None:
        return point
    return await reader.point(prefix, choose_point(ids, request.at_ms, allows_partial=request.allows_partial))
