"""The controller finds a successor for a last eligible replica that is damaged or missing (docs/design/replication.md).

The other replicas have left the ISR, but may still have every record, as after a rolling stop. Invariant (I4):
one of them is elected unasked only if it holds all that the lost log held. The lost log takes no records until its node
restarts, and that changes the partition epoch, so the proof is still true when the command is applied.

After a clean shutdown, or if it finds the damage while it runs, a node knows the start, the end and the last leader
epoch of its log. The controller asks all replicas (DescribeReplicas), and elects one that has the same last epoch and
reaches both offsets.

Nothing shows where a log ended if its replica was alone in the ISR when it crashed. A replica is also alone if, after a
crash of all nodes, a new controller fences all other replicas before any has registered. That needs a majority of
voters without them.
"""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from raftkafka.broker.controller.replica_inquiry import ask_replicas
from raftkafka.broker.controller.service import Decided, Routes, Service
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.commands import ElectSuccessor
from raftkafka.metadata.decide import Decision, elections
from raftkafka.metadata.election import may_recover
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.api import Response
from raftkafka.model.api.broker_lifecycle import BrokerHeartbeat
from raftkafka.model.api.elections import ElectionType, ElectLeaders, ElectLeadersResponse
from raftkafka.model.api.replicas import LOST, REPLICAS_MAX, ReplicaState, most_complete
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NO_NODE, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.peer import Peers

_log = logging.getLogger("raftkafka.controller")

LOOK_S: Final = 1.0
WAIT_S: Final = 2.0

_Stranded = list[tuple[TopicIdPartition, PartitionState]]


def successor_of(image: Image, state: PartitionState, replicas: Sequence[ReplicaState]) -> ElectSuccessor | None:
    """The best election for a partition whose last leader may have lost its log. None if it has not, or no replica works."""
    lost = next((each for each in replicas if each.node_id == state.last_known_leader and each.fault in LOST), None)
    if lost is None and state.leader != NO_NODE:
        return None
    complete = most_complete(each for each in replicas if lost is not None and each.holds_all_of(lost))
    best = complete or most_complete(replicas)
    if best is None:
        return None
    return ElectSuccessor(
        topic_id=best.topic_id,
        partition=best.partition,
        partition_epoch=state.partition_epoch,
        node_id=best.node_id,
        broker_epoch=image.brokers[best.node_id].epoch,
        is_unclean=complete is None,
    )


class Successors(Service):
    """Works between `begin` and `end`, while this node is the controller."""

    def __init__(
        self,
        *,
        store: MetadataStore,
        peers: Peers,
        submit: Callable[[Callable[[Image], Decision]], Awaitable[Response]],
    ) -> None:
        self._store = store
        self._peers = peers
        self._submit = submit
        self._task = background.Single(TaskKind.SUCCESSORS, self._run)
        self._is_active = self._is_due = False
        self._with_damage: set[NodeId] = set()
        self.found: dict[TopicIdPartition, ElectSuccessor] = {}
        """The result of the last `look`. An operator's unclean election takes its commands from here."""
        store.subscribe(self._image_changed)

    def routes(self) -> Routes:
        return {ElectLeaders: Decided(decide=self._decide_election, prepare=self._prepare_election)}

    async def _prepare_election(self, request: ElectLeaders) -> None:
        if request.election_type == ElectionType.UNCLEAN:
            await self.look()

    def _decide_election(self, image: Image, request: ElectLeaders) -> Decision:
        return elections.decide_elect_leaders(image, request, self.found)

    def begin(self) -> None:
        self._is_active = True
        self._wake()

    def end(self) -> None:
        self._is_active, self.found = False, {}
        self._task.cancel()

    def heard(self, heartbeat: BrokerHeartbeat) -> None:
        if any(each.damaged for each in heartbeat.offline_replicas):
            self._with_damage.add(heartbeat.broker_id)
            self._wake()
        else:
            self._with_damage.discard(heartbeat.broker_id)

    def _image_changed(self, _: Image, changes: Changes) -> None:
        if changes.brokers or changes.cluster:
            self._wake()

    def _wake(self) -> None:
        if self._is_active:
            self._is_due = True
            self._task.start()

    async def _run(self) -> None:
        self._is_due = True  # also when the task restarts after a failure
        while self._is_due:
            await runner.pause(LOOK_S)
            self._is_due = False
            if await self.look():
                self._is_due = True  # a replica may still be opening its log
            proven = tuple([each for each in self.found.values() if not each.is_unclean])
            if proven:
                await self._elect(proven)
            waiting = len(self.found) - len(proven)
            if waiting:
                runner.failed(
                    f"{waiting} partitions have lost their last eligible replica, and no other is known to have all its "
                    "records: ask `rk cluster status` and `rk why partition`",
                    grace_s=0.0,
                )
            else:
                runner.succeeded()

    async def _elect(self, commands: tuple[ElectSuccessor, ...]) -> None:
        _log.warning("electing replicas that have all records of a lost log, in %d partitions", len(commands))
        try:
            await self._submit(lambda _: Decision(commands=commands, respond=lambda _: ElectLeadersResponse()))
        except ApiError as error:
            _log.warning("the election of successors is delayed: %s", error)

    async def look(self) -> bool:
        """Ask the replicas, and renew `found`. False if no partition can need a successor."""
        image = self._store.image
        found: dict[TopicIdPartition, ElectSuccessor] = {}
        stranded = await in_slices(self._stranded, image)
        for start in range(0, len(stranded), REPLICAS_MAX):
            some = dict(stranded[start : start + REPLICAS_MAX])
            nodes = {each for state in some.values() for each in state.replicas} & image.active()
            found |= await in_slices(_chosen, image, some, await ask_replicas(self._peers, nodes, some, wait_s=WAIT_S))
            runner.progressed()
        self.found = found
        return bool(stranded)

    def _stranded(self, image: Image) -> _Stranded:
        def is_stranded(state: PartitionState) -> bool:
            if len(state.replicas) == 1:
                return False
            if state.leader == NO_NODE:
                return may_recover(state, state.last_known_leader)
            return state.leader in self._with_damage and len(state.isr) == 1 and not state.elr

        return list(image.partitions_where(is_stranded))


def _chosen(
    image: Image, states: dict[TopicIdPartition, PartitionState], rows: list[ReplicaState]
) -> dict[TopicIdPartition, ElectSuccessor]:
    replicas = defaultdict(list)
    for row in sliced(rows):
        replicas[TopicIdPartition(row.topic_id, row.partition)].append(row)
    return {
        key: command for key, state in sliced(states.items()) if (command := successor_of(image, state, replicas[key]))
    }
