"""The controller returns the vote to a voter that has a new disk (docs/design/raft.md).

A vote belongs to a disk, so this takes two changes of the voter set: the old vote is removed, then the new one
is added. The intent is first stored in `Upkeep.returning`, so any later controller finishes the job. Invariant: a vote
is removed only while the working votes are a majority of the intended set, which includes the returning voters. The
set therefore cannot shrink step by step, however many nodes vanish halfway.

The old vote is removed only if these hold too:

- The node is connected with another disk, and authenticates with that disk's id at an address where the other voters
  can dial it. The address may be new.
- The connected process is the registered, unfenced broker. That holds if the broker registered after the process
  connected, or if its link has outlasted a session timeout. A second process that is started with the id of a running
  voter therefore takes no vote.

The controller works on one node at a time, and an addition goes before any removal. A node that vanishes between the
two changes keeps its claim to a vote, and blocks no other node. `rk cluster remove-voter` and `rk cluster remove` end
the claim.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import replace
from enum import Enum
from typing import Final

from raftkafka.broker.controller.service import Service
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.commands import SetUpkeep
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.metadata.upkeep import ReturningVoter
from raftkafka.model.api import Response
from raftkafka.model.api.upkeep import AlterUpkeepResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, RaftIndex
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError, RaftVoter, VoterState
from raftkafka.settings.values import ControllerSettings

_log = logging.getLogger("raftkafka.controller")

LOOK_S: Final = 0.5
"""The pause between two looks while a connected node waits for its vote."""
REST_S: Final = 5.0
"""After a step has failed, its node is passed over for this long, so that it does not hold up the others."""


class Step(Enum):
    RECORD = "record that the vote will be returned to"
    REMOVE = "remove the vote of the lost disk of"
    ADD = "return the vote to"
    FORGET = "end the return of the vote to"


def next_step(
    image: Image, voters: Sequence[VoterState], present: Collection[NodeId], *, automatic: bool
) -> tuple[Step, NodeId] | None:
    """The next thing to do, if any. `voters` is the leader's view. `present` are the nodes that could vote: they are
    connected, and their current process is registered and has caught up with the metadata.

    Even if `automatic` is False, a return that has begun is finished, and a node that has repaired its files gets its vote.
    """
    returning = [each.node_id for each in image.upkeep.returning]
    listed = {each.node_id for each in voters}
    working = {each.node_id for each in voters if each.connected and each.has_vote}
    for node_id in returning:
        if node_id in working or node_id in image.upkeep.removing or node_id not in image.brokers:
            return Step.FORGET, node_id
    for node_id in returning:
        if node_id in present and node_id not in listed:
            return Step.ADD, node_id
    if 2 * len(working) <= len(listed.union(returning)):
        return None
    replaced = [each for each in sorted(listed - working) if each in present and each not in image.upkeep.removing]
    for node_id in replaced:
        if node_id in returning:
            return Step.REMOVE, node_id
    due = [each.node_id for each in voters if each.node_id in replaced and (automatic or each.is_repaired)]
    if due:
        return Step.RECORD, min(due)
    return None


class ReturningVoters(Service):
    """Runs between `begin` and `end`, while this node is the controller."""

    def __init__(
        self,
        *,
        settings: ControllerSettings,
        consensus: Consensus,
        store: MetadataStore,
        submit: Callable[[Callable[[Image], Decision]], Awaitable[Response]],
    ) -> None:
        self._automatic = settings.returns_votes
        self._timeout_s = settings.request_timeout_ms / 1000
        self._session_s = settings.broker_session_timeout_ms / 1000
        self._consensus = consensus
        self._store = store
        self._submit = submit
        self._task: asyncio.Task[None] | None = None
        self._wake = asyncio.Event()
        self._changing = asyncio.Lock()
        self._begun = (0.0, RaftIndex(0))
        self._linked: dict[NodeId, tuple[float, RaftIndex]] = {}
        """The time and the end of the log when a node connected, if that was after `begin`."""
        self._rests_until: dict[NodeId, float] = {}
        consensus.on_peer_change(self._peer_changed)
        store.subscribe(self._image_changed)

    def begin(self) -> None:
        if self._task is None:
            self._begun, self._linked = self._moment(), {}
            self._task = background.start(TaskKind.RETURNING_VOTERS, self._run)

    def end(self) -> None:
        if self._task is not None:
            self._task.cancel()
            self._task = None

    async def remove_voter(self, node_id: NodeId, directory_id: bytes = b"", *, timeout_s: float) -> None:
        """Take a vote for good, also from a node that is waiting to get it back. Raises as `Consensus.remove_voter`."""
        async with self._changing:
            # An intent whose outcome was unknown must not appear in the image after the removal.
            await self._consensus.barrier(timeout_s=timeout_s)
            was_returning = self._intent(node_id) is not None
            if was_returning:
                await self._store_intent(node_id, None)
            if not was_returning or any(each.node_id == node_id for each in self._consensus.voters()):
                await self._consensus.remove_voter(node_id, directory_id, timeout_s=timeout_s)

    def _peer_changed(self, node_id: NodeId, connected: bool) -> None:
        if self._task is not None and connected:
            self._linked[node_id] = self._moment()
            self._wake.set()

    def _image_changed(self, _: Image, changes: Changes) -> None:
        if changes.upkeep or changes.brokers or changes.cluster:
            self._wake.set()

    def _moment(self) -> tuple[float, RaftIndex]:
        return asyncio.get_running_loop().time(), self._consensus.last_index

    async def _run(self) -> None:
        while True:
            self._wake.clear()
            runner.progressed()
            async with self._changing:
                step = self._next_step()
                if step is not None:
                    await self._try(*step)
                    continue
            is_needed = self._store.image.upkeep.returning or self._without_vote()
            if is_needed:
                await runner.pause(LOOK_S, wake=self._wake)
            else:
                runner.succeeded()
                await runner.idle(self._wake.wait())

    def _without_vote(self) -> list[NodeId]:
        """The connected voters whose votes are due to be returned."""
        lacking = [each for each in self._consensus.voters() if each.connected and not each.has_vote]
        return [each.node_id for each in lacking if self._automatic or each.is_repaired]

    def _next_step(self) -> tuple[Step, NodeId] | None:
        image, now = self._store.image, asyncio.get_running_loop().time()
        waiting = [*self._without_vote(), *(each.node_id for each in image.upkeep.returning)]
        awake = [each for each in waiting if self._rests_until.get(each, now) <= now]
        present = [each for each in awake if self._is_present(each, now)]
        step = next_step(image, self._consensus.voters(), present, automatic=self._automatic)
        return step if step is not None and step[1] in awake else None

    def _is_present(self, node_id: NodeId, now: float) -> bool:
        """Whether the process at the other end of the Raft link is the active broker, and not a second one with its id.

        It is if it registered after it connected, or if the registration has outlived a session since then. A broker
        becomes active only when it has applied its registration.
        """
        image = self._store.image
        if not self._consensus.is_connected(node_id) or not image.is_active(node_id):
            return False
        since, last_index = self._linked.get(node_id, self._begun)
        is_steady = now - since > self._session_s + self._consensus.slack_s(node_id)
        return image.brokers[node_id].epoch > last_index or is_steady

    async def _try(self, step: Step, node_id: NodeId) -> None:
        try:
            await self._take(step, node_id)
        except (ApiError, NotLeaderError, OutcomeUnknownError) as error:
            self._rests_until[node_id] = asyncio.get_running_loop().time() + REST_S
            runner.failed(f"cannot {step.value} node {node_id} yet: {runner.cause_of(error)}")
        else:
            runner.succeeded()

    async def _take(self, step: Step, node_id: NodeId) -> None:
        if step is Step.FORGET:
            await self._store_intent(node_id, None)
            return
        # Also before the removal: the old vote stays unless the new one can be added.
        intent = self._intent(node_id)
        last = None if intent is None else RaftVoter(node_id=node_id, host=intent.host, port=intent.port)
        voter = await self._consensus.locate(node_id, last)
        if voter is None:
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "its controller listener answers at no known address")
        if step is Step.RECORD:
            await self._store_intent(node_id, ReturningVoter(node_id=node_id, host=voter.host, port=voter.port))
        elif self._next_step() != (step, node_id):
            return  # the cluster has changed during the search
        elif step is Step.REMOVE:
            _log.info("node %d has a new disk: removing the vote of its old one", node_id)
            await self._consensus.remove_voter(node_id, timeout_s=self._timeout_s)
        else:
            await self._consensus.add_voter(voter, timeout_s=self._timeout_s)
            _log.info("node %d at %s:%d has its vote back", node_id, voter.host, voter.port)

    def _intent(self, node_id: NodeId) -> ReturningVoter | None:
        return next((each for each in self._store.image.upkeep.returning if each.node_id == node_id), None)

    async def _store_intent(self, node_id: NodeId, intent: ReturningVoter | None) -> None:
        """Raises ApiError, also if the command was refused."""

        def decide(image: Image) -> Decision:
            goals = image.upkeep
            kept = [each for each in goals.returning if each.node_id != node_id] + ([intent] if intent else [])
            wanted = replace(goals, returning=tuple(sorted(kept, key=lambda each: each.node_id)))
            commands = () if wanted == goals else (SetUpkeep(replaces=goals, upkeep=wanted),)
            return Decision(commands=commands, respond=lambda _: AlterUpkeepResponse())

        await self._submit(decide)
        if self._intent(node_id) != intent:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the controller's goals were changed at the same time")
