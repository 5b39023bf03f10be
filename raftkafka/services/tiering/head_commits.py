"""Has the controller commit new heads for the partitions that this node leads, many in one request.

A *head* is what the metadata knows of a tiered partition: the offsets that the store has, and the manifest that
lists their objects. Invariant (O2): a change counts only once the partition shows it, whatever the controller responds. So a
request whose outcome is unknown is simply repeated.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from itertools import islice
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.tiers import AlterTiers
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import LeaderEpoch, NodeId
from raftkafka.model.tiers import Head, HeadChange

CHANGES_MAX: Final = 200
"""The most changes in one request."""
REPEAT_S: Final = 1.0
"""A change that the partition does not show after this long is sent again."""
TIMEOUT_S: Final = 60.0
"""A commit fails after this long."""

_PROBLEM: Final = ProblemKey(TaskKind.TIER_COMMITS)


class HeadCommits:
    """The changes of heads that this node waits for. One task sends them, with one request at a time."""

    def __init__(self, *, node_id: NodeId, channel: ControllerChannel, request_timeout_s: float) -> None:
        self._node_id = node_id
        self._channel = channel
        self._request_timeout_s = request_timeout_s
        self._problems = node_problems()
        self._unsent: dict[HeadChange, None] = {}
        """The changes for the next requests, in order."""
        self._waiting: dict[Partition, list[asyncio.Event]] = {}
        """One event for each running call of `commit`."""
        self._sender = background.Single(TaskKind.TIER_COMMITS, self._send_all)

    def partition_changed(self, partition: Partition) -> None:
        """Wake the commits of a partition that has a new head, role or config."""
        for changed in self._waiting.get(partition, ()):
            changed.set()

    async def commit(self, partition: Partition, epoch: LeaderEpoch, head: Head, until: Callable[[Head], bool]) -> None:
        """Ask for `head`, as the leader of `epoch`, until the partition's head satisfies `until`.

        It also returns if the topic is no longer tiered.

        Raises:
            ApiError: as `Partition.check_leader`, or REQUEST_TIMED_OUT.
        """
        topic_id, index = partition.topic_partition
        change = HeadChange(topic_id=topic_id, partition=index, leader_epoch=epoch, head=head)
        now = asyncio.get_running_loop().time
        deadline = now() + TIMEOUT_S
        changed = asyncio.Event()
        self._waiting.setdefault(partition, []).append(changed)
        try:
            while partition.log.config.is_tiered and not until(partition.head):
                partition.check_leader(epoch)
                if now() > deadline:
                    raise ApiError(ErrorCode.REQUEST_TIMED_OUT, self._why_not_committed())
                self._unsent[change] = None
                self._sender.start()
                runner.progressed()  # The deadline bounds this wait, and the sender's problem says why it lasts.
                changed.clear()
                with suppress(TimeoutError):
                    async with asyncio.timeout(REPEAT_S):
                        await changed.wait()
        finally:
            self._unsent.pop(change, None)
            self._stop_waiting(partition, changed)

    async def stop(self) -> None:
        await self._sender.stop()

    def _stop_waiting(self, partition: Partition, changed: asyncio.Event) -> None:
        self._waiting[partition].remove(changed)
        if not self._waiting[partition]:
            del self._waiting[partition]
        if not self._waiting:
            self._problems.forget(_PROBLEM)  # No further request would end it.

    def _why_not_committed(self) -> str:
        problem = self._problems.get(_PROBLEM)
        if problem is None:
            return "the controller commits no change"
        return problem.causes[0]

    async def _send_all(self) -> None:
        while self._unsent:
            changes = tuple(islice(self._unsent, CHANGES_MAX))
            for change in changes:
                del self._unsent[change]
            refusal = await self._send(changes)
            runner.progressed()
            if refusal is None:
                self._problems.solve(_PROBLEM)
            elif self._waiting:
                # Every change of the controller causes some refusals, so only lasting ones are shown.
                self._problems.note(_PROBLEM, refusal, grace_s=runner.GRACE_S)

    async def _send(self, changes: tuple[HeadChange, ...]) -> str | None:
        """Send one request. Return why it has failed, or None."""
        request = AlterTiers(broker_id=self._node_id, changes=changes)
        try:
            response = await self._channel.ask(request, timeout_s=self._request_timeout_s, purpose="tiers")
        except ApiError as error:
            return runner.cause_of(error)
        return response.error_message
