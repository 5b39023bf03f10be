"""Has the controller change the heads of the partitions that this node leads, many in one request.

Layer 3. Invariant (O2): a change counts only once the partition shows it. A request whose outcome is unknown is repeated.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from itertools import islice
from typing import Final

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.tiers import AlterTiers, AlterTiersResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import LeaderEpoch, NodeId
from raftkafka.model.tiers import Head, HeadChange

CHANGES_MAX: Final = 200
REPEAT_S: Final = 1.0
PATIENCE_S: Final = 60.0


class Heads:
    def __init__(self, *, node_id: NodeId, channel: ControllerChannel, timeout_s: float) -> None:
        self._node_id = node_id
        self._channel = channel
        self._timeout_s = timeout_s
        self._unsent: dict[HeadChange, None] = {}
        self._waiting: dict[Partition, list[asyncio.Event]] = {}
        self._problem: str | None = None
        self._task = background.Single(TaskKind.TIER_COMMITS, self._send)

    def changed(self, partition: Partition) -> None:
        for each in self._waiting.get(partition, ()):
            each.set()

    async def commit(self, partition: Partition, epoch: LeaderEpoch, head: Head, until: Callable[[Head], bool]) -> None:
        """Ask for a change until the partition's head satisfies `until`, or its topic is no longer tiered.

        Raises:
            ApiError: as `Partition.check_leader`, REQUEST_TIMED_OUT.
        """
        topic_id, index = partition.topic_partition
        change = HeadChange(topic_id=topic_id, partition=index, leader_epoch=epoch, head=head)
        now, changed = asyncio.get_running_loop().time, asyncio.Event()
        deadline = now() + PATIENCE_S
        self._waiting.setdefault(partition, []).append(changed)
        try:
            while partition.log.config.is_tiered and not until(partition.head):
                partition.check_leader(epoch)
                if now() > deadline:
                    raise ApiError(ErrorCode.REQUEST_TIMED_OUT, self._problem or "the controller commits no change")
                self._unsent[change] = None
                self._task.start()
                changed.clear()
                with suppress(TimeoutError):
                    async with asyncio.timeout(REPEAT_S):
                        await changed.wait()
        finally:
            self._unsent.pop(change, None)
            self._waiting[partition].remove(changed)
            if not self._waiting[partition]:
                del self._waiting[partition]

    async def stop(self) -> None:
        await self._task.stop()

    async def _send(self) -> None:
        while changes := tuple(islice(self._unsent, CHANGES_MAX)):
            for each in changes:
                del self._unsent[each]
            request = AlterTiers(broker_id=self._node_id, changes=changes)
            try:
                response = await self._channel.ask(request, timeout_s=self._timeout_s, purpose="tiers")
            except ApiError as error:
                self._problem = error.message
            else:
                assert isinstance(response, AlterTiersResponse)
                self._problem = response.error_message
