"""Waits until several share-partitions have exchanged their states with the coordinator."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from functools import partial
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.coordinators.shares.stored import OnSynced
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import FEW_ROWS, sliced_rows

NOT_STORED: Final = ErrorCode.COORDINATOR_NOT_AVAILABLE


async def synced(shares: Iterable[SharePartition], timeout_s: float) -> dict[SharePartition, ErrorCode]:
    """The outcome for each one. It is NOT_STORED if the coordinator has not responded in time."""
    outcomes = dict.fromkeys(shares, NOT_STORED)
    if not outcomes:
        return outcomes
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()

    def finish() -> None:
        if not done.done():
            done.set_result(None)

    def on_synced(share: SharePartition, code: ErrorCode) -> None:
        outcomes[share] = code
        del waiting[share]
        if not waiting:
            finish()

    waiting: dict[SharePartition, OnSynced] = {share: partial(on_synced, share) for share in outcomes}

    def begin() -> None:
        for share in sliced_rows(list(waiting)):
            share.stored.sync(waiting[share])

    timer = loop.call_later(timeout_s, finish)
    try:
        if len(waiting) <= FEW_ROWS:
            begin()
        else:
            await in_slices(begin)
        await done
    finally:
        timer.cancel()
        for share, callback in waiting.items():
            share.stored.forget(callback)
    return outcomes
