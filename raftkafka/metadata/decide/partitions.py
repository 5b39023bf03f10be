"""Decisions about partitions: the leaders' ISR changes, and lost replicas.

Pure. The checks run twice: here for a precise answer and in `apply` for safety, because the image may change
in between. Sources: KIP-497, KIP-841, KIP-903.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from collections.abc import Set as AbstractSet
from functools import partial
from types import MappingProxyType

from raftkafka.metadata.commands import ChangePartition, LoseReplica
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.brokers import heartbeat_response
from raftkafka.metadata.election import Rules, out_of_reach, replica_lost
from raftkafka.metadata.image import Broker, Image, PartitionState
from raftkafka.model.api import broker_lifecycle as api
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_BROKER_EPOCH, NodeId, PartitionEpoch, TopicIdPartition
from raftkafka.model.slices import sliced

Reported = Mapping[NodeId, AbstractSet[TopicIdPartition]]
"""The offline replicas in each broker's latest heartbeat."""
_NONE_REPORTED: Reported = MappingProxyType({})


def decide_alter_partition(image: Image, request: api.AlterPartition) -> Decision:
    """Answer a leader's proposals of new ISRs, each independently.

    STALE_BROKER_EPOCH (whole request): the asking broker has registered again or is fenced. Per partition:
    UNKNOWN_TOPIC_ID, FENCED_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER, INVALID_UPDATE_VERSION, INVALID_REQUEST,
    INELIGIBLE_REPLICA, NEW_LEADER_ELECTED (done, and it completed a reassignment that moved the leadership); every
    answer carries the current state. An ISR of one other replica hands the partition over to that replica.
    """
    asking = image.brokers.get(request.broker_id)
    if asking is None or asking.epoch != request.broker_epoch:
        return Decision(respond=lambda _: api.AlterPartitionResponse(error_code=ErrorCode.STALE_BROKER_EPOCH))
    refusals = [_why_not(image, request, item) for item in sliced(request.partitions)]
    commands = tuple(
        [
            change
            for item, refusal in sliced(zip(request.partitions, refusals, strict=True))
            if refusal is ErrorCode.NONE
            for change in _changes(image, request.broker_id, item)
        ]
    )

    def respond(after: Image) -> api.AlterPartitionResponse:
        outcomes = zip(request.partitions, refusals, strict=True)
        return api.AlterPartitionResponse(
            partitions=tuple([_altered(after, request.broker_id, item, refusal) for item, refusal in sliced(outcomes)])
        )

    return Decision(commands=commands, respond=respond)


def decide_lose_replicas(image: Image, request: api.BrokerHeartbeat, reported: Reported = _NONE_REPORTED) -> Decision:
    """A broker cannot serve some of its replicas: they leave their ISRs, and damaged ones lose their eligibility."""
    broker = image.brokers.get(request.broker_id)
    commands: tuple[LoseReplica, ...] = ()
    if broker is not None and broker.epoch == request.broker_epoch:
        commands = tuple(
            [
                LoseReplica(
                    node_id=broker.node_id,
                    epoch=broker.epoch,
                    topic_id=lost.topic_id,
                    partition=lost.partition,
                    damaged=lost.damaged,
                )
                for lost in losses(image, request, reported)
            ]
        )
    return Decision(
        commands=commands, respond=lambda after: heartbeat_response(after, request.broker_id, request.broker_epoch)
    )


def losses(
    image: Image, request: api.BrokerHeartbeat, reported: Reported = _NONE_REPORTED
) -> Iterator[api.OfflineReplica]:
    """The offline replicas in `request` whose loss would change the image."""
    if not request.offline_replicas:
        return
    active = image.active()
    for lost in sliced(request.offline_replicas):
        topic = image.topics.get(lost.topic_id)
        partition = None if topic is None else topic.partition(lost.partition)
        if topic is None or partition is None:
            continue
        if not lost.damaged and partition.isr == (request.broker_id,) and partition.elr:
            key = TopicIdPartition(lost.topic_id, lost.partition)
            successors = [each for each in partition.elr if each in active]
            if successors and all(key in reported.get(each, ()) for each in successors):
                continue  # each of them would hand the partition back
        rules = Rules.of(topic.configs, image.defaults, level=image.feature_level)
        leave = partial(replica_lost, level=image.feature_level) if lost.damaged else out_of_reach
        if leave(partition, request.broker_id, rules, active) is not partition:
            yield lost


def _changes(image: Image, leader: NodeId, item: api.AlterPartitionItem) -> Iterator[ChangePartition]:
    change = partial(ChangePartition, topic_id=item.topic_id, partition=item.partition)
    epoch, first = item.partition_epoch, item.new_isr[0]
    if len(item.new_isr) > 1 or first.node_id == leader:
        yield change(partition_epoch=epoch, isr=item.new_isr)
        return
    # Only a member of the ISR can be elected. So the second command is safe even if another change overtakes the first.
    partition = image.partition(TopicIdPartition(item.topic_id, item.partition))
    if partition is not None and first.node_id not in partition.isr:
        yield change(partition_epoch=epoch, isr=(api.IsrMember(node_id=leader, broker_epoch=NO_BROKER_EPOCH), first))
        epoch = PartitionEpoch(epoch + 1)
    yield change(partition_epoch=epoch, isr=item.new_isr, leader=first.node_id)


def _why_not(image: Image, request: api.AlterPartition, item: api.AlterPartitionItem) -> ErrorCode:
    partition = image.partition(TopicIdPartition(item.topic_id, item.partition))
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if item.leader_epoch < partition.leader_epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    if item.leader_epoch > partition.leader_epoch or partition.leader != request.broker_id:
        return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if item.partition_epoch != partition.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    nodes = {member.node_id for member in item.new_isr}
    if len(nodes) != len(item.new_isr) or not nodes <= set(partition.replicas):
        return ErrorCode.INVALID_REQUEST
    if request.broker_id not in nodes and len(nodes) != 1:
        return ErrorCode.INVALID_REQUEST
    for member in item.new_isr:
        if not _eligible(image.brokers.get(member.node_id), member.broker_epoch, partition):
            return ErrorCode.INELIGIBLE_REPLICA
    return ErrorCode.NONE


def _eligible(broker: Broker | None, epoch: int, partition: PartitionState) -> bool:
    if broker is None or not broker.active:
        return False
    return epoch == broker.epoch or (epoch == NO_BROKER_EPOCH and broker.node_id in partition.isr)


def _altered(image: Image, broker_id: NodeId, item: api.AlterPartitionItem, refusal: ErrorCode) -> api.AlteredPartition:
    partition = image.partition(TopicIdPartition(item.topic_id, item.partition))
    if partition is None:
        return api.AlteredPartition(
            topic_id=item.topic_id, partition=item.partition, error_code=ErrorCode.UNKNOWN_TOPIC_ID
        )
    error = refusal
    # If this change completed a reassignment, the removed replicas have also left the ISR.
    wanted = {member.node_id for member in item.new_isr}.intersection(partition.replicas)
    if error is ErrorCode.NONE and set(partition.isr) != wanted:
        # The proposal was accepted, but another change was committed first.
        error = ErrorCode.INVALID_UPDATE_VERSION
    elif error is ErrorCode.NONE and partition.leader != broker_id:
        error = ErrorCode.NEW_LEADER_ELECTED
    return api.AlteredPartition(
        topic_id=item.topic_id,
        partition=item.partition,
        error_code=error,
        leader_id=partition.leader,
        leader_epoch=partition.leader_epoch,
        isr=partition.isr,
        partition_epoch=partition.partition_epoch,
    )
