"""Waits until acknowledged writes are visible to consumers.

A write with acks=1 returns before it is replicated, and a commit returns before its markers are written. A test that looks at a
topic right afterwards still has to see both.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Sequence
from contextlib import suppress
from operator import attrgetter
from typing import Final

from raftkafka.client import Admin, ApiError, TopicPartition
from raftkafka.client.offsets import Row, ask_leaders, list_offsets
from raftkafka.model.api.offsets import LATEST, OffsetForLeaderEpoch, OffsetForLeaderEpochPartition

WAIT_MAX_S: Final = 5
"""If the test has cut off a replica or a coordinator, a write may never become visible."""
_POLL_S: Final = 0.005


class VisibilityAdmin(Admin):
    async def wait_until_visible(self, partitions: Sequence[TopicPartition]) -> None:
        with suppress(TimeoutError, ApiError):
            async with asyncio.timeout(WAIT_MAX_S):
                latest = dict.fromkeys(partitions, LATEST)
                ends = await ask_leaders(
                    self._router, latest, _log_ends, attrgetter("partitions"), timeout_s=WAIT_MAX_S
                )
                while True:
                    visible = await list_offsets(self._router, latest, timeout_s=WAIT_MAX_S)
                    replicated = all(visible[each].offset >= end.end_offset for each, end in ends.items())
                    if replicated and not await self.list_transactions(states=("PrepareCommit", "PrepareAbort")):
                        return
                    await sleep(_POLL_S)


def _log_ends(rows: Sequence[Row[int]]) -> OffsetForLeaderEpoch:
    """The current leader epoch ends at the log end offset, which ListOffsets does not reveal to clients."""
    partitions = [
        OffsetForLeaderEpochPartition(
            topic_id=topic_id, partition=index, current_leader_epoch=epoch, leader_epoch=epoch
        )
        for topic_id, index, epoch, _ in rows
    ]
    return OffsetForLeaderEpoch(partitions=tuple(partitions))
