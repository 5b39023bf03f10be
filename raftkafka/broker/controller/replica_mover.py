"""The controller pursues the goals in the image: it balances, drains and removes brokers, and repairs.

One `Mover` runs for each Raft term and keeps nothing that its successor needs. Invariant: every step is a
decision in the controller's queue or a change of the voters, so none takes effect without a majority.
See docs/design/replication.md.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final

from raftkafka.broker.controller.absences import Absences
from raftkafka.broker.controller.disk_watch import DiskWatch, pace
from raftkafka.broker.controller.move_guard import MoveGuard
from raftkafka.broker.controller.move_queue import MoveQueue
from raftkafka.broker.controller.queue import Decide
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata import moves
from raftkafka.metadata.decide import Decision, upkeep
from raftkafka.metadata.image import Image
from raftkafka.metadata.moves import Aim, Survey
from raftkafka.metadata.upkeep import Upkeep
from raftkafka.model.api import Response
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError
from raftkafka.settings.values import ControllerSettings

_log = logging.getLogger("raftkafka.controller")

STEP_S: Final = 0.25
IDLE_S: Final = 3_600.0
GLANCE_S: Final = 10.0
"""How often automatic balancing looks for disks that have run out of room."""


class Mover:
    """Moves replicas towards the goals in the image. `elect_preferred` returns all leaderships to their preferred
    replicas. `remove_voter` is that of `ReturningVoters`, which knows the votes that are about to be returned.
    """

    def __init__(
        self,
        *,
        settings: ControllerSettings,
        store: MetadataStore,
        consensus: Consensus,
        disks: DiskWatch,
        submit: Callable[[Decide], Awaitable[Response]],
        elect_preferred: Callable[[], Awaitable[None]],
        remove_voter: Callable[..., Awaitable[None]],
    ) -> None:
        self._remove_voter = remove_voter
        self._settings = settings
        self._store = store
        self._consensus = consensus
        self._disks = disks
        self._submit = submit
        self._elect_preferred = elect_preferred
        self._now = asyncio.get_running_loop().time
        self._absences = Absences(absence_s=settings.auto_balance_absence_ms / 1000)
        self._aim: Aim | None = None
        self._takers_since = self._now()
        self._glance_at = self._now() + GLANCE_S
        self._crowded: set[NodeId] = set()
        self._is_evacuating = False
        self._idle_at: tuple[Image, Aim] | None = None
        self.absent: frozenset[NodeId] = frozenset()
        self.guard = MoveGuard(store=store, disks=disks, submit=submit)
        self.queue = MoveQueue(store=store, disks=disks, guard=self.guard)
        self.has_balanced = False
        """True from the end of a balance until the next one begins."""
        self._problems = node_problems()

    async def run(self) -> None:
        """Take steps until cancelled."""
        while True:
            if not self._has_work(self._store.image):
                self._aim = self._idle_at = None
                self.queue.clear()
                runner.succeeded()
                await runner.idle(self._store.wait_for(self._has_work, timeout_s=IDLE_S))
                continue
            await runner.pause(STEP_S * pace(self._store.image))
            try:
                await self._step()
            except ApiError as error:
                # The outcome does not matter: the next step starts from the image.
                runner.failed(str(error))
            else:
                runner.succeeded()

    @property
    def failure(self) -> str | None:
        """Why the last step failed."""
        problem = self._problems.get(ProblemKey(TaskKind.UPKEEP))
        return None if problem is None else problem.causes[0]

    def _has_work(self, image: Image) -> bool:
        goals = image.upkeep
        return bool(self._settings.auto_balance_enable or goals.balancing or goals.leaving or goals.throttled_rate)

    def voters(self) -> frozenset[NodeId]:
        """The nodes that have a vote, or are about to get theirs back."""
        listed = [each.node_id for each in self._consensus.voters()]
        return frozenset(listed + [each.node_id for each in self._store.image.upkeep.returning])

    async def take_vote(self, node_id: NodeId) -> None:
        """Remove the node from the voters if it is one. Raises ApiError."""
        if node_id not in self.voters():
            return
        staying = [each for each in self._consensus.voters() if each.node_id != node_id]
        mute = [each.node_id for each in staying if not each.has_vote]
        if mute and 2 * len(mute) >= len(staying):
            raise ApiError(
                ErrorCode.INVALID_REQUEST,
                f"without voter {node_id} there would be no majority; bring voter {mute[0]} back, or remove it too",
            )
        try:
            await self._remove_voter(node_id, timeout_s=self._settings.request_timeout_ms / 1000)
        except NotLeaderError as error:
            raise ApiError(ErrorCode.NOT_CONTROLLER, str(error)) from error
        except OutcomeUnknownError as error:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the outcome is unknown: {error}") from error

    async def _step(self) -> None:
        if self._settings.auto_balance_enable:
            await self._set_own_goals()
        image = self._store.image
        aim = self._aim_at(image)
        goals, queue = image.upkeep, self.queue
        self.has_balanced &= not goals.balancing
        if not (aim.leaving or goals.balancing or goals.throttled_rate):
            self._idle_at, self._is_evacuating = None, False
            queue.clear()
            return
        if self._idle_at is not None and self._idle_at[0] is image and self._idle_at[1] == aim:
            return
        found = await in_slices(moves.survey, image, aim, queue.sizes)
        wants_plan = aim.balance or found.replaceable
        if not wants_plan:
            queue.notice.set(None)
        elif queue.needs_plan(found) and await queue.plan(aim) and not found.flowing:
            await self._end_balance(aim)
        self._is_evacuating = bool(aim.leaving and (queue.moves or found.flowing))
        if queue.moves:
            await self._begin_moves(aim, found)
        is_over = not (goals.balancing or wants_plan or queue.moves or found.flowing or found.delayed)
        if is_over and not any(found.held[each] for each in goals.leaving):
            await self._change_goals(lambda now: replace(now, throttled_rate=0) if now == goals else now)
            if not found.moving:
                self.guard.disown()
        # Running voters last: their removal waits until the voters that remain have a majority.
        for node_id in sorted(goals.removing, key=lambda each: each in self.voters() and image.is_active(each)):
            if not found.held[node_id]:
                await self._remove(node_id)
        if not wants_plan and not queue.moves and not goals.removing:
            self._idle_at = (image, aim)

    def _aim_of(self, image: Image) -> Aim:
        """A broker that was back during a step, however briefly, begins a new absence."""
        self.absent &= self._absences.absent(image, self._now())
        return Aim.of(image, self.absent)

    def _aim_at(self, image: Image) -> Aim:
        """The current aim. If it is a new one, the plan is dropped."""
        aim = self._aim_of(image)
        if aim != self._aim:
            if self._aim is None or aim.takers != self._aim.takers:
                self._takers_since = self._now()
            self._aim = aim
            self.queue.clear()
        return aim

    async def _set_own_goals(self) -> None:
        image = self._store.image
        absent = self._absences.absent(image, self._now())
        for node_id in sorted(absent - self.absent):
            _log.warning("broker %d has stayed away too long: rebuilding its replicas on other brokers", node_id)
        self.absent = absent
        aim = self._aim_at(image)
        # Nodes that are added together should get their shares from one plan, and a repair needs the whole throttle.
        unchanged_s = self._now() - self._takers_since
        is_settled = unchanged_s >= self._settings.broker_session_timeout_ms / 1000 and not self._is_evacuating
        await self._change_goals(lambda goals: upkeep.automatic_goals(goals, aim, is_settled=is_settled), aim)
        if len(aim.takers) > 1 and self._now() >= self._glance_at:
            self._glance_at = self._now() + GLANCE_S
            await self._relieve_disks(aim)

    async def _relieve_disks(self, aim: Aim) -> None:
        """Make one balance due when a broker runs out of room while another one has some."""
        await self._disks.glance()
        rooms = {node: disks for node, disks in self._disks.rooms().items() if node in aim.takers}
        full = {node for node, disks in rooms.items() if all(each.room_bytes <= 0 for each in disks)}
        roomy = {
            node for node, disks in rooms.items() if any(2 * each.room_bytes > each.reserve_bytes for each in disks)
        }
        self._crowded -= roomy
        if roomy and (new := full - self._crowded):
            _log.warning("the disks of the brokers %s have run out of room: a balance is due", sorted(new))
            await self._change_goals(lambda goals: replace(goals, sharing=upkeep.ids(set(goals.sharing) - new)))
            self._crowded |= new

    async def _change_goals(self, change: Callable[[Upkeep], Upkeep], aim: Aim | None = None) -> None:
        goals = self._store.image.upkeep
        if change(goals) != goals:
            await self._decide(lambda image: upkeep.decide_goals(image, change(image.upkeep)), aim)

    async def _decide(self, decide: Decide, aim: Aim | None) -> None:
        """Submit a decision that is void if the aim has changed when its turn comes."""

        def if_current(image: Image) -> Decision:
            is_current = aim is None or self._aim_of(image) == aim
            return decide(image) if is_current else upkeep.decide_goals(image, image.upkeep)

        await self._submit(if_current)

    async def _begin_moves(self, aim: Aim, found: Survey) -> None:
        begun = await self.queue.take(found)
        rate = self._settings.balance_throttled_rate
        if begun:
            self.guard.adopt(begun)
            await self._decide(lambda image: upkeep.decide_moves(image, begun, throttled_rate=rate), aim)

    async def _end_balance(self, aim: Aim) -> None:
        await self._elect_preferred()
        self.has_balanced = True
        await self._change_goals(lambda goals: upkeep.balanced(goals, aim), aim)
        if not self._store.image.upkeep.balancing:
            _log.info("the brokers %s are balanced", sorted(aim.takers))
            if self.queue.unevenness:
                _log.warning("%s", self.queue.unevenness)

    async def _remove(self, node_id: NodeId) -> None:
        """Take the vote of an empty broker, then unregister it. A controller that removes itself resigns in between."""
        if node_id in self._store.image.upkeep.removing:
            await self.take_vote(node_id)

        def decide(image: Image) -> Decision:
            goals = image.upkeep
            if node_id not in goals.removing or node_id in self.voters():
                return upkeep.decide_goals(image, goals)
            if node_id in image.members():
                return upkeep.decide_unregister(image, node_id, voters=self.voters())
            return upkeep.decide_goals(image, replace(goals, removing=upkeep.ids(set(goals.removing) - {node_id})))

        await self._submit(decide)
        if node_id not in self._store.image.brokers:
            self.queue.unevenness = None
            _log.info("broker %d is removed from the cluster", node_id)
