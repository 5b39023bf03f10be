"""Lets `advance` wait until the schedules have delivered what it has made due.

The test may have injected a fault that keeps records waiting, so an obstacle or a timeout only ends the wait.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from raftkafka.coordinators.schedules.delivery import Delivery
from raftkafka.coordinators.schedules.table import Schedules

DELIVER_WITHIN_S: Final = 10.0
_POLL_S: Final = 0.005


async def deliver_due(nodes: Sequence[Schedules], now_ms: int) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(DELIVER_WITHIN_S):
            while behind := [each for node in nodes for each in node.deliveries() if _is_behind(each, now_ms)]:
                for each in behind:
                    each.replay.changed.set()  # no other event tells it that the clock has jumped
                await sleep(_POLL_S)


def _is_behind(delivery: Delivery, now_ms: int) -> bool:
    if delivery.obstacle is not None:
        return False
    replay = delivery.replay
    if not replay.has_reached(replay.partition.high_watermark) or replay.schedule.taken is not None:
        return True
    first = next(iter(replay.schedule.waiting), None)
    return first is not None and first[0] <= now_ms
