"""Estimates how long a restore takes, from a sample that the controller downloads for the plan.

Runs on the controller. It changes nothing. A source does not know of another cluster's restore, and may delete its
restore point after `object.store.delete.delay.ms`. So the plan says if the restore may take longer than that.

The plan cannot know the source's delay, and assumes this cluster's own. The estimate obeys
`remote.log.manager.fetch.max.bytes.per.second`. Several nodes may be faster than it, and slow disks slower.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import aclosing, suppress
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import Piece
from raftkafka.model.disk_room import size_text
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.risks import age_text
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import StoreError
from raftkafka.services.backup.controller.restore_forecast import Target
from raftkafka.services.backup.controller.restore_plan import RestorePlan
from raftkafka.services.backup.downloads import FIRST_AHEAD_BYTES, downloaded
from raftkafka.services.backup.reader import BackupReader

SMALL_BYTES: Final = 4 * FIRST_AHEAD_BYTES
"""A smaller restore gets no estimate, because the sample would be a large part of it."""
SAMPLE_PIECES: Final = 200
SAMPLE_S: Final = 5.0
"""The operator waits for the plan, so the sample ends after this time."""
DOWNLOAD_SHARE: Final = 0.5
"""A restore also writes and replicates. `python -m benchmarks backup` holds it to this share of a plain download."""


async def notes(
    context: ControllerContext, reader: BackupReader, plan: RestorePlan, targets: Sequence[Target]
) -> list[str]:
    """The estimate, and a warning if the source may delete the restore point first."""
    size_bytes = plan.report.size_bytes
    if size_bytes < SMALL_BYTES:
        return []
    bytes_per_s_max = context.live.log.remote_fetch_bytes_per_s
    # What the sample takes of the node's rate limit delays its other reads, also after the sample has ended.
    measured = await _measure(reader, plan, targets, min(FIRST_AHEAD_BYTES, bytes_per_s_max))
    settings = context.live.file.object_store
    limit = (
        "if the source cluster still runs, it may delete this point after its object.store.delete.delay.ms "
        f"({age_text(settings.delete_delay_ms)} here); raise that delay there first"
    )
    # A cluster keeps the restore point of its own backup while it restores from it.
    has_limit = plan.prefix != context.store.image.claim.prefix
    if not measured:
        unknown = f"the time is unknown, because no sample of the records arrived within {SAMPLE_S:g} s"
        return [f"{unknown}; {limit}" if has_limit else unknown]

    bytes_per_s = min(measured * DOWNLOAD_SHARE, bytes_per_s_max)
    duration_ms = round(1000 * size_bytes / bytes_per_s)
    found = [f"the restore takes roughly {age_text(duration_ms)}, at {size_text(round(bytes_per_s))} a second"]
    if has_limit and duration_ms > settings.delete_delay_ms:
        found.append(f"the restore may not end in time: {limit}")
    return found


async def _measure(reader: BackupReader, plan: RestorePlan, targets: Sequence[Target], sample_bytes: int) -> float:
    """The bytes per second at which a sample arrives, or 0 if none does. The restore itself reports what is damaged."""
    now = asyncio.get_running_loop().time
    began = now()
    arrived_bytes = 0
    with suppress(StoreError, TimeoutError):
        async with asyncio.timeout(SAMPLE_S):
            sample = await _sample(reader, plan, targets, sample_bytes)
            async with aclosing(downloaded(reader, [(None, piece) for piece in sample])) as arriving:
                async for _, piece, content in arriving:
                    if not isinstance(content, StoreError):
                        arrived_bytes += piece.size
    return arrived_bytes / max(now() - began, 0.001)


async def _sample(reader: BackupReader, plan: RestorePlan, targets: Sequence[Target], sample_bytes: int) -> list[Piece]:
    """The first pieces of the largest partitions, which decide the time. Raises StoreError."""
    trails = plan.point.trails

    def largest_first() -> list[TopicIdPartition]:
        sizes = {key: trails[key].size_from(0) for target in sliced(targets) for key in sliced(target.keys())}
        return sorted(sizes, key=sizes.__getitem__, reverse=True)[:SAMPLE_PIECES]

    sample: list[Piece] = []
    size_bytes = 0
    for key in await in_slices(largest_first):
        async with aclosing(reader.pieces(plan.prefix, key, trails[key], 0)) as pieces:
            async for piece in pieces:
                sample.append(piece)
                size_bytes += piece.size
                if size_bytes >= sample_bytes or len(sample) >= SAMPLE_PIECES:
                    return sample
    return sample
