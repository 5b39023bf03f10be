"""Tells the backups of *neighbours*, which are other running clusters, from that of a cluster which this one may replace.

Runs on the controller. Invariant: a cluster counts as running only if a new restore point of it appears during the
request. A recent one proves nothing: the cluster may have been lost just after it, or its clock may have been ahead.

A cluster whose `backup.interval.ms` is above `WATCH_MAX_S` may therefore not count. The operator then gives
`--cluster`, which also avoids the wait.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import Image
from raftkafka.model.slices import sliced
from raftkafka.services.backup.reader import BackupReader, Catalog
from raftkafka.storage.backup import names

WATCH_MAX_S: Final = 20.0
"""Twice the default `backup.interval.ms`. A node waits 30 s for the controller's response."""
SLACK_S: Final = 5.0
"""A round may be this much slower than the last ones."""
LOOK_S: Final = 0.5
_LAST_POINTS: Final = 5


async def are_all(reader: BackupReader, backups: Sequence[Catalog], image: Image) -> bool:
    """Whether all these backups are known to be those of neighbours. `image` is this cluster's. Raises StoreError."""
    for backup in backups:
        if await in_slices(_may_succeed, image, backup):
            return False

    now = asyncio.get_running_loop().time
    deadline = now() + max(map(_patience_s, backups))
    silent = list(backups)
    while silent and now() < deadline:
        await sleep(LOOK_S)
        silent = [each for each in silent if not await _has_grown(reader, each)]
    return not silent


def _may_succeed(image: Image, backup: Catalog) -> bool:
    """Whether this cluster has the other's id, or has copied from it. During a move, both clusters run. May pause."""
    other = backup.newest_readable
    if other.image.cluster_id in (image.cluster_id, *[each.source_cluster_id for each in image.links.values()]):
        return True
    restore = image.backup.restore
    if restore is not None and restore.point.startswith(f"{names.POINTS}/{backup.prefix}/"):
        return True
    origins = [each.mirror.source_topic_id for each in sliced(image.topics.values()) if each.mirror is not None]
    return any(each in other.image.topics or each in other.departed for each in sliced(origins))


def _patience_s(backup: Catalog) -> float:
    """How long to wait for the next restore point. The times of the last ones only shorten the way to a refusal."""
    gaps_ms = [abs(later.time_ms - each.time_ms) for each, later in pairwise(backup.ids[-_LAST_POINTS:])]
    return min(WATCH_MAX_S, 2 * max(gaps_ms) / 1000 + SLACK_S) if gaps_ms else WATCH_MAX_S


async def _has_grown(reader: BackupReader, backup: Catalog) -> bool:
    listed = (await reader.list_points(backup.prefix)).get(backup.prefix)
    return listed is not None and listed[-1].number > backup.ids[-1].number
