"""Waits until this node has applied the metadata that the controller has committed.

A client can learn of a topic or a leader from a node that is ahead of this one. Invariant: a caller is released
by a question that was sent after its call, so the answer covers everything that its client can have seen.
"""

from __future__ import annotations

import asyncio
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.api.cluster import DescribeQuorum
from raftkafka.model.errors import ApiError
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError

ASK_MAX_S: Final = 0.5
APPLY_MAX_S: Final = 3.0
LOOK_S: Final = 0.02
"""Raft's own entries move the applied index without a change of the image, so the index is polled as well."""
REST_S: Final = 3.0
"""After a failure no caller waits for this long, so a frozen controller or a slow disk delays few requests."""


class CatchUp:
    """One question to the controller at a time, however many requests wait."""

    def __init__(self, *, consensus: Consensus, store: MetadataStore, channel: ControllerChannel) -> None:
        self._consensus = consensus
        self._store = store
        self._channel = channel
        self._now = asyncio.get_running_loop().time
        self._task = background.Single(TaskKind.CATCH_UP, self._run)
        self._next: asyncio.Future[bool] | None = None
        self._must_ask = False
        self._rests_until = float("-inf")

    @property
    def may_help(self) -> bool:
        """False on the controller, without a controller, and shortly after a failure."""
        return self._has_other_leader and self._now() >= self._rests_until

    @property
    def _has_other_leader(self) -> bool:
        return self._consensus.leader_id not in (None, self._consensus.node_id)

    @property
    def has_unapplied(self) -> bool:
        """Whether this node's Raft log has entries that other nodes may already have applied."""
        return self._consensus.last_index > self._consensus.applied_index

    async def wait(self, *, timeout_s: float | None = None) -> None:
        """Return when this node has caught up, or has failed to."""
        await asyncio.wait([self._next_outcome()], timeout=timeout_s)

    async def confirm(self) -> bool:
        """Whether this node now has all metadata that was committed before the call. It asks even shortly after a failure."""
        consensus = self._consensus
        if not consensus.is_leader:
            self._must_ask = True
            return await asyncio.shield(self._next_outcome())
        try:
            await consensus.confirm_leadership(consensus.node_id, timeout_s=ASK_MAX_S)
        except NotLeaderError, OutcomeUnknownError:
            return False
        return await self._applies(consensus.commit_index)

    def _next_outcome(self) -> asyncio.Future[bool]:
        if self._next is None:
            self._next = asyncio.get_running_loop().create_future()
        outcome = self._next
        self._task.start()
        return outcome

    async def stop(self) -> None:
        await self._task.stop()

    async def _run(self) -> None:
        while self._next is not None:
            waited, self._next = self._next, None
            asks = self.may_help or (self._must_ask and self._has_other_leader)
            is_current = self._must_ask = False
            try:
                with background.contained(TaskKind.CATCH_UP, on_failure=lambda _: self._rest()):
                    if asks and not (is_current := await self._catch_up()):
                        self._rest()
            finally:
                waited.set_result(is_current)
            runner.progressed()

    def _rest(self) -> None:
        self._rests_until = self._now() + REST_S

    async def _catch_up(self) -> bool:
        try:
            # A connection of its own: responses arrive in order, and a forwarded request may take long.
            answer = await self._channel.ask(DescribeQuorum(), timeout_s=ASK_MAX_S, purpose="catch-up")
        except ApiError:
            return False
        return await self._applies(answer.commit_index)

    async def _applies(self, index: int) -> bool:
        until = self._now() + APPLY_MAX_S
        while self._consensus.applied_index < index:
            if self._now() >= until:
                return False
            await self._store.wait_for(lambda _: self._store.applied_index >= index, timeout_s=LOOK_S)
            if self._store.applied_index >= index:
                break
        return True
