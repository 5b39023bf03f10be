"""Gives partitions the replicas that they need to survive the stop of a node.

Invariant: a plan only adds replicas, and only on disks that have room for them.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.risks import MIN_INSYNC, Survey, partition_sizes, roomiest_disks
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.disk_room import size_text
from raftkafka.model.ids import NO_NODE, NodeId
from raftkafka.model.topics import SCHEMAS_TOPIC, TRANSACTIONS_TOPIC

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

REPLICAS: Final = 3
WITH_OWN_MIN_ISR: Final = (TRANSACTIONS_TOPIC, SCHEMAS_TOPIC)
"""The nodes create these topics with a `min.insync.replicas` for the size of the cluster at that time."""
_POLL_S: Final = 0.25
_IN_SYNC_POLLS: Final = 20


class _RefusedError(Exception):
    """A topic cannot get its replicas; the message says why."""


class Crowding:
    """Where the brokers stand, and how many replicas each has."""

    def __init__(self, survey: Survey) -> None:
        self._racks = {each.node_id: each.rack for each in survey.cluster.brokers}
        self.machines = {each.node_id: each.host for each in survey.cluster.brokers}
        if survey.upkeep:
            self.machines |= {each.node_id: each.machine for each in survey.upkeep.machines if each.machine}
        self.counts = Counter(n for topic in survey.topics for each in topic.partitions for n in each.replica_nodes)

    def shared(self, node: NodeId, replicas: Collection[NodeId]) -> list[int]:
        """How many of the replicas are on the machine of `node`, and how many in its rack."""
        return [sum(of.get(each) == of.get(node) for each in replicas) for of in (self.machines, self._racks)]


class AddedReplicas:
    """A plan for those of `topics` that need every replica: new replica lists in `targets`, or a reason in `refused`.

    With a `factor`, it is a plan for the partitions that have fewer replicas than that.
    """

    def __init__(self, survey: Survey, topics: Iterable[TopicMetadata], *, factor: int | None = None) -> None:
        self._survey = survey
        self._factor = factor
        self._crowding = Crowding(survey)
        self._sizes = partition_sizes(survey)
        self._disks = roomiest_disks(survey)
        self._room = {node: disk.room_bytes for node, disk in self._disks.items() if node not in survey.leaving}
        self._moves = survey.moves or {}
        for key, move in self._moves.items():
            for node in self._disks.keys() & move.adding_replicas:
                self._charge(node, self._sizes[key])
        self.copy_bytes = 0
        self.targets: dict[TopicPartition, list[NodeId]] = {}
        self.refused: dict[str, str] = {}
        # Every group and transaction depends on the internal topics, so they get the room first.
        for topic in sorted(topics, key=lambda each: not each.is_internal):
            before = dict(self._room), self._crowding.counts.copy(), self.copy_bytes
            try:
                self.targets |= self._of_topic(topic)
            except _RefusedError as error:
                self._room, self._crowding.counts, self.copy_bytes = before
                self.refused[topic.name] = str(error)

    def _charge(self, node: NodeId, size: int) -> None:
        """A copy also takes room from the brokers of its machine that seem to use the same file system."""
        for other in self._room:
            is_near = self._crowding.machines.get(other) == self._crowding.machines.get(node)
            if other == node or (is_near and self._disks[node].may_share(self._disks[other])):
                self._room[other] -= size

    def _of_topic(self, topic: TopicMetadata) -> dict[TopicPartition, list[NodeId]]:
        least = self._survey.min_insync_replicas.get(topic.name)
        if least is None:
            raise _RefusedError("its configs cannot be read; that needs DESCRIBE_CONFIGS")
        needed = self._factor or least + 1
        few = {
            key: each
            for each in topic.partitions
            if len(each.replica_nodes) < needed
            and (key := TopicPartition(topic.name, each.partition)) not in self._moves
        }
        return {key: self._extended(each, self._sizes[key], needed) for key, each in few.items()}

    def _extended(self, partition: PartitionMetadata, size: int, needed: int) -> list[NodeId]:
        if partition.leader_id == NO_NODE:
            raise _RefusedError(f"partition {partition.partition} has no leader to copy from")
        replicas = list(partition.replica_nodes)

        def crowding(node: NodeId) -> tuple[int, ...]:
            return (*self._crowding.shared(node, replicas), self._crowding.counts[node], node)

        while len(replicas) < (self._factor or max(REPLICAS, needed)):
            free = [node for node, room in self._room.items() if room >= size and node not in replicas]
            if not free:
                break
            chosen = min(free, key=crowding)
            replicas.append(chosen)
            self._charge(chosen, size)
            self._crowding.counts[chosen] += 1
            self.copy_bytes += size
        if len(replicas) < needed:
            cause = f"have room for {size_text(size)}" if self._room.keys() - replicas else "run and take replicas"
            need = "" if self._factor else f"with {MIN_INSYNC}={needed - 1} it needs {needed} replicas, but "
            raise _RefusedError(f"{need}too few brokers {cause}")
        return replicas


async def until_copied(admin: Admin, topics: Collection[str], on_obstacle: Callable[[str], None] | None = None) -> None:
    """Wait until no partition of these topics is moving. Raises ApiError.

    `on_obstacle` is told what the controller waits for, whenever a wait begins.
    """
    obstacle = None
    while True:
        if not any(each.topic in topics for each in await admin.list_partition_reassignments()):
            return
        if on_obstacle is not None:
            earlier, obstacle = obstacle, (await admin.describe_upkeep()).waiting_for
            if obstacle and not earlier:
                on_obstacle(obstacle)
        await sleep(_POLL_S)


async def raise_min_isr(admin: Admin, name: str) -> int | None:
    """Give a grown topic of `WITH_OWN_MIN_ISR` the `min.insync.replicas` of a new one, if a node may still stop afterwards.

    Call this once its replicas are copied. Returns the new value, or None if nothing has changed. Raises ApiError.
    """
    # The node that answers may learn of the last copy a little later than the controller.
    for _ in range(_IN_SYNC_POLLS):
        partitions = [each for topic in await admin.known_topics([name]) for each in topic.partitions]
        if all(len(each.isr_nodes) == len(each.replica_nodes) for each in partitions):
            break
        await sleep(_POLL_S)
    in_sync = min((len(each.isr_nodes) for each in partitions), default=0)
    if in_sync < REPLICAS:
        return None
    log = ConfigResource(ResourceType.TOPIC, name)
    broker = ConfigResource(ResourceType.BROKER, str(partitions[0].leader_id))
    configs = await admin.describe_configs([log, broker])
    current, of_transactions = (
        next(int(each.value or 1) for each in configs[resource] if each.name == key)
        for resource, key in ((log, MIN_INSYNC), (broker, "transaction.state.log.min.isr"))
    )
    wanted = of_transactions if name == TRANSACTIONS_TOPIC else REPLICAS - 1
    if not current < wanted < in_sync:
        return None
    await admin.alter_configs({log: [AlterableConfig(name=MIN_INSYNC, value=str(wanted))]})
    return wanted
